//! The plans for copies of three real servers, whose keys, owners and configurations are changed.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base64::prelude::{BASE64_STANDARD, Engine};
use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::read::{self, Content, Disk, FileKind, Files, Ownership, Settings};
use cluster_recovery::{
    Action, AppliedMap, Circumstances, Details, Facts, KeysInRaft, Log, Node, Plan, Product, Raft,
    Store, Verdict,
};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use serde_json::json;
use tempfile::TempDir;
use test_support::raft_db::RaftDb;

use crate::asked::Asked;

const CORPUS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../corpus/nomad-servers");
const ALL: [&str; 3] = ["s1", "s2", "s3"];
const OLD_KEY: &str = "11111111-0000-0000-0000-000000000000.nks.json";
const NEW_KEY: &str = "22222222-0000-0000-0000-000000000000.nks.json";
const RING: &str = r#"["AAAAAAAAAAAAAAAAAAAAAA=="]"#;
const OTHER_RING: &str = r#"["BAAAAAAAAAAAAAAAAAAAAA=="]"#;

#[test]
fn a_damaged_key_file_is_replaced_and_never_copied() {
    let intact = key_file(OLD_KEY, 1);
    let other = key_file(NEW_KEY, 1);
    let flipped = intact.replace("\"DEK\":\"A", "\"DEK\":\"B");
    for damaged in ["", &intact[..100], &"\0".repeat(intact.len()), &flipped, &other] {
        let servers = Servers::new(Nomad);
        servers.key("s1", OLD_KEY, damaged);
        servers.check(&["s1: Replace server/keystore/1111"]);
        servers.key("s3", OLD_KEY, &intact);
        let copy = format!("Copy server/keystore/{OLD_KEY} from s3");
        let copies = [format!("s1: {copy}"), format!("s2: {copy}")];
        servers.check(&[&copies[0], &copies[1]]);
        // A server that starts later would exit, too.
        let mut facts = servers.facts();
        facts[0].raft = Raft::Empty;
        assert!(steps(&plan(&facts)).iter().any(|step| step.starts_with(&copies[0])));
    }
}

#[test]
fn raft_shows_whether_key_files_are_needed() {
    let servers = Servers::new(Nomad);
    servers.check(&[]);
    assert!(servers.plan().warnings.concat().contains("no server has a keystore"));
    fs::create_dir(servers.path("s2/server/keystore")).unwrap();
    servers.check(&["s1: Restore server/keystore"]);

    // After an upgrade, only an old server has a file. The mark crosses the border of two chunks of the search.
    servers.key("s1", OLD_KEY, &key_file(OLD_KEY, 1));
    let state = [&vec![0; (128 << 10) - 9][..], b"\xB8WrappedDataEncryptionKey"].concat();
    servers.write("s2/server/raft/snapshots/2-7-1.tmp/state.bin", state);
    servers.check(&[]);
    let plan = servers.plan();
    assert!(![plan.warnings, plan.not_checked].concat().concat().contains("key"));
    servers.key("s1", OLD_KEY, "");
    servers.check(&["s1: Move server/keystore/1111"]);

    let mut facts = Servers::new(Nomad).facts();
    for facts in &mut facts {
        facts.details.keystore = cluster_recovery::Keystore::default();
    }
    assert!(self::plan(&facts).not_checked.concat().contains("the keys of variables"));
}

#[test]
fn a_healthy_server_may_lack_an_old_key_but_not_the_newest() {
    let servers = Servers::new(Nomad);
    servers.key("s1", OLD_KEY, &key_file(OLD_KEY, 1));
    for name in ALL {
        servers.key(name, NEW_KEY, &key_file(NEW_KEY, 2));
    }
    servers.key("s2", "notes.nks.json", "");
    servers.check(&[]);
    fs::remove_file(servers.path("s1/server/keystore").join(NEW_KEY)).unwrap();
    assert!(steps(&servers.plan())[0].starts_with("s1: Copy server/keystore/2222"));
}

