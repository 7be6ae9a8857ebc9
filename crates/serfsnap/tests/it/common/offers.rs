//! Pastes the commands that `doctor` offers, and those that they offer. It reads only what a terminal shows.

/// The maximum number of commands that an operator pastes before there is a plan.
const MAX_COMMANDS: usize = 3;
/// The beginning of the line that an output has in place of a command that would lead nowhere.
pub(crate) const NO_PLAN: &str = "There is no safe plan then: ";
/// The beginning of the section with the command in which the operator fills in addresses.
pub(crate) const FILL_IN: &str = "Fill in each ADDRESS";

/// Runs `doctor` with these arguments, and returns its exit code and its output.
pub(crate) type Doctor<'a> = &'a dyn Fn(&[String]) -> (i32, String);

/// An output after which an operator pastes nothing more.
#[derive(Debug)]
pub(crate) struct End {
    pub(crate) arguments: Vec<String>,
    /// The places in the conditions of the pasted commands.
    pub(crate) assumed: Vec<Place>,
    pub(crate) has_plan: bool,
    pub(crate) output: String,
}

/// A name and an address in the condition of an offer.
pub(crate) type Place = (String, String);

/// Returns the arguments of each offered command.
pub(crate) fn offered(output: &str) -> Vec<Vec<String>> {
    offered_if(output, |_| true)
}

/// Returns the arguments of the commands whose conditions have only true places.
pub(crate) fn offered_if(output: &str, is_true: impl Fn(&Place) -> bool) -> Vec<Vec<String>> {
    let true_ones = with_places(output).filter(|(places, _)| places.iter().all(&is_true));
    true_ones.map(|(_, arguments)| arguments).collect()
}

/// Returns the arguments of the offer for a chain of moves that are still to come, or that are done.
pub(crate) fn for_chain(output: &str, is_done: bool) -> Vec<String> {
    let start = if is_done { "If they have already moved" } else { "If they have yet to move" };
    let section = output.split("\n\n").find(|section| section.starts_with(start));
    section.and_then(|section| section.lines().find_map(arguments)).expect(output)
}

/// Returns the places in the conditions of a text.
pub(crate) fn places(text: &str) -> Vec<Place> {
    let lists = text.lines().filter_map(|line| line.trim().strip_prefix("If ")?.split_once(": "));
    let all = lists.flat_map(|(_, list)| list.split(" and ").flat_map(|it| it.split(", ")));
    let pairs = all.filter_map(|place| place.trim_end_matches(':').split_once(" at "));
    pairs.map(|(name, address)| (name.to_owned(), address.to_owned())).collect()
}

fn with_places(output: &str) -> impl Iterator<Item = (Vec<Place>, Vec<String>)> {
    let is_offer =
        |section: &&str| !["To make the changes", FILL_IN].iter().any(|it| section.starts_with(it));
    let sections = output.split("\n\n").filter(is_offer);
    sections
        .flat_map(|section| section.lines().filter_map(arguments).map(|it| (places(section), it)))
}

/// Returns the arguments of the command with blanks, which `address` fills in for the argument of each server.
pub(crate) fn filled_in(output: &str, address: impl Fn(&str) -> String) -> Option<Vec<String>> {
    let section = output.split("\n\n").find(|section| section.starts_with(FILL_IN))?;
    let mut servers = section.lines().filter_map(|line| line.trim().split_once(": Raft has "));
    let fill = |word: String| match word.strip_suffix("ADDRESS") {
        Some(flag) => format!("{flag}{}", address(servers.next().unwrap().0)),
        None => word,
    };
    Some(section.lines().find_map(arguments)?.into_iter().map(fill).collect())
}

/// Returns the arguments of a line with a command. `recover` has the same plan as `doctor`, so it counts as that.
fn arguments(line: &str) -> Option<Vec<String>> {
    let rest = ["  serfsnap doctor ", "  serfsnap recover --yes "]
        .iter()
        .find_map(|start| line.strip_prefix(start));
    rest.filter(|rest| !rest.starts_with("--undo")).map(|rest| shlex::split(rest).unwrap())
}

/// Follows every offer. Returns the outputs at which that ends, or describes a command that does not lead to a plan.
pub(crate) fn follow_all(doctor: Doctor<'_>, arguments: &[String]) -> Result<Vec<End>, String> {
    let mut ends = Vec::new();
    follow(doctor, &mut vec![arguments.to_vec()], &[], 0, &mut ends).map(|()| ends)
}

fn follow(
    doctor: Doctor<'_>,
    path: &mut Vec<Vec<String>>,
    assumed: &[Place],
    pasted: usize,
    ends: &mut Vec<End>,
) -> Result<(), String> {
    let arguments = path.last().unwrap().clone();
    let (code, output) = doctor(&arguments);
    let (has_plan, offers) = (code != 2, offered(&output));
    let has_steps_by_hand = ["\n  1. ", " --undo "].iter().any(|words| output.contains(words));
    let fault = match () {
        () if has_plan || has_steps_by_hand => None,
        () if pasted > 0 && offers.is_empty() => Some("an offered command is refused"),
        () if pasted == MAX_COMMANDS => Some("three offered commands give no plan"),
        () if offers.iter().any(|offer| path.contains(offer)) => {
            Some("the offers lead in a circle")
        }
        () => None,
    };
    if let Some(fault) = fault {
        let commands: Vec<_> = path.iter().map(|arguments| arguments.join(" ")).collect();
        return Err(format!("{fault}: {commands:#?}\n{output}"));
    }
    // What a plan offers is the way to another plan, so the count begins again.
    for (places, offer) in with_places(&output).filter(|(_, offer)| *offer != arguments) {
        path.push(offer);
        follow(
            doctor,
            path,
            &[assumed, &places].concat(),
            if has_plan { 1 } else { pasted + 1 },
            ends,
        )?;
        path.pop();
    }
    if has_plan || offers.is_empty() || output.contains(NO_PLAN) {
        ends.push(End { arguments, assumed: assumed.to_vec(), has_plan, output });
    }
    Ok(())
}
