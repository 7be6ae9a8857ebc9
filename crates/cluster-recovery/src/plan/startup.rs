//! Lists what an agent loads at its start, and checks what no other stage does.

pub(super) mod configuration;
mod datacenter;
pub(super) mod start_join;
mod storage;

use self::Access::{Read, Unchecked, Write};
use self::Who::{All, Clients, Nobody, Servers};
use super::draft::{Agent, Draft, listed};
use super::{Action, Kind, Refusal, keys};
use crate::details::{ClientState, Owners, Unusable};
use crate::facts::{Facts, Keyring, Product, Raft};

/// The files that Consul and Nomad load at their start. `docs/DOCTOR.md` shows this table.
#[rustfmt::skip]
const LOADED: &[Loaded] = &[
    //  path                          Consul   Nomad    access     name, if the content is not checked
    row("node-id",                    All,     Servers, Read,      None),
    row("serf/local.snapshot",        All,     Nobody,  Write,     None),
    row("serf/remote.snapshot",       Servers, Nobody,  Write,     None),
    row("serf/snapshot",              Nobody,  Servers, Write,     None),
    row("serf/local.keyring",         All,     Nobody,  Read,      None),
    row("serf/remote.keyring",        Servers, Nobody,  Read,      None),
    row("serf.keyring",               Nobody,  Servers, Read,      None),
    row("raft/raft.db",               Servers, Servers, Write,     None),
    row("raft/wal/",                  Servers, Servers, Write,     None),
    row("raft/wal/wal-meta.db",       Servers, Servers, Write,     None),
    row("raft/wal/*.wal",             Servers, Servers, Write,     None),
    row("raft/snapshots/",            Servers, Servers, Write,     None),
    row("raft/snapshots/*/meta.json", Servers, Servers, Read,      None),
    row("raft/snapshots/*/state.bin", Servers, Servers, Read,      None),
    row("raft/peers.info",            Servers, Servers, Unchecked, None),
    row("raft/peers.json",            Servers, Servers, Read,      None),
    row("raft/version",               Nobody,  Servers, Write,     Some("raft/version")),
    row("keystore/*.nks.json",        Nobody,  Servers, Read,      None),
    row("server_metadata.json",       Servers, Nobody,  Write,     None),
    row("services/*",                 All,     Nobody,  Read,      Some("services")),
    row("services/configs/*",         All,     Nobody,  Read,      Some("services")),
    row("checks/*",                   All,     Nobody,  Read,      Some("checks")),
    row("checks/state/*",             All,     Nobody,  Unchecked, Some("checks")),
    row("acl-tokens.json",            All,     Nobody,  Read,      Some("acl-tokens.json")),
    row("auto-config.json",           Clients, Nobody,  Read,      Some("auto-config.json")),
    row("hcp-config/*",               Servers, Nobody,  Unchecked, Some("hcp-config")),
    row("client/client-id",           Nobody,  Clients, Unchecked, Some("client")),
    row("client/secret-id",           Nobody,  Clients, Unchecked, Some("client")),
    row("client/state.db",            Nobody,  Clients, Unchecked, None),
    row("client/intro_token.jwt",     Nobody,  Clients, Unchecked, Some("client")),
    row("alloc/*",                    Nobody,  Clients, Unchecked, Some("alloc")),
    row("plugins/*",                  Nobody,  All,     Unchecked, Some("plugins")),
    row("host_volume_plugins/*",      Nobody,  Clients, Unchecked, Some("plugins")),
    row("common_plugins/*",           Nobody,  Clients, Unchecked, Some("plugins")),
    row("checkpoint-signature",       All,     All,     Unchecked, Some("checkpoint-signature")),
    row("certificates and licence",   All,     All,     Unchecked, Some("certificates, the licence")),
];

/// A file that an agent loads.
struct Loaded {
    /// The path from the data directory, for Nomad's servers from `server`. A folder ends in `/`.
    path: &'static str,
    consul: Who,
    nomad: Who,
    access: Access,
    /// Its name under "Not checked", or `None` if its content is checked.
    unchecked: Option<&'static str>,
}

/// The agents of a product that load a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Who {
    Nobody,
    Servers,
    Clients,
    All,
}

/// The permissions that are checked for a file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Unchecked,
    Read,
    Write,
}

/// Refuses agents that would not use the given files in this cluster, and names configurations that they would refuse.
pub(super) fn check(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    configuration::report(draft);
    storage::report(draft);
    configuration::warn_of_removed_settings(draft);
    configuration::require_certain(draft)?;
    product(draft)?;
    storage::check(draft)?;
    datacenter::check(draft)
}

/// Asks the operator to mend owners and modes, after the other checks that depend on the steps so far.
///
/// After one run with `sudo`, `raft.db` may belong to root, and the agent exits at every start under its own user.
pub(super) fn owners(draft: &mut Draft<'_>) {
    configuration::warn_of_moves(draft);
    storage::check_kept_logs(draft);
    for at in 0..draft.agents.len() {
        let Agent { number, facts, .. } = draft.agents[at];
        let Owners::Unusable { user, files } = &facts.details.owners else { continue };
        let own = draft.plan.steps.iter().filter(|step| step.agent == number);
        let actions: Vec<_> = own.map(|step| &step.action).collect();
        let moves_away = |path: &str| {
            actions.iter().any(|action| {
                matches!(action, Action::MoveAway { file } if format!("{path}/").starts_with(&format!("{file}/")))
            })
        };
        // A mount point of root does no harm, until the agent must create a file in it or delete `peers.json`.
        let creates_files = actions.iter().any(|action| action.file().is_some())
            || facts.peers_file.is_some()
            || (facts.is_server && facts.log().is_none());
        let matters = |file: &&Unusable| {
            !moves_away(&file.path) && (creates_files || !file.only_changes_fail)
        };
        let files: Vec<_> = files.iter().filter(matters).collect();
        if !files.is_empty() {
            let (title, paths) = (draft.title(at), listed(files.iter().map(|file| &file.path)));
            let text =
                format!("{title} cannot use {paths} as user {user}, the owner of its other files");
            draft.cause(Kind::Permissions, text);
        }
        for file in files {
            draft.step(at, Action::Configure, repair(file, *user));
        }
    }
}

