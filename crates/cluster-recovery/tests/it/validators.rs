//! Compares the readers of configurations with `consul validate` and `nomad config validate`.

use std::fs;

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::read::Settings;
use test_support::{Release, Rng, in_parallel, number, rounds};

/// Valid files, with `~` between their tokens. The agents check no setting in them that a plan does not use.
const CONSUL_HCL: &str = r#"# A server
~datacenter~ = ~"dc1"~
~bootstrap_expect~ ~=~ ~3~ ~/* or 5 */~
~retry_join~ ~=~ ~[~"10.0.1.12"~,~ ~"10.0.1.13"~]~
~ports~ ~{~
  ~serf_lan~ ~=~ ~9301~
~}~
~encrypt~ ~=~ ~<<KEY~
AAAAAAAAAAAAAAAAAAAAAA==
~KEY~
~advertise_addr~ ~=~ ~"~10.0.1.11~"~
~rejoin_after_leave~ ~=~ ~true~
"#;
const NOMAD_HCL: &str = r#"# A server
~region~ ~=~ ~"~eu~"~
~server~ ~{~
  ~bootstrap_expect~ ~=~ ~3~ ~/* or 5 */~
  ~rejoin_after_leave~ ~=~ ~true~
  ~encrypt~ ~=~ ~<<-KEY~
  AAAAAAAAAAAAAAAAAAAAAA==
  ~KEY~
  ~server_join~ ~{~
    ~retry_join~ ~=~ ~[~"10.0.1.12"~,~ ~"10.0.1.13"~]~
  ~}~
~}~
~name~ ~=~ ~"s1"~
"#;
const CONSUL_JSON: &str = r#"~{~
  ~"datacenter"~:~ ~"~dc1~"~,~
  ~"bootstrap_expect"~:~ ~3~,~
  ~"retry_join"~:~ ~[~"10.0.1.12"~,~ ~"10.0.1.13"~]~,~
  ~"ports"~:~ ~{~"serf_lan"~:~ ~9301~}~,~
  ~"node_name"~:~ ~"~s1~"~,~
  ~"rejoin_after_leave"~:~ ~true~
~}~
"#;
const NOMAD_JSON: &str = r#"~{~
  ~"region"~:~ ~"~eu~"~,~
  ~"server"~:~ ~{~
    ~"bootstrap_expect"~:~ ~3~,~
    ~"retry_join"~:~ ~[~"10.0.1.12"~,~ ~"10.0.1.13"~]~,~
    ~"rejoin_after_leave"~:~ ~true~
  ~}~,~
  ~"name"~:~ ~"s1"~
~}~
"#;
/// What a mutation puts before a token, or in its place, with `~` between the pieces.
const PIECES: &[u8] = b"~~~~~~,~,~\"~{~}~[~]~=~:~\n~\r\n~\t~#~//~/*~;~'~\\~\\/~\\n~${~\xC2\xA0~\xFC~\0~null~true~\"true\"~\
    \"3\"~1~-1~03~0x3~3.0~1.2.3~\"\"~[]~{}~[\"a\"]";

