//! Pastes the commands that `doctor` offers, and those that they offer. It reads only what a terminal shows.

/// The maximum number of commands that an operator pastes before there is a plan.
const MAX_COMMANDS: usize = 3;
/// The beginning of the line that an output has in place of a command that would lead nowhere.
pub(crate) const NO_PLAN: &str = "There is no safe plan then: ";

/// Runs `doctor` with these arguments, and returns its exit code and its output.
pub(crate) type Doctor<'a> = &'a dyn Fn(&[String]) -> (i32, String);

/// An output after which an operator pastes nothing more.
#[derive(Debug)]
pub(crate) struct End {
    pub(crate) arguments: Vec<String>,
    pub(crate) has_plan: bool,
    pub(crate) output: String,
}

/// Returns the arguments of each offered command. `recover` has the same plan as `doctor`, so it counts as that.
pub(crate) fn offered(output: &str) -> Vec<Vec<String>> {
    let sections =
        output.split("\n\n").filter(|section| !section.starts_with("To make the changes"));
    let arguments = |line: &str| {
        let rest = ["  serfsnap doctor ", "  serfsnap recover --yes "]
            .iter()
            .find_map(|start| line.strip_prefix(start));
        rest.filter(|rest| !rest.starts_with("--undo")).map(|rest| shlex::split(rest).unwrap())
    };
    sections.flat_map(str::lines).filter_map(arguments).collect()
}

/// Follows every offer. Returns the outputs at which that ends, or describes a command that does not lead to a plan.
pub(crate) fn follow_all(doctor: Doctor<'_>, arguments: &[String]) -> Result<Vec<End>, String> {
    let mut ends = Vec::new();
    follow(doctor, &mut vec![arguments.to_vec()], 0, &mut ends).map(|()| ends)
}

fn follow(
    doctor: Doctor<'_>,
    path: &mut Vec<Vec<String>>,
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
    for offer in offers.iter().filter(|offer| **offer != arguments) {
        path.push(offer.clone());
        follow(doctor, path, if has_plan { 1 } else { pasted + 1 }, ends)?;
        path.pop();
    }
    if has_plan || offers.is_empty() || output.contains(NO_PLAN) {
        ends.push(End { arguments, has_plan, output });
    }
    Ok(())
}
