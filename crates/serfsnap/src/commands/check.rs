//! `check`: prints one verdict per file, for monitoring.

mod args;
pub(crate) mod printer;
pub(crate) mod prom;
mod reasons;
pub(crate) mod verdict;

use std::collections::HashSet;
use std::thread;
use std::time::Duration;

pub(crate) use self::args::Args;
use serfsnap_analysis::diagnosis::known::Known;
use serfsnap_analysis::diagnosis::misread;
use serfsnap_analysis::diagnosis::owner::{Shared, SharedByPool};
use serfsnap_analysis::diagnosis::pool::Pool;
use serfsnap_analysis::diagnosis::startup::Startup;
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::locate::{self, Located};
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;

use crate::commands::check::printer::Printer;
use crate::commands::check::verdict::{Checked, exit_code};

/// How long the writer of a live file has to finish its last line before the file is read again.
const SECOND_LOOK: Duration = Duration::from_millis(50);

pub(crate) fn run(args: &Args) -> Outcome {
    let known = known(args)?;
    let groups: Vec<_> = args.files.iter().map(|file| locate::all(file)).collect();
    let shared = SharedByPool::new(groups.iter().flatten().map(|file| file.argument().path));
    let mut printer = Printer::new(args.format);
    let mut worst = 0;
    printer.begin()?;
    for files in &groups {
        for (file, result) in files.iter().zip(check_all(files, &shared, args, known.as_ref())) {
            worst = worst.max(exit_code(&result));
            printer.file(file.argument(), &result)?;
        }
    }
    printer.end(worst)?;
    Ok(worst)
}

/// Checks the files of one argument.
///
/// A server's directory has the files of two pools, but a member list is of one. So the other is checked without it.
fn check_all(
    files: &[Located<'_>],
    shared: &SharedByPool,
    args: &Args,
    known: Option<&Known>,
) -> Vec<Result<Checked, Failure>> {
    let check = |file: &Located<'_>, known| {
        let argument = file.argument();
        let look = Look { argument, shared: shared.of(argument.path), args, known };
        file.readable().and_then(|()| look.check(|| thread::sleep(SECOND_LOOK)))
    };
    let pool = |file: &Located<'_>| Pool::of_path(file.argument().path);
    let mut results: Vec<_> = files.iter().map(|file| check(file, known)).collect();
    let listed = files.iter().zip(&results).filter_map(|(file, result)| {
        let overlap = result.as_ref().ok()?.held?;
        pool(file).filter(|_| overlap.held + overlap.elsewhere > 0)
    });
    let listed: HashSet<_> = listed.collect();
    for (file, result) in files.iter().zip(&mut results) {
        if !listed.is_empty() && pool(file).is_some_and(|pool| !listed.contains(&pool)) {
            *result = check(file, None);
        }
    }
    results
}

fn known(args: &Args) -> Result<Option<Known>, Failure> {
    let Some(list) = &args.members else { return Ok(None) };
    if list == "-" && args.files.iter().any(|file| file == "-") {
        return Err(Failure::new(
            "FILE and the member list are both `-`, but there is only one standard input; name the file",
        ));
    }
    Known::read_file(list).map(Some)
}

/// A file and the options for checking it.
struct Look<'a> {
    argument: FileArgument<'a>,
    shared: &'a Shared,
    args: &'a Args,
    known: Option<&'a Known>,
}

impl Look<'_> {
    /// Checks the file; if its end is torn, calls `wait` and reads it again.
    fn check(&self, wait: impl FnOnce()) -> Result<Checked, Failure> {
        let (checked, again) = self.read()?;
        if !checked.torn || !again {
            return Ok(checked);
        }
        wait();
        Ok(self.read()?.0)
    }

    /// Checks the file as it is now; also returns whether it can be read again.
    fn read(&self) -> Result<(Checked, bool), Failure> {
        let Self { argument, shared, args, known } = *self;
        let mut input = Input::open(argument.path(), args.read.reader)?;
        let rules = args.read.rules();
        let (reading, misread) = misread::read_by_rules(&mut input, argument, shared, rules)?;
        let Reading { state, report, .. } = &reading;
        let startup = Startup::new(argument, shared, rules, &reading).with_misread(misread);
        let held = known.map(|known| known.compare(state, &startup));
        if let (Some(known), Some(held)) = (known, &held)
            && let Some(why) = known.other_pool(held, &startup)
        {
            return Err(Failure::at(argument.path(), why));
        }
        let checked = Checked {
            verdict: report.verdict(),
            alive: state.len() as u64,
            failed: state.failed_len() as u64,
            torn: report.torn.is_some(),
            findings_total: report.findings_total,
            bytes: report.bytes,
            clocks: state.clocks(),
            held,
            reasons: reasons::reasons(
                self.argument,
                args,
                known,
                &reading,
                &startup,
                held.as_ref(),
            ),
            startup,
        };
        Ok((checked, input.is_regular()))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    const TORN: &str = "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nclock: 1";

    fn check_while(before: &str, meanwhile: &str) -> Vec<String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("live.snap");
        fs::write(&path, before).unwrap();
        let line = Line::parse_from(["check".as_ref(), "--strict".as_ref(), path.as_os_str()]);
        let argument = FileArgument::new(path.as_os_str());
        let look = Look { argument, shared: &Shared::default(), args: &line.args, known: None };
        let checked = look.check(|| fs::write(&path, meanwhile).unwrap());
        checked.unwrap().reasons
    }

    #[test]
    fn an_agent_that_writes_on_below_seals_leaves_no_torn_end() {
        let sealed = "#@format: 1\n#@seal: 12 1763867000000 aef6d179\n";
        let lines = "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n";
        let file = format!("{sealed}{lines}");
        assert_eq!(check_while(&file, TORN), [""; 0], "it is read once");
        let file = format!("{file}clock: 1");
        assert_eq!(check_while(&file, &file), ["the end is torn"]);
    }

    #[test]
    fn a_torn_file_is_read_once_more() {
        assert_eq!(check_while(TORN, &format!("{TORN}\n")), [""; 0]);
        assert_eq!(check_while(TORN, TORN), ["the end is torn"]);
        let whole = format!("{TORN}\n");
        assert_eq!(check_while(&whole, TORN), [""; 0], "a file that is not torn is read once");
    }
}