/// Files that one agent or both refuse, each beside a similar one that they accept.
const CASES: &[(Release, &[&str])] = &[
    (Release::Consul, &["server = \"true\"", "server = [true]", "ports {} ports {}"]),
    (Release::Consul, &["encrypt = \"AAA\"", "encrypt = \"AAAA\"", "ports.server = 1"]),
    (
        Release::Consul,
        &["bind_addr = \"localhost\"", "bind_addr = \"[::]\" advertise_addr = \"::1\""],
    ),
    (
        Release::Consul,
        &["advertise_addr = \"0.0.0.0\"", "advertise_addr = \"\"", "datacenter = \"a.b\""],
    ),
    (
        Release::Consul,
        &["ports { server = 70000 }", "ports { server = 8301 }", "ports { server = 0 }"],
    ),
    (
        Release::Consul,
        &["bootstrap = true bootstrap_expect = 3", "bootstrap = true bootstrap_expect = 1"],
    ),
    (Release::Consul, &["server = false bootstrap_expect = 3", "log_level \"INFO\"\nports {}"]),
    (
        Release::Consul,
        &[r#"{"server": "x", "server": true}"#, r#"{"Server": true, "server": true}"#],
    ),
    (Release::Nomad, &["datacenter = \"a\" datacenter = \"a\"", "client { meta { a = 1 a = 2 } }"]),
    (Release::Nomad, &["server { enabled = \"t\" }", "server { enabled = 1 }", "data_dir = \"a\""]),
    (
        Release::CurrentNomad,
        &["server {} server {}", "ports {} ports {}", "server { bootstrap = true }"],
    ),
    (Release::CurrentNomad, &[r#"{"name": "\ud83d\ude00"}"#, r#"{"name": "a"} // b"#, "name ="]),
];

#[test]
fn values_are_refused_if_the_agent_refuses_them() {
    let cases = CASES.iter().filter(|(release, _)| release.can_run());
    let cases: Vec<_> =
        cases.flat_map(|(release, texts)| texts.iter().map(|text| (*release, text))).collect();
    assert_none(in_parallel(cases, 3, |(release, text)| {
        difference(release, text.starts_with('{'), text.as_bytes(), false)
    }));
}

/// `CONFIG_MUTATIONS=N` tries that many for each agent.
#[test]
fn a_mutated_configuration_is_refused_exactly_if_the_agent_refuses_it() {
    let releases = [Release::Consul, Release::Nomad, Release::CurrentNomad];
    let releases: Vec<_> = releases.into_iter().filter(|release| release.can_run()).collect();
    let count: u64 = number("CONFIG_MUTATIONS").unwrap_or_else(|| rounds(40));
    let cases = (0..count).flat_map(|round| releases.iter().map(move |release| (*release, round)));
    assert_none(in_parallel(cases, 3, |(release, round)| {
        let is_json = round % 2 == 1;
        let valid = release.product().choose([CONSUL_HCL, CONSUL_JSON], [NOMAD_HCL, NOMAD_JSON]);
        let mut rng = Rng::new(3 * round + release as u64);
        difference(release, is_json, &mutated(valid[usize::from(is_json)], &mut rng), true)
    }));
}

fn mutated(valid: &str, rng: &mut Rng) -> Vec<u8> {
    let mut tokens: Vec<_> = valid.split('~').map(str::as_bytes).collect();
    let pieces: Vec<_> = PIECES.split(|byte| *byte == b'~').collect();
    let (at, piece) = (rng.index(tokens.len()), pieces[rng.index(pieces.len())]);
    match rng.below(12) {
        0 => tokens.truncate(at),
        1..=3 => tokens.insert(at, piece),
        4..=6 => tokens[at] = b"",
        _ => tokens[at] = piece,
    }
    tokens.concat()
}

/// Describes how the verdicts of the reader and the agent differ for a file beside a valid one.
fn difference(
    release: Release,
    is_json: bool,
    bytes: &[u8],
    may_have_new_names: bool,
) -> Option<String> {
    let (dir, product) = (tempfile::tempdir().unwrap(), release.product());
    let name = if is_json { "b.json" } else { "b.hcl" };
    let role = product.choose("server = true", "server { enabled = true }");
    let base = format!(
        "data_dir = {}\nbind_addr = \"127.0.0.1\"\n{role}\n",
        serde_json::json!(dir.path().join("data"))
    );
    fs::write(dir.path().join("a.hcl"), base).unwrap();
    fs::write(dir.path().join(name), bytes).unwrap();
    let mut validator = test_support::command(release.program());
    validator.args(product.choose(&["validate", "."][..], &["config", "validate", "."]));
    let output = validator.current_dir(dir.path()).output().unwrap();
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let refusal = match Settings::read(&[dir.path().into()]) {
        Ok(settings) => settings.config(product.choose(Consul, Nomad)).details.refused,
        Err(error) => Some(error.to_string()),
    };
    // The reader does not know all settings of all versions.
    let is_about_names = said.contains(product.choose("invalid config key", "unexpected keys"));
    let is_right = match &refusal {
        Some(refusal) => !output.status.success() && refusal.contains(&format!("{name}, line ")),
        None => output.status.success() || (may_have_new_names && is_about_names),
    };
    (!is_right).then(|| {
        format!("{release:?}: {refusal:?} for\n{}\n{said:.300}", String::from_utf8_lossy(bytes))
    })
}

fn assert_none(differences: Vec<Option<String>>) {
    let differences: Vec<_> = differences.into_iter().flatten().collect();
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}
