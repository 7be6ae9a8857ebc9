//! `guard --forget`: takes nodes out of the search of a guard, whether it runs or not.
//!
//! A running guard has the lock of its record. So this command puts the names into a request file beside the record.
//! The guard removes that file when it has saved the result.

use std::path::Path;
use std::time::{Duration, Instant};

use cluster_guard::{Record, Status};
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::shell::Command;
use serfsnap_files::system::signals::Signals;
use serfsnap_files::write::Request;

use super::store::Store;

/// How long a guard may take. It looks for a request with each list, for which its agent has 30 seconds.
const PATIENCE: Duration = Duration::from_secs(45);
/// How often this command looks whether the guard has finished.
const POLL: Duration = Duration::from_millis(100);

pub(crate) fn run(state: &Path, names: &[String], signals: &Signals) -> Outcome {
    let mut store = Store::open(state, true)?;
    if store.is_ruined() {
        let failure = Failure::at(state, "this record is ruined; nothing was forgotten");
        return Err(failure.advice("start the guard, which begins a new one"));
    }
    if !state.exists() {
        let failure = Failure::at(state, "there is no such file");
        return Err(failure.advice("give the same --state as the guard has"));
    }
    let record = store.take_record();
    if let Some(why) = names.iter().find_map(|name| why_not(&record, state, name)) {
        return Err(Failure::at(state, format!("{why}; nothing was forgotten")));
    }
    let request = Request::beside(state)?;
    // Another request may be waiting.
    wait_until_done(state, &request, signals)?;
    request.write(names)?;
    wait_until_done(state, &request, signals)?;
    let record = Store::open(state, true)?.take_record();
    let is_gone = |name: &&String| {
        record.node(name.as_bytes()).is_none_or(|node| node.status == Status::Gone)
    };
    let (gone, members): (Vec<_>, Vec<_>) = names.iter().partition(is_gone);
    for name in gone {
        print_error(&format_args!(
            "{} is forgotten until it is a member again",
            name.escape_debug()
        ));
    }
    if members.is_empty() {
        return Ok(0);
    }
    let advice = "a node that the agent lists as alive stays on record, so stop it first";
    Err(Failure::at(state, format!("not forgotten: {members:?}")).advice(advice))
}

fn why_not(record: &Record, state: &Path, name: &str) -> Option<String> {
    if record.own() == Some(name.as_bytes()) {
        return Some(format!("{name:?} is the guarded agent itself"));
    }
    record.node(name.as_bytes()).is_none().then(|| {
        let prefix = format!("{name}.");
        match record.nodes().find(|node| node.name.starts_with(prefix.as_bytes())) {
            Some(node) => format!(
                "no node is called {name:?}, but one is {:?}",
                String::from_utf8_lossy(&node.name)
            ),
            None => format!(
                "no node is called {name:?}, see `{}`",
                Command::new("serfsnap inspect").file(state)
            ),
        }
    })
}

/// Waits until there is no request. If no guard runs, this process carries it out.
fn wait_until_done(state: &Path, request: &Request, signals: &Signals) -> Result<(), Failure> {
    let start = Instant::now();
    while request.exists() {
        let gives_up = if request.has_reader() {
            start.elapsed() > PATIENCE
                || signals.wait(None, Some(POLL)).is_ok_and(|ready| ready.signal)
        } else {
            Store::open(state, false)?.forget_requested();
            request.exists()
        };
        if gives_up {
            return Err(Failure::new(format!(
                "{request}: the request was not carried out; check the log of the guard, and restart it if it runs an earlier \
                 version; the request stays valid until you remove this file"
            )));
        }
    }
    Ok(())
}
