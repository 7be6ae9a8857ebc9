//! Uses the released API of this crate with the types that it was released with.
//!
//! The file is compiled and never run: a change that breaks the code of users breaks this file, too.
//! `cargo xtask ci semver` reports released functions that are not called here.
//! Add lines, but never change one; "Compatibility" in `CONTRIBUTING.md` says when.
#![expect(dead_code, reason = "this code only has to compile")]
#![allow(deprecated, reason = "deprecated functions have to work, too")]

use std::error::Error;
use std::fmt::Debug;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use cluster_recovery::read::{
    self, Content, DirectoryError, Disk, FileKind, Files, Ownership, RaftError, Settings,
    SettingsError,
};
use cluster_recovery::{
    Action, Block, Cause, Circumstances, Config, ConfigDetails, Configuration, Contacts, Details,
    Facts, Fallback, Gossip, GossipDetails, Keyring, KeysInRaft, Keystore, Kind, Log, Member,
    Metadata, Missing, Node, OutsideKeyring, Owners, PeersFile, Plan, Position, Product, Raft,
    RaftDetails, Reach, Role, Server, Side, Snapshot, Step, Store, TermHead, Turn, Unusable,
    Verdict, empty_log, host_of,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Fails to compile unless the value has the type `T`.
fn gives<T>(_: T) {}

fn facts(facts: Facts) {
    gives::<Facts>(Facts::default());
    gives::<Option<&Log>>(facts.log());
    gives::<String>(facts.path(Product::Nomad, "node-id"));
    gives::<[String; 2]>([facts.host, facts.directory]);
    gives::<(Option<Product>, Option<String>)>((facts.product, facts.id));
    gives::<[bool; 3]>([facts.is_server_folder, facts.is_server, facts.is_running]);
    gives::<(Raft, Option<PeersFile>, bool)>((facts.raft, facts.peers_file, facts.has_peers_info));
    gives::<[Keyring; 2]>([facts.keyring, facts.wan_keyring]);
    gives::<[Vec<String>; 2]>([facts.keystore, facts.warnings]);
    gives::<(Option<Metadata>, Option<Config>)>((facts.metadata, facts.config));
    gives::<[Gossip; 2]>([facts.gossip, facts.wan_gossip]);
}

fn products() {
    gives::<[&'static str; 2]>([Product::Consul.name(), Product::Nomad.snapshot()]);
    gives::<&'static str>(Product::WAN_SNAPSHOT);
    gives::<&str>(host_of("10.0.0.1:8300"));
}

fn states_of_files(log: Log, servers: Vec<Server>, seconds: u64) {
    gives::<[Raft; 3]>([Raft::default(), Raft::Empty, Raft::Log(log)]);
    gives::<[Raft; 2]>([Raft::Damaged(String::new()), Raft::Unknown(String::new())]);
    gives::<[PeersFile; 2]>([PeersFile::Servers(servers.clone()), PeersFile::Planned(servers)]);
    gives::<[PeersFile; 2]>([PeersFile::OldFormat, PeersFile::Broken]);
    gives::<[Keyring; 3]>([Keyring::default(), Keyring::Missing, Keyring::Broken]);
    gives::<Keyring>(Keyring::Keys(vec![String::new()]));
    gives::<[Metadata; 2]>([Metadata::LastSeen(seconds), Metadata::Broken]);
}

fn config(config: Config) {
    gives::<Config>(Config::default());
    gives::<[Option<String>; 3]>([config.name, config.id, config.key]);
    gives::<[Option<String>; 2]>([config.rpc_address, config.gossip_address]);
    gives::<(Vec<String>, Option<u64>)>((config.retry_join, config.max_age_seconds));
    gives::<[bool; 2]>([config.rejoin_after_leave, config.bootstraps_alone]);
}

fn gossip(gossip: Gossip, name: String, address: String) {
    gives::<Gossip>(Gossip::default());
    gives::<(Option<Node>, [Vec<Node>; 2])>((gossip.owner, [gossip.alive, gossip.former]));
    gives::<Node>(Node { name, address });
}

fn log(number: u64, sum: u32, id: String, address: String) {
    let at = Position { term: number, index: number };
    let log = Log {
        store: Store::Bolt,
        current_term: number,
        last: Position::default(),
        snapshot: Some(at),
        terms: vec![at],
        configurations: vec![Configuration {
            at,
            servers: vec![Server { id, address, is_voter: true }],
        }],
        blocks: vec![Block { first: number, last: at, sum }],
    };
    gives::<Store>(Store::Wal);
    gives::<&[Server]>(log.servers());
    gives::<[Option<&Server>; 2]>([log.voters().next(), log.ever_known().next()]);
}

fn planning(facts: &Facts, lost: &[String], now: u64, reach: Reach<'_>) {
    gives::<&dyn Fn(Product, &[Contacts<'_>]) -> Vec<Vec<usize>>>(reach);
    let moved: &dyn Fn(&str) -> Option<String> = &|_| None;
    let circumstances = Circumstances { lost, now, moved, reach };
    gives::<[Plan; 2]>([Plan::new(&[("s1", facts)], circumstances), Plan::default()]);
}

fn contacts<'a>(name: &'a str, address: Option<&'a str>, nodes: Vec<Node>) -> Contacts<'a> {
    Contacts { name, address, nodes }
}

fn plan(plan: Plan) {
    gives::<Verdict>(plan.verdict());
    gives::<[Verdict; 4]>([Verdict::Serves, Verdict::Starts, Verdict::Steps, Verdict::Unknown]);
    gives::<(String, Option<Product>, Option<String>)>((plan.id, plan.product, plan.refusal));
    gives::<[Vec<String>; 3]>([plan.unconfirmed_losses, plan.warnings, plan.not_checked]);
    gives::<Vec<(String, String)>>(plan.unconfirmed_moves);
    gives::<(Vec<Cause>, Vec<Step>)>((plan.causes, plan.steps));
    gives::<(Vec<Member>, Vec<Missing>)>((plan.agents, plan.missing));
}

fn parts_of_a_plan(cause: Cause, step: Step, member: Member, missing: Missing) {
    gives::<(Kind, String)>((cause.kind, cause.text));
    gives::<[Kind; 4]>([Kind::NoQuorum, Kind::RaftData, Kind::NodeId, Kind::Keyring]);
    gives::<[Kind; 4]>([Kind::PeersFile, Kind::Metadata, Kind::Configuration, Kind::Gossip]);
    gives::<(usize, Action, String)>((step.agent, step.action, step.text));
    gives::<(usize, String, Option<String>)>((member.agent, member.title, member.address));
    match member.turn {
        Turn::First | Turn::Later | Turn::Client => {}
    }
    gives::<(String, String, Option<String>)>((missing.id, missing.address, missing.name));
}

fn actions(action: Action) {
    gives::<Option<&str>>(action.file());
    match action {
        Action::MoveAway { file } | Action::Create { file } => gives::<String>(file),
        Action::SetId { file, id } => gives::<[String; 2]>([file, id]),
        Action::Copy { file, from, source } => {
            gives::<(String, usize, String)>((file, from, source));
        }
        Action::EditSnapshot { file, owner, set, remove } => {
            gives::<(String, Option<Node>, Vec<Node>, Vec<String>)>((file, owner, set, remove));
        }
        Action::WritePeers { file, servers } => gives::<(String, Vec<Server>)>((file, servers)),
        Action::Configure => {}
        Action::Join { address } => gives::<String>(address),
    }
}

fn reading(path: &Path, files: &dyn Files, settings: Option<&Settings>, bytes: &[u8]) {
    gives::<Result<Facts, DirectoryError>>(read::directory(path, settings));
    gives::<Result<Facts, DirectoryError>>(read::directory_in(files, path, settings));
    gives::<Result<Option<Log>, RaftError>>(read::raft(path));
    gives::<Result<Option<Log>, RaftError>>(read::raft_db_bytes(bytes));
    gives::<Result<Option<Log>, RaftError>>(read::wal_bytes(bytes, bytes));
}

fn settings(paths: &[PathBuf], path: &Path, bytes: &[u8]) {
    gives::<Result<Settings, SettingsError>>(Settings::read(paths));
    let mut settings = Settings::default();
    gives::<Result<(), SettingsError>>(settings.add(path, bytes));
    gives::<[Option<&str>; 2]>([settings.text("name"), settings.data_dir()]);
    gives::<&[String]>(settings.list("retry_join"));
    gives::<Config>(settings.config(Product::Consul));
}

fn errors(path: &Path, error: fn() -> io::Error, line: usize, cause: &'static str) {
    let path = || path.to_owned();
    gives::<RaftError>(RaftError::Damaged { path: path(), cause: String::new() });
    gives::<RaftError>(RaftError::UnknownLayout { path: path(), cause: String::new() });
    gives::<DirectoryError>(DirectoryError::Raft(RaftError::Io { path: path(), error: error() }));
    gives::<DirectoryError>(DirectoryError::Io { path: path(), source: error() });
    gives::<Box<dyn Error + Send + Sync>>(DirectoryError::NoAgent.into());
    gives::<SettingsError>(SettingsError::Invalid { path: path(), line, cause });
    gives::<SettingsError>(SettingsError::Io { path: path(), error: error() });
}

/// Implements only the methods that have no default.
struct OwnFiles;

impl Files for OwnFiles {
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        Disk.kind(path)
    }

    fn list(&self, folder: &Path, max: usize) -> io::Result<Vec<PathBuf>> {
        Disk.list(folder, max)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Content>> {
        Disk.open(path)
    }
}

/// Implements only the methods that have no default.
struct OwnContent(File);

impl Content for OwnContent {
    fn size_bytes(&self) -> io::Result<u64> {
        self.0.size_bytes()
    }

    fn fill(&self, buffer: &mut [u8], at: u64) -> io::Result<()> {
        self.0.fill(buffer, at)
    }
}

fn files(bytes: &[u8]) {
    gives::<io::Result<bool>>(Content::is_locked(&bytes));
    gives::<[FileKind; 3]>([FileKind::File, FileKind::Folder, FileKind::Special]);
}

fn serialization() {
    fn writes<T: Serialize>() {}
    fn writes_and_reads<T: Serialize + DeserializeOwned>() {}
    writes::<(Verdict, Cause, Kind, Action, Missing)>();
    writes_and_reads::<(Facts, Product, Raft, PeersFile, Keyring, Metadata, Config, Gossip)>();
    writes_and_reads::<(Node, Log, Store, Position, Configuration, Server, Block)>();
}

fn details(facts: Facts, other: &Facts, gossip: &Gossip) {
    gives::<bool>(facts.matches(other));
    gives::<Option<usize>>(gossip.alive_key);
    let details: Details = facts.details;
    gives::<(bool, Owners, Keystore)>((details.is_gathered, details.owners, details.keystore));
    gives::<(RaftDetails, GossipDetails)>((details.raft, details.gossip));
}

fn details_of_a_config(config: Config, keyring: OutsideKeyring) {
    let details: ConfigDetails = config.details;
    gives::<[Option<String>; 3]>([details.datacenter, details.refused, details.state_file]);
    gives::<[bool; 2]>([details.ignores_keyrings, details.has_no_wan]);
    gives::<(Option<Store>, Option<OutsideKeyring>)>((details.store, details.outside_keyring));
    gives::<(Option<String>, Option<Keyring>)>((keyring.path, keyring.content));
}

fn details_of_raft(raft: RaftDetails, snapshot: Snapshot, head: TermHead) {
    gives::<(Option<Store>, Option<Snapshot>)>((raft.store, raft.snapshot));
    gives::<(Vec<String>, Vec<TermHead>)>((raft.damaged_snapshots, raft.term_heads));
    gives::<[Option<u64>; 3]>([raft.last_time, raft.last_chunk, snapshot.time]);
    gives::<(String, Position)>((snapshot.folder, snapshot.at));
    gives::<(Vec<Server>, u64)>((snapshot.servers, snapshot.servers_index));
    gives::<(Position, Vec<u32>)>((head.first, head.sums));
    gives::<[usize; 2]>([TermHead::MAX_ENTRIES, TermHead::MAX_TERMS]);
}

fn details_of_gossip(gossip: GossipDetails) {
    gives::<(Option<Node>, Option<String>)>((gossip.newcomer, gossip.doubtful_name));
    gives::<[bool; 2]>([gossip.is_utf16, gossip.is_wan_utf16]);
}

fn keystore(keystore: Keystore) {
    gives::<(bool, KeysInRaft)>((keystore.has_folder, keystore.in_raft));
    gives::<(Vec<String>, Option<String>)>((keystore.damaged, keystore.newest));
    gives::<[KeysInRaft; 2]>([KeysInRaft::Unknown, KeysInRaft::Names]);
    gives::<[KeysInRaft; 2]>([KeysInRaft::Variables, KeysInRaft::Keys]);
}

fn owners(user: u32, files: Vec<Unusable>, file: Unusable) {
    gives::<[Owners; 3]>([Owners::Unknown, Owners::Usable, Owners::Unusable { user, files }]);
    gives::<[bool; 3]>([file.is_folder, file.only_changes_fail, file.is_behind_link]);
    gives::<String>(file.path);
    gives::<Kind>(Kind::Permissions);
}

fn ownership(files: &dyn Files, path: &Path, ownership: Ownership) {
    gives::<io::Result<Option<Ownership>>>(files.ownership(path));
    gives::<bool>(files.is_same(path, path));
    gives::<[u32; 3]>([ownership.user, ownership.group, ownership.mode]);
    gives::<bool>(ownership.is_link);
}

fn going_back(number: u64, facts: &Facts, circumstances: Circumstances<'_>, fallback: Fallback) {
    let plan: Plan = Plan::back_to(number, &[("s1", facts)], circumstances);
    gives::<Option<Fallback>>(plan.fallback);
    gives::<(usize, String, Position)>((fallback.agent, fallback.folder, fallback.at));
    gives::<(Option<u64>, Store)>((fallback.time, fallback.store));
    gives::<Vec<u8>>(empty_log(number));
}

fn further_parts_of_a_plan(plan: Plan, side: Side, step: &Step, member: Member) {
    gives::<(bool, Vec<Side>)>((plan.missing_start_later, plan.sides));
    gives::<(Vec<usize>, Vec<String>, Option<u64>)>((side.keep, side.lost, side.back_to));
    gives::<Option<u64>>(step.empty_log_term);
    gives::<(Option<String>, Role)>((member.id, member.role));
    gives::<[Role; 4]>([Role::Voter, Role::NonVoter, Role::Unlisted, Role::Client]);
}

fn traits_of_details() {
    fn is_value<T: Clone + Debug + Eq>() {}
    fn is_stored<T: Clone + Debug + Eq + Default + Serialize + DeserializeOwned>() {}
    fn is_ordered<T: Copy + Ord>() {}
    fn is_word<T: Copy + Serialize>() {}
    fn is_plain<T: Copy + Default>() {}
    is_value::<(Side, Fallback, Role, Ownership)>();
    is_stored::<(Details, ConfigDetails, OutsideKeyring, Owners, Unusable, Keystore)>();
    is_stored::<(KeysInRaft, RaftDetails, GossipDetails, Snapshot, TermHead)>();
    is_ordered::<KeysInRaft>();
    is_word::<Role>();
    is_plain::<Ownership>();
}

fn any_order(facts: &Facts, circumstances: Circumstances<'_>, member: Member, why: String) {
    use cluster_recovery::{Choices, Emptied, Restored};
    let choices = Choices::default();
    gives::<(bool, Option<u64>)>((choices.any_order, choices.back_to));
    let mut plan: Plan = Plan::with_empty_logs(choices, &[("s1", facts)], circumstances);
    plan.withdraw(why);
    gives::<[Vec<usize>; 2]>([Plan::machines(&plan), plan.kept_logs]);
    gives::<(bool, Option<Restored>)>((plan.is_any_order, plan.restored));
    gives::<[Restored; 2]>([Restored::Ask, Restored::Shown]);
    gives::<Option<Emptied>>(member.emptied);
}

fn editions(facts: Facts, details: &Details) {
    gives::<[u32; 2]>([details.edition, Details::EDITION]);
    gives::<Facts>(facts.first_edition());
}

fn votes(raft: RaftDetails, ballot: cluster_recovery::Ballot) {
    gives::<Option<cluster_recovery::Ballot>>(raft.ballot);
    gives::<(u64, u64, Option<String>)>((ballot.term, ballot.vote_term, ballot.vote));
}

fn emptied_logs(raft: RaftDetails, emptied: cluster_recovery::Emptied) {
    gives::<Option<cluster_recovery::Emptied>>(raft.emptied);
    gives::<(String, Option<Position>, Position)>((emptied.folder, emptied.kept, emptied.newest));
    gives::<(bool, Option<String>)>((emptied.is_any_order, emptied.address));
}

fn faults_of_stores(raft: RaftDetails, large: cluster_recovery::Oversized) {
    gives::<Option<cluster_recovery::Oversized>>(raft.oversized);
    gives::<(String, u64, u64)>((large.file, large.size_bytes, large.used_bytes));
    let wal: cluster_recovery::WalFaults = raft.wal;
    gives::<Option<(u64, u64)>>(wal.covered_damage);
    gives::<(Option<String>, bool)>((wal.missing_tail, wal.is_tail_sealed));
}

fn file_access(details: Details, mount: cluster_recovery::ReadOnly, why: fn() -> String) {
    use cluster_recovery::{ClientState, ReadOnly};
    gives::<(ClientState, Option<ReadOnly>)>((details.client_state, details.read_only));
    gives::<(String, bool)>((mount.folder, mount.is_configured));
    gives::<[ClientState; 2]>([ClientState::Missing, ClientState::Usable]);
    gives::<[ClientState; 2]>([ClientState::Damaged(why()), ClientState::Unread(why())]);
    gives::<&'static str>(ClientState::FILE);
}

fn further_details_of_a_config(config: ConfigDetails) {
    gives::<[bool; 2]>([config.has_named_seeds, config.ignores_client_state]);
    gives::<Vec<usize>>(config.seeds_at_own_port);
}

fn unread_configs(details: Details, unread: cluster_recovery::UnreadConfig) {
    gives::<Option<cluster_recovery::UnreadConfig>>(details.unread_config);
    gives::<(String, bool)>((unread.fault, unread.is_fatal));
}

fn faults_of_settings(error: &SettingsError, path: &Path) {
    gives::<bool>(error.stops_agent());
    gives::<Option<String>>(Settings::data_dir_despite_faults(path));
}

fn traits_of_choices_and_faults() {
    use cluster_recovery::{
        Ballot, Choices, ClientState, Emptied, Oversized, ReadOnly, Restored, UnreadConfig,
        WalFaults,
    };
    fn is_stored<T: Clone + Debug + Eq + Default + Serialize + DeserializeOwned>() {}
    fn is_word<T: Copy + Debug + Eq + Serialize>() {}
    fn is_plain<T: Copy + Debug + Eq + Default>() {}
    is_stored::<(Ballot, ClientState, Emptied, Oversized, ReadOnly, UnreadConfig, WalFaults)>();
    is_word::<Restored>();
    is_plain::<Choices>();
}

fn other_addresses(plan: Plan, outside: cluster_recovery::Outside, config: ConfigDetails) {
    use cluster_recovery::{Outside, Source};
    gives::<Vec<Outside>>(plan.outside);
    gives::<(Source, String, Option<String>)>((outside.source, outside.address, outside.name));
    gives::<[Source; 4]>([Source::Gossip, Source::Wan, Source::Raft, Source::Configuration]);
    gives::<Vec<String>>(config.other_seeds);
}

fn names_of_servers(plan: Plan, gossip: GossipDetails, choices: cluster_recovery::Choices) {
    use std::collections::BTreeMap;
    gives::<[BTreeMap<String, String>; 2]>([plan.server_names, gossip.server_names]);
    gives::<Option<Node>>(gossip.owner_by_raft);
    gives::<bool>(choices.keeps_lost_nodes);
}

fn forks(agents: &[(&str, &Facts)]) {
    gives::<Option<String>>(Plan::fork(agents));
}

fn first_elections_and_holes(config: &ConfigDetails, raft: &RaftDetails) {
    gives::<[Option<u64>; 2]>([config.bootstrap_expect, raft.wal.before_hole]);
}

fn other_starts_and_old_addresses(plan: &Plan, choices: cluster_recovery::Choices) {
    gives::<[bool; 2]>([plan.needs_other_start, choices.keeps_old_address]);
}

fn questions_about_moves(plan: Plan, answer: cluster_recovery::MoveAnswer, member: Member) {
    fn is_plain<T: Clone + Debug + Eq>() {}
    is_plain::<cluster_recovery::MoveAnswer>();
    gives::<Vec<cluster_recovery::MoveAnswer>>(plan.move_answers);
    gives::<Vec<(usize, String)>>(plan.open_moves);
    gives::<(String, Vec<(String, String)>)>((answer.condition, answer.moves));
    gives::<(Option<String>, bool)>((member.raft_address, member.is_mapped));
}

fn new_names_and_applied_maps(gossip: GossipDetails, map: cluster_recovery::AppliedMap) {
    use std::collections::BTreeMap;
    gives::<(Option<Vec<Node>>, Vec<String>)>((gossip.arrivals, gossip.successors));
    gives::<bool>(gossip.is_owner_doubtful);
    gives::<Option<cluster_recovery::AppliedMap>>(gossip.applied_map);
    gives::<BTreeMap<String, Option<String>>>(map.entries);
    gives::<[BTreeMap<String, String>; 2]>([map.addresses, map.names]);
}

fn seeds_and_holes(config: ConfigDetails, raft: RaftDetails, hole: cluster_recovery::Hole) {
    gives::<Vec<String>>(config.start_join);
    gives::<Option<cluster_recovery::Hole>>(raft.wal.hole);
    gives::<(String, u64, u64)>((hole.file, hole.kept_bytes, hole.size_bytes));
}

fn traits_of_applied_maps_and_holes() {
    fn is_stored<T: Clone + Debug + Eq + Default + Serialize + DeserializeOwned>() {}
    is_stored::<(cluster_recovery::AppliedMap, cluster_recovery::Hole)>();
}

fn low_terms(raft: &RaftDetails) {
    gives::<[bool; 2]>([raft.has_low_term, raft.has_deposed_tail]);
    gives::<(Option<u64>, Option<Position>)>((raft.before_low_term, raft.outranked));
}
