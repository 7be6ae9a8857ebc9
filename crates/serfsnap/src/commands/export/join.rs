//! Writes the peers as configuration for their agent.

use std::collections::HashSet;
use std::io::{self, Write};

use serde_json::json;
use serfsnap_analysis::diagnosis::peers::Dialling;
use serfsnap_analysis::diagnosis::pool::Pool;
use serfsnap_analysis::diagnosis::startup::Startup;
use serfsnap_files::output::escape::count;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::snapshot::file_argument::FileArgument;
use snapshot_engine::State;

/// `nomad config validate` accepts these combinations, so an operator would only notice them at the start.
const NOMAD_CONFLICT: &str = "Nomad does not start if `server` also has retry_join, retry_max, retry_interval or \
                              any start_join: remove these settings";

/// Writes the address of each peer once.
pub(super) fn write(
    out: &mut dyn Write,
    argument: FileArgument<'_>,
    state: &State,
    startup: &Startup,
    dialling: Dialling<'_>,
) -> io::Result<()> {
    let mut seen = HashSet::new();
    let peers = dialling.peers(state).filter_map(|(_, addr)| String::from_utf8(addr.into()).ok());
    let peers: Vec<_> = peers.filter(|addr| seen.insert(addr.clone())).collect();
    if peers.is_empty() {
        print_error(&"the list is empty: the file has no peer that can be dialled");
    }
    let whose = startup.whose(argument);
    if startup.knows_owner() {
        print_error(&format_args!("owner {whose}; {}", count(peers.len() as u64, "peer")));
    } else {
        print_error(&format_args!(
            "owner {whose}: its own address may be in this list, and an agent that joins itself stops trying"
        ));
    }
    if startup.pool == Pool::Nomad {
        print_error(&NOMAD_CONFLICT);
    }
    // An agent joins all addresses of this list, so even a client connects their servers.
    if let Some(condition) = startup.pool.join_condition().filter(|_| !peers.is_empty()) {
        print_error(&condition);
    }
    let fragment = match &startup.pool {
        Pool::Nomad => json!({ "server": { "server_join": { "retry_join": peers } } }),
        pool => json!({ pool.retry_join(): peers }),
    };
    serde_json::to_writer_pretty(&mut *out, &fragment)?;
    writeln!(out)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::fs;

    use clap::Parser;

    use super::*;
    use crate::flags::ReadFlags;
    use serfsnap_analysis::diagnosis::owner::Shared;
    use serfsnap_files::snapshot::input::Input;
    use serfsnap_files::snapshot::reading::Reading;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        read: ReadFlags,
    }

    #[track_caller]
    fn check(path: &str, nodes: &str, reader: &str, expect: &serde_json::Value) {
        let directory = tempfile::tempdir().unwrap();
        let real = directory.path().join("file");
        fs::write(&real, format!("alive: {}\n", nodes.replace(", ", "\nalive: "))).unwrap();
        let rules = Line::parse_from(["export", "--as", reader]).read.rules();
        let mut input = Input::open(real.as_os_str(), rules.reader).unwrap();
        let reading = Reading::new(&mut input, rules).unwrap();
        let argument = FileArgument::new(OsStr::new(path));
        let startup = Startup::new(argument, &Shared::default(), rules, &reading);
        let dialling = Dialling::new(rules.reader, &startup.owner, &startup.pool);
        let mut out = Vec::new();
        write(&mut out, argument, &reading.state, &startup, dialling).unwrap();
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&out).unwrap(), *expect, "{path}");
    }

    #[test]
    fn the_list_has_the_peers_in_the_words_of_the_agent() {
        let lan = "s1 10.0.0.1:8301, s2 10.0.0.2:8301, s3 10.0.0.3:8301";
        let both = json!({ "retry_join": ["10.0.0.2:8301", "10.0.0.3:8301"] });
        check("s1/serf/local.snapshot", lan, "consul", &both);
        check("s1.snap", lan, "ours", &both);
        let wan = "s1.dc1 10.0.0.1:8302, s2.dc1 10.0.0.2:8302";
        check(
            "s1/serf/remote.snapshot",
            wan,
            "consul",
            &json!({ "retry_join_wan": ["10.0.0.2:8302"] }),
        );
        let nomad = "s1.global 10.0.0.1:4648, s2.global 10.0.0.2:4648";
        let block = json!({ "server": { "server_join": { "retry_join": ["10.0.0.2:4648"] } } });
        check("s1/server/serf/snapshot", nomad, "nomad", &block);
    }

    #[test]
    fn the_list_has_only_addresses_that_the_agent_can_dial() {
        let odd =
            "s1 10.0.0.1:7000, s2 10.0.0.2, s3 10.0.0.3:0, dc1/s4 10.0.0.4:1, old-s1 10.0.0.1:7000";
        check("s1.snap", odd, "serf", &json!({ "retry_join": ["10.0.0.2:7000"] }));
    }
}