#[test]
fn a_file_that_the_agent_cannot_use_gets_a_step() {
    const AGENT: (u32, u32) = (100, 100);
    const ROOT: (u32, u32) = (0, 0);
    let db = "`chown 100 raft/raft.db && chmod u+rw raft/raft.db`";
    let cases: [(_, &[Change<'_>], &[&str]); 13] = [
        (AGENT, &[], &[]),
        (AGENT, &[("raft/raft.db", ROOT, 0o644)], &[db]),
        (AGENT, &[("raft/raft.db", AGENT, 0o400)], &[db]),
        (AGENT, &[(".", ROOT, 0o755), ("raft/raft.db", ROOT, 0o660)], &[db]),
        (AGENT, &[(".", ROOT, 0o700)], &["`chown 100 . && chmod u+rwx .`"]),
        (AGENT, &[("node-id", ROOT, 0o600), ("raft/raft.db", ROOT, 0o600)], &["u+rw node-id`", db]),
        (AGENT, &[("node-id", ROOT, 0o644)], &[]),
        // Mount points.
        (AGENT, &[(".", ROOT, 0o755), ("raft", ROOT, 0o755)], &[]),
        // Groups, also those of Kubernetes and OpenShift.
        (AGENT, &[("raft/raft.db", (0, 100), 0o660)], &[]),
        (AGENT, &[(".", (0, 7), 0o2775), ("raft/raft.db", (101, 7), 0o600)], &[]),
        ((100, 0), &[("raft/raft.db", ROOT, 0o660)], &[]),
        // Agents that run as root.
        (ROOT, &[(".", AGENT, 0o700)], &[]),
        (ROOT, &[("node-id", AGENT, 0o400)], &[]),
    ];
    let servers = Servers::new(Consul);
    for (usual, changes, expect) in cases {
        let found =
            steps(&plan(&servers.facts_in(&Owned { top: servers.path("s1"), usual, changes })));
        let are_equal = found.iter().zip(expect).all(|(found, expect)| found.ends_with(expect));
        assert!(found.len() == expect.len() && are_equal, "{changes:?}: {found:?}");
    }
}

#[test]
fn a_folder_must_be_writable_if_its_files_change() {
    let servers = Servers::new(Consul);
    servers.write("s1/raft/peers.json", "");
    let files =
        Owned { top: servers.path("s1"), usual: (100, 100), changes: &[("raft", (0, 0), 0o755)] };
    assert!(
        steps(&plan(&servers.facts_in(&files)))[1]
            .ends_with("`chown 100 raft && chmod u+rwx raft`")
    );
}

#[test]
fn no_command_has_a_link_or_an_odd_name() {
    let servers = Servers::new(Consul);
    servers.write("s1/services/a;b", "");
    servers.write("elsewhere/c", "");
    symlink(servers.path("elsewhere"), servers.path("s1/checks")).unwrap();
    let changes = &[("checks/c", (0, 0), 0o600), ("services/a;b", (0, 0), 0o600)];
    let files = Owned { top: servers.path("s1"), usual: (100, 100), changes };
    let found = steps(&plan(&servers.facts_in(&files)));
    assert!(found.len() == 2 && found.iter().all(|step| step.contains("Check where")), "{found:?}");
}

#[test]
fn the_owners_of_a_read_only_copy_are_not_checked() {
    let servers = Servers::new(Nomad);
    let is_checked = || !servers.plan().not_checked.concat().contains("the user of s1");
    assert!(is_checked());
    let set = |mode| {
        for path in ["", "node-id", "raft", "raft/raft.db", "raft/version"] {
            fs::set_permissions(servers.path("s1/server").join(path), Permissions::from_mode(mode))
                .unwrap();
        }
    };
    set(0o555);
    servers.check(&[]);
    assert!(!is_checked());
    set(0o755);
}

#[test]
fn another_datacenter_or_region_stops_the_plan() {
    for (product, key, old) in [(Consul, "datacenter", "dc1"), (Nomad, "region", "global")] {
        let mut servers = Servers::new(product);
        servers.configs[0] = format!("{key} = \"{old}\"");
        servers.check(&[]);
        servers.configs[0] = format!("{key} = \"east\"");
        let recorded =
            format!("{key} east by its configuration, but has its Raft data as s1.{old}");
        let mut facts = servers.facts();
        assert!(plan(&facts).why().unwrap().contains(&recorded));
        // After a compaction, and then without the node.
        (facts[0].gossip.owner, facts[0].wan_gossip.owner) = (None, None);
        assert!(plan(&facts).why().unwrap().contains(&recorded));
        facts[0].gossip.alive.remove(0);
        facts[0].wan_gossip.alive.clear();
        let refusal = plan(&facts).why().unwrap();
        assert!(
            refusal.contains(&format!("{key} east, but s2")) && refusal.contains(old),
            "{refusal}"
        );
    }
}

#[test]
fn a_server_keeps_its_data_only_in_the_datacenter_or_region_of_that_data() {
    for (product, key, default) in [(Consul, "datacenter", "dc1"), (Nomad, "region", "global")] {
        let mut servers = Servers::new(product);
        servers.suffix = "eu";
        for (config, source) in [
            ("log_level = \"info\"".to_owned(), "by default"),
            (format!("{key} = \"{default}\""), "by its configuration"),
        ] {
            servers.configs = [(); 3].map(|()| config.clone());
            let refusal = servers.plan().why().unwrap();
            assert!(refusal.contains(&format!("{key} {default} {source}")), "{refusal}");
            assert!(refusal.contains("--config") && !refusal.contains("snapshot"), "{refusal}");
            assert!(refusal.contains("as s1.eu, s2.eu and s3.eu"), "{refusal}");
            // Only a setting that was read is a reason to give up data.
            assert_eq!(refusal.contains("returning server"), source != "by default", "{refusal}");
            let setting = refusal.split('`').nth(1).unwrap();
            servers.configs = [(); 3].map(|()| setting.to_owned());
            servers.check(&[]);
        }

        // s1 comes from another cluster, and has taken the steps of a returning server.
        let mut facts = servers.facts();
        let pool = if product == Nomad { &mut facts[0].gossip } else { &mut facts[0].wan_gossip };
        pool.owner.as_mut().unwrap().name = "s1.us".into();
        assert!(plan(&facts).why().unwrap().contains("as s1.us"));
        (facts[0].raft, facts[0].id) = (Raft::Empty, None);
        assert_eq!(plan(&facts).refusal, None);
    }
}

#[test]
fn a_refusal_for_a_setting_names_all_its_servers_and_their_files() {
    for setting in ["region = \"east\"", "server raft_logstore { backend = \"wal\" }"] {
        let mut servers = Servers::new(Nomad);
        servers.configs = [setting, "region = \"global\"", setting].map(String::from);
        let mut facts = servers.facts();
        for (facts, name) in facts.iter_mut().zip(ALL) {
            facts.details.config_files.read = vec![format!("/etc/{name}.hcl")];
        }
        let refusal = plan(&facts).refusal.unwrap().text;
        for piece in ["s1.global", "s3.global", "/etc/s1.hcl and /etc/s3.hcl", "--config"] {
            assert!(refusal.contains(piece) && !refusal.contains("s2"), "{refusal}");
        }
    }
}

#[test]
fn a_setting_that_the_newest_nomad_lacks_gets_a_warning() {
    for setting in
        ["retry_join = [\"10.0.1.12\"]", "start_join = [\"10.0.1.11:4648\"]", "retry_max = 3"]
    {
        let warns = |config: String| {
            let mut servers = Servers::new(Nomad);
            servers.configs[0] = config;
            servers.check(&[]);
            servers.plan().warnings.concat().contains("`server_join`")
        };
        assert!(warns(format!("server {{ {setting} }}")), "{setting}");
        assert!(!warns(format!("server server_join {{ {setting} }}")), "{setting}");
    }
}

#[test]
fn a_region_with_dots_is_compared_whole() {
    let mut servers = Servers::new(Nomad);
    (servers.suffix, servers.configs[0]) = ("us.east", "region = \"us.east\"".into());
    servers.check(&[]);
    servers.configs[0] = "region = \"eu.east\"".into();
    let refusal = servers.plan().why().unwrap();
    assert!(refusal.contains("as s1.us.east") && !refusal.contains("\"east\""), "{refusal}");
}

#[test]
fn a_run_beside_the_servers_of_another_region_does_not_move_the_data() {
    let refusal = |region: &str, peers: &'static str, stranger: Option<&str>| {
        let mut servers = Servers::new(Nomad);
        (servers.suffix, servers.configs[0]) = (peers, format!("region = \"{region}\""));
        let mut facts = servers.facts();
        let node = |name: &str, host| Node { name: name.into(), address: format!("{host}:4648") };
        let gossip = &mut facts[0].gossip;
        gossip.owner = Some(node("s1.global", "10.0.1.11"));
        gossip.alive.extend(["s1.eu", "s1.global"].map(|name| node(name, "10.0.1.11")));
        gossip.alive.extend(stranger.map(|name| node(name, "10.0.9.1")));
        gossip.alive.sort_unstable();
        gossip.alive.dedup();
        plan(&facts).why()
    };
    assert!(refusal("global", "eu", Some("far.global")).unwrap().contains("`region = \"eu\"`"));
    assert_eq!(refusal("eu", "eu", Some("far.global")), None);
    // Here, the run as s1.eu was the mistake.
    assert_eq!(refusal("global", "global", Some("new.global")), None);
    assert_eq!(refusal("global", "global", None), None);
}

#[test]
fn no_keyring_is_written_for_an_agent_that_may_not_use_it() {
    let mut servers = Servers::new(Consul);
    for name in ["s2", "s3"] {
        servers.write(&format!("{name}/serf/local.keyring"), RING);
    }
    servers.check(&["s1: Put the gossip keys of s2 into serf/local.keyring, unless"]);
    servers.write("s1/serf/remote.keyring", OTHER_RING);
    assert!(steps(&servers.plan())[0].starts_with("s1: Copy serf/local.keyring"));

    servers.write("s1/serf/local.keyring", OTHER_RING);
    let disabled = "disable_keyring_file = true";
    servers.configs[0] = disabled.into();
    servers.check(&[]);
    assert!(servers.plan().not_checked.concat().contains("the gossip key of s1"));
    servers.configs[0] = format!("{disabled}, encrypt = {}", RING.trim_matches(['[', ']']));
    servers.check(&[]);
    servers.configs[0] = format!("{disabled}, encrypt = {}", OTHER_RING.trim_matches(['[', ']']));
    servers.check(&["s1: Put the gossip keys of s2 into `encrypt`"]);
}

#[test]
fn the_keyring_of_nomad_stays_in_its_data_dir() {
    let mut servers = Servers::new(Nomad);
    let (own, top) = (servers.path("s1"), servers.path("top"));
    fs::rename(&own, &top).unwrap();
    fs::rename(top.join("server"), &own).unwrap();
    servers.write("s1/serf/snapshot", "");
    for name in ["top", "s2", "s3"] {
        servers.write(&format!("{name}/server/serf.keyring"), RING);
    }
    servers
        .check(&["s1: Put the gossip keys of s2.global into server/serf.keyring in its data_dir"]);
    let config = |own: &Path| json!({ "data_dir": top, "server": { "data_dir": own } }).to_string();
    servers.configs[0] = config(&own);
    servers.check(&[]);
    servers.write("top/server/serf.keyring", "");
    servers.check(&[&format!(
        "s1: Put the gossip keys of s2.global into {}/server/serf.keyring",
        top.display()
    )]);
    // The directory is a copy.
    servers.configs[0] = config(&servers.path("original"));
    servers.check(&[]);
    assert!(servers.plan().not_checked.concat().contains("the gossip key of s1"));
}

#[test]
fn a_configuration_with_which_the_agent_exits_gets_a_step() {
    let mut servers = Servers::new(Consul);
    servers.configs[0] = "\u{FEFF}server = true".into();
    servers.check(&["s1: Correct that file"]);
    assert!(
        servers.plan().causes[0]
            .text
            .ends_with("a.hcl, line 1: the file begins with a byte-order mark")
    );
    servers.configs[0] = r#"{"last_seen_unix":1700000000}"#.into();
    servers.check(&["s1: Keep its configuration in a folder other"]);
}

#[test]
fn the_configuration_must_name_the_store_that_was_read() {
    for (product, backend, store, is_refused) in [
        (Consul, "boltdb", Store::Bolt, false),
        (Consul, "boltdb", Store::Wal, true),
        (Consul, "wal", Store::Bolt, false),
        (Consul, "", Store::Wal, false),
        (Nomad, "", Store::Bolt, false),
        (Nomad, "", Store::Wal, true),
        (Nomad, "boltdb", Store::Wal, true),
        (Nomad, "wal", Store::Bolt, true),
        (Nomad, "wal", Store::Wal, false),
    ] {
        let mut servers = Servers::new(product);
        let block = if product == Nomad { "server" } else { "" };
        servers.configs[0] = format!("{block} raft_logstore {{ backend = \"{backend}\" }}");
        let mut facts = servers.facts();
        let Raft::Log(log) = &mut facts[0].raft else { panic!("no log") };
        log.store = store;
        let refusal = plan(&facts).why();
        assert_eq!(refusal.map(|text| text.contains("raft_logstore")), is_refused.then_some(true));
    }
}

#[test]
fn the_lesser_faults_of_a_write_ahead_log_are_named() {
    let mut facts = Servers::new(Nomad).facts();
    let Raft::Log(log) = &mut facts[0].raft else { panic!("no log") };
    log.store = Store::Wal;
    facts[1].details.raft.wal.covered_damage = Some((3, 5));
    facts[2].details.raft.wal.missing_tail = Some("a.wal".into());
    let plan = plan(&facts);
    assert_eq!(plan.verdict(), Verdict::Serves);
    let text = [plan.warnings, plan.not_checked].concat().concat();
    for piece in
        ["is wal on s1", "s2.global has damage in entries 3 to 5", "s3.global lacks raft/wal/a.wal"]
    {
        assert!(text.contains(piece), "{piece}: {text}");
    }
}

#[test]
fn a_sealed_log_moves_away_only_if_another_has_its_entries() {
    let sealed = |change: fn(&mut Log)| {
        let mut facts = Servers::new(Consul).facts();
        facts[0].details.raft.wal.is_tail_sealed = true;
        let Raft::Log(log) = &mut facts[0].raft else { panic!("no log") };
        change(log);
        plan(&facts)
    };
    let equal = sealed(|_| {});
    assert!(steps(&equal)[0].starts_with("s1: Move raft away"));
    let ahead = sealed(|log| log.last.index += 1);
    assert!(ahead.why().unwrap().contains("give s1 a raft/peers.json that lists only itself"));
    assert!(ahead.causes[0].text.contains("s1 cannot add entries"));
    let forked = sealed(|log| log.blocks.iter_mut().for_each(|block| block.sum ^= 1));
    assert!(forked.why().unwrap().contains("contradict each other") && forked.sides().len() == 2);
}

#[test]
fn a_log_that_ends_before_its_snapshot_is_renewed_as_a_sealed_one_is() {
    let mut facts = Servers::new(Consul).facts();
    facts[0].details.raft.wal.ends_before_snapshot = true;
    let equal = plan(&facts);
    assert!(steps(&equal)[0].starts_with("s1: Move raft away"));
    assert!(equal.causes[0].text.contains("because that log ends before its snapshot"));
    let alone = plan(&facts[..1]).why().unwrap();
    assert!(alone.contains("give s1 a raft/peers.json that lists only itself"), "{alone}");
}

/// No agent runs here, because a client of Nomad probes the metadata services of clouds.
#[test]
fn a_server_that_is_a_client_needs_its_state() {
    let mut servers = Servers::new(Nomad);
    let is_listed =
        |servers: &Servers| servers.plan().not_checked.concat().contains("client, alloc");
    assert!(!is_listed(&servers));
    let intact = fs::read(servers.path("s1/server/raft/raft.db")).unwrap();
    for usable in [&intact[..], &[]] {
        servers.write("s1/client/state.db", usable);
        servers.check(&[]);
        assert!(is_listed(&servers));
    }
    let zeroed = |at: usize| [&intact[..at], &vec![0; intact.len() - at]].concat();
    for damaged in [zeroed(0), zeroed(8192), intact[..9000].to_vec()] {
        servers.write("s1/client/state.db", damaged);
        servers.check(&[
            "s1: Stop the tasks that still run on this machine, and then move client/state.db",
        ]);
    }
    for unused in ["client { enabled = false }", "client { state_dir = \"/a\" }"] {
        servers.configs[0] = unused.into();
        servers.check(&[]);
    }
}

#[test]
fn retry_join_can_show_a_move() {
    let warning = |config: &str| {
        let mut servers = Servers::new(Consul);
        servers.configs = [config; 3].map(Into::into);
        let plan = servers.plan();
        plan.move_warning.map(|text| text.split('`').nth(1).unwrap().to_owned())
    };
    let moved = r#"retry_join = ["10.0.2.11", "10.0.2.12:8301", "10.0.2.77"]"#;
    let map = "--map 10.0.1.11=10.0.2.11 --map 10.0.1.12=10.0.2.12 --map 10.0.1.13=NEW";
    for open in ["", r#"bind_addr = "0.0.0.0""#, r#"advertise_addr = "{{ GetPrivateIP }}""#] {
        assert_eq!(warning(&format!("{moved}\n{open}")).as_deref(), Some(map));
    }
    for seeds in [r#""10.0.2.11", "10.0.1.12""#, r#""10.0.2.11", "servers.example""#, ""] {
        assert_eq!(warning(&format!("server = true, retry_join = [{seeds}]")), None);
    }
}

#[test]
fn names_in_retry_join_are_not_resolved() {
    let mut servers = Servers::new(Consul);
    servers.configs[0] = r#"retry_join = ["10.0.1.12"]"#.into();
    servers.configs[1] = r#"retry_join = ["servers.example"]"#.into();
    assert!(
        servers.plan().not_checked.concat().contains("names in retry_join of s2: they were not")
    );
}

#[test]
fn a_seed_without_a_port_gets_the_gossip_port_of_the_agent() {
    let mut servers = Servers::new(Nomad);
    servers.configs[0] = r#"ports { serf = 5648 }
        server { retry_join = ["a.example", "10.0.1.12:1", "10.0.1.13"] }"#
        .into();
    let config = servers.facts().remove(0).config.unwrap();
    assert_eq!(config.retry_join, ["10.0.1.12:1", "10.0.1.13:5648"]);
}

#[test]
fn the_search_for_keys_reads_the_log_once() {
    let servers = Servers::new(Nomad);
    let mut entries = crate::details::log(20_000);
    for entry in &mut entries[1..] {
        entry.data.resize(200, 0);
    }
    entries[7000].data = b"\xA5KeyID\xA1a\xAAModifyTime".into();
    let bytes = RaftDb { is_shuffled: false, ..crate::raft_db::DB }.file(entries);
    servers.write("s1/server/raft/raft.db", &bytes);
    let files = Counted::default();
    let facts = read::directory_in(&files, &servers.path("s1"), None).unwrap();
    assert_eq!(facts.details.keystore.in_raft, KeysInRaft::Variables);
    let read_bytes = files.0.load(Ordering::Relaxed);
    assert!(read_bytes < bytes.len() * 3 / 2, "{read_bytes} of {}", bytes.len());
}

#[test]
fn a_log_alone_may_be_of_another_product() {
    let servers = Servers::new(Consul);
    fs::remove_file(servers.path("s1/raft/peers.info")).unwrap();
    let facts = read::directory(&servers.path("s1"), None).unwrap();
    assert!(plan(&[facts]).why().unwrap().contains("may belong to another product"));
}

#[test]
fn facts_of_another_edition_are_listed_but_give_no_plan() {
    let current = Servers::new(Consul).facts();
    assert_eq!(plan(&current).refusal, None);
    for (edition, version) in [(0, "an older"), (1, "an older"), (Details::EDITION + 1, "another")]
    {
        let mut mixed = current.clone();
        mixed[1].details.edition = edition;
        assert!(!mixed[1].matches(&current[1]));
        let refused = plan(&mixed);
        assert_eq!((refused.agents.len(), refused.steps.len(), refused.causes.len()), (3, 0, 0));
        let why = refused.why().unwrap();
        assert!(why.starts_with(&format!("the facts in s2 are from {version} version")), "{why}");
        assert!(why.contains("run `serfsnap facts` again"), "{why}");
    }
}

#[test]
fn facts_that_differ_in_a_detail_do_not_match_and_give_another_id() {
    let before = Servers::new(Consul).facts();
    let changed = |change: fn(&mut Details)| {
        let mut now = before.clone();
        change(&mut now[0].details);
        (now[0].matches(&before[0]), plan(&now).id == plan(&before).id)
    };
    assert_eq!(changed(|it| it.raft.has_deposed_tail = true), (false, false));
    assert_eq!(changed(|it| it.gossip.successors.push("s4".into())), (false, false));
    assert_eq!(changed(|it| it.gossip.applied_map = Some(AppliedMap::default())), (true, true));
    assert_eq!(
        changed(|it| it.gossip.server_names.extend([("1".into(), "s1".into())])),
        (true, true)
    );
}

/// Three healthy servers with the Raft data of the corpus, in the layout of a product.
struct Servers {
    root: TempDir,
    product: Product,
    /// The configuration of each server. An empty one is not given.
    configs: [String; 3],
    /// The datacenter or region in which they last ran.
    suffix: &'static str,
}

impl Servers {
    fn new(product: Product) -> Self {
        let (suffix, folder) = if product == Nomad { ("global", "server") } else { ("dc1", ".") };
        let servers = Self {
            root: tempfile::tempdir().unwrap(),
            product,
            configs: Default::default(),
            suffix,
        };
        for name in ALL {
            for file in ["node-id", "raft/raft.db", "raft/peers.info", "raft/version"] {
                let bytes = fs::read(format!("{CORPUS}/{name}/server/{file}")).unwrap();
                servers.write(&format!("{name}/{folder}/{file}").replace("/./", "/"), bytes);
            }
        }
        servers
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.path().join(path)
    }

    fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        test_support::write_file(self.path(path), content);
    }

    fn key(&self, server: &str, name: &str, content: &str) {
        self.write(&format!("{server}/server/keystore/{name}"), content);
    }

    fn facts(&self) -> Vec<Facts> {
        self.facts_in(&Disk)
    }

    fn facts_in(&self, files: &dyn Files) -> Vec<Facts> {
        let long = format!(".{}", self.suffix);
        let node = |at: usize, end: &str| Node {
            name: format!("{}{end}", ALL[at]),
            address: format!("10.0.1.1{}:4648", at + 1),
        };
        let facts = |at: usize| {
            let mut settings = Settings::default();
            settings.add(Path::new("a.hcl"), self.configs[at].as_bytes()).unwrap();
            let (path, settings) =
                (self.path(ALL[at]), Some(&settings).filter(|_| !self.configs[at].is_empty()));
            let mut facts = read::directory_in(files, &path, settings).unwrap();
            (facts.host, facts.directory) = (ALL[at].into(), path.display().to_string());
            let pools = match self.product {
                Consul => vec![(&mut facts.gossip, ""), (&mut facts.wan_gossip, &long)],
                _ => vec![(&mut facts.gossip, long.as_str())],
            };
            for (pool, end) in pools {
                (pool.owner, pool.alive) =
                    (Some(node(at, end)), (0..3).map(|at| node(at, end)).collect());
            }
            facts
        };
        (0..3).map(facts).collect()
    }

    fn plan(&self) -> Plan {
        plan(&self.facts())
    }

    /// Compares the beginnings of the steps.
    #[track_caller]
    fn check(&self, expect: &[&str]) {
        let found = steps(&self.plan());
        let are_equal = found.iter().zip(expect).all(|(found, expect)| found.starts_with(expect));
        assert!(found.len() == expect.len() && are_equal, "{found:?}");
    }
}