/// Returns the last lines of "Not checked".
pub(super) fn limits(draft: &Draft<'_>) -> Vec<String> {
    let mut lines = keys::limits(draft);
    lines.extend(configuration::limits(draft));
    lines.extend(storage::limits(draft));
    let unowned = draft.titles(|agent| agent.facts.details.owners == Owners::Unknown);
    if !unowned.is_empty() {
        lines.push(format!("whether the user of {unowned} may use the files"));
    }
    let demoted = draft.titles(|agent| !agent.facts.is_server && agent.facts.raft != Raft::Empty);
    if !demoted.is_empty() {
        lines.push(format!(
            "the Raft data of {demoted}, a client by its configuration; if a flag makes it a server, set that there too"
        ));
    }
    let is_loaded =
        |file: &&Loaded| draft.agents.iter().any(|agent| file.is_for(agent.facts, draft.product));
    let mut names: Vec<_> =
        LOADED.iter().filter(is_loaded).filter_map(|file| file.unchecked).collect();
    names.dedup();
    lines.push(format!("other files that agents load: {}", names.join(", ")));
    let rest = if draft.agents.iter().any(|agent| agent.facts.is_server) {
        "the stored data, agents that were not given"
    } else {
        "the servers"
    };
    lines.push(format!("{rest}, the network, ACLs and disk space"));
    lines
}

/// Returns the patterns of the paths whose permissions are checked, each with whether the agent writes there.
pub(crate) fn loaded_paths(
    facts: &Facts,
    product: Product,
) -> impl Iterator<Item = (String, bool)> {
    let files =
        LOADED.iter().filter(move |file| file.access != Unchecked && file.is_for(facts, product));
    // A client of Nomad has no such file, but its directory counts.
    let files = files.map(move |file| (facts.path(product, file.path), file.access == Write));
    files.chain([(facts.path(product, "node-id"), false)])
}

/// Refuses if nothing but a log was found. Dkron and Vault use the same library, and also have `raft/raft.db`.
fn product(draft: &Draft<'_>) -> Result<(), Refusal> {
    let has_own_files = |facts: &Facts| {
        facts.has_peers_info
            || facts.config.is_some()
            || facts.keyring != Keyring::Missing
            || facts.gossip.owner.is_some()
            || !facts.gossip.alive.is_empty()
    };
    let with_log = draft.titles(|agent| agent.facts.raft != Raft::Empty);
    if with_log.is_empty() || draft.agents.iter().any(|agent| has_own_files(agent.facts)) {
        return Ok(());
    }
    Err(Refusal::new(format!(
        "the Raft data of {with_log} may belong to another product: there is no peers.info, keyring or gossip snapshot; if \
         it belongs to {}, add --config",
        draft.product.name()
    )))
}

/// Returns the instruction that lets `user` use a file.
fn repair(file: &Unusable, user: u32) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
    let path = &file.path;
    // The command runs as root. The agent's user could have made a link lead anywhere, or put a command into a name.
    let is_inside = !path.starts_with(['/', '-']) && !path.contains("..");
    if file.is_behind_link || !is_inside || !path.chars().all(is_plain) {
        return format!("Check where {path:?} leads, and let user {user} read and write it");
    }
    let mode = if file.is_folder { "u+rwx" } else { "u+rw" };
    format!(
        "Unless the agent runs as root, run in its directory: `chown {user} {path} && chmod {mode} {path}`"
    )
}

impl Loaded {
    fn is_for(&self, facts: &Facts, product: Product) -> bool {
        let who = product.choose(self.consul, self.nomad);
        // A server of Nomad can be a client, too.
        let is_client = !facts.is_server || facts.details.client_state != ClientState::Missing;
        who == All || (who == Servers && facts.is_server) || (who == Clients && is_client)
    }
}

const fn row(
    path: &'static str,
    consul: Who,
    nomad: Who,
    access: Access,
    unchecked: Option<&'static str>,
) -> Loaded {
    Loaded { path, consul, nomad, access, unchecked }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_shows_the_table() {
        let who = |who| match who {
            Nobody => "-",
            Servers => "servers",
            Clients => "clients",
            All => "all",
        };
        let line = |file: &Loaded| {
            let access = match file.access {
                Unchecked => "not checked",
                Read => "read",
                Write => "read, write",
            };
            let content = file.unchecked.map_or("checked", |_| "not checked");
            [file.path, who(file.consul), who(file.nomad), content, access].join(" | ")
        };
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/DOCTOR.md");
        let page = std::fs::read_to_string(page).unwrap().replace('`', "");
        let rows = page.lines().skip_while(|line| !line.starts_with("| file |")).skip(2);
        let shown: Vec<_> =
            rows.map_while(|row| Some(row.strip_prefix("| ")?.rsplit_once(" | ")?.0)).collect();
        assert_eq!(shown, LOADED.iter().map(line).collect::<Vec<_>>());
    }
}