/// A path from the directory, its user and group, and its mode.
type Change<'a> = (&'a str, (u32, u32), u32);

/// The disk with made-up owners, which need no root.
struct Owned<'a> {
    top: PathBuf,
    usual: (u32, u32),
    changes: &'a [Change<'a>],
}

impl Files for Owned<'_> {
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        Disk.kind(path)
    }

    fn list(&self, folder: &Path, max: usize) -> io::Result<Vec<PathBuf>> {
        Disk.list(folder, max)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Content>> {
        Disk.open(path)
    }

    fn ownership(&self, path: &Path) -> io::Result<Option<Ownership>> {
        let mut found = Disk.ownership(path)?.unwrap();
        let change = self.changes.iter().find(|(name, ..)| self.top.join(name) == path);
        ((found.user, found.group), found.mode) =
            change.map_or((self.usual, 0o700), |&(_, owner, mode)| (owner, mode));
        Ok(Some(found))
    }
}

/// The disk, with the number of bytes that were read from it.
#[derive(Default)]
struct Counted(Arc<AtomicUsize>);

struct CountedFile(Box<dyn Content>, Arc<AtomicUsize>);

impl Files for Counted {
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        Disk.kind(path)
    }

    fn list(&self, folder: &Path, max: usize) -> io::Result<Vec<PathBuf>> {
        Disk.list(folder, max)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Content>> {
        Ok(Box::new(CountedFile(Disk.open(path)?, Arc::clone(&self.0))))
    }
}

impl Content for CountedFile {
    fn size_bytes(&self) -> io::Result<u64> {
        self.0.size_bytes()
    }

    fn fill(&self, buffer: &mut [u8], at: u64) -> io::Result<()> {
        self.1.fetch_add(buffer.len(), Ordering::Relaxed);
        self.0.fill(buffer, at)
    }
}

fn plan(facts: &[Facts]) -> Plan {
    let agents: Vec<_> = ALL.into_iter().zip(facts).collect();
    let circumstances = Circumstances {
        lost: &[],
        now: 0,
        moved: &|_| None,
        reach: &|_, agents| vec![(0..agents.len()).collect(); agents.len()],
    };
    Plan::new(&agents, circumstances)
}

/// Returns the texts of the steps, apart from those that mend gossip.
#[track_caller]
fn steps(plan: &Plan) -> Vec<String> {
    assert_eq!(plan.refusal, None);
    let steps =
        plan.steps.iter().filter(|step| !matches!(step.action, Action::EditSnapshot { .. }));
    steps.map(|step| format!("{}: {}", ALL[step.agent], step.text)).collect()
}

/// Returns a key file as Nomad 1.6 writes it, with keys of zeros.
fn key_file(name: &str, time: u64) -> String {
    let outer = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &[0; 32]).unwrap());
    let mut key = vec![0; 32];
    outer
        .seal_in_place_append_tag(Nonce::assume_unique_for_key([0; 12]), Aad::empty(), &mut key)
        .unwrap();
    let meta = json!({ "KeyID": name[..36], "Algorithm": "aes256-gcm", "State": "active", "CreateTime": time });
    let inner = BASE64_STANDARD.encode([&[0; 12], &key[..]].concat());
    json!({ "Meta": meta, "DEK": inner, "KEK": BASE64_STANDARD.encode([0; 32]) }).to_string()
}
