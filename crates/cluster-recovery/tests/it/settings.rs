//! The configuration files of agents.

use std::fs;
use std::path::Path;

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::read::{self, Settings, SettingsError};
use cluster_recovery::{Keyring, Metadata, PeersFile, Store};

const PREFIX: &str = "telemetry.prefix_filter";
const NAME: &str = "telemetry.circonus_check_display_name";

/// Files that both Consul and Nomad accept, each with a key and its values.
pub(crate) const SPELLINGS: &[(&str, &str, &[&str])] = &[
    ("datacenter = \"a\"", "datacenter", &["a"]),
    ("\"datacenter\" = \"a\"\r\n", "datacenter", &["a"]),
    ("log_json = false, datacenter = \"a\",", "datacenter", &["a"]),
    ("# a = 1\n// a = \"\n/* {\n */ datacenter /**/ = \"a\" # b", "datacenter", &["a"]),
    ("log_json = false", "LOG_JSON", &["false"]),
    ("ports { http = 8501 }", "ports.http", &["8501"]),
    ("ports = { http = 8501, }", "ports.http", &["8501"]),
    ("\"ports\" {\n  \"http\" = 8501\n}", "ports.http", &["8501"]),
    ("telemetry { prefix_filter = [\n\"+a\", # c\n\"+b\",\n] }", PREFIX, &["+a", "+b"]),
    ("telemetry { prefix_filter = [] }", PREFIX, &[]),
    (
        r#"telemetry { circonus_check_display_name = "\"\\\t\u00e9\x41\101#//" }"#,
        NAME,
        &["\"\\\téAA#//"],
    ),
    (r#"telemetry { circonus_check_display_name = "${a("{}")} b" }"#, NAME, &[r#"${a("{}")} b"#]),
    (
        r#"telemetry { circonus_check_display_name = "{{ Get \"x\" }}" }"#,
        NAME,
        &[r#"{{ Get "x" }}"#],
    ),
    ("telemetry {\ncirconus_check_display_name = <<END\n a \"}\nEND\n}", NAME, &[" a \"}\n"]),
    ("telemetry {\r\ncirconus_check_display_name = <<-E\r\n   a\r\n  E\r\n}", NAME, &[" a\n"]),
    (r#"{"datacenter":"a"}"#, "datacenter", &["a"]),
    (r#"{"ports": [{"http": 8501}]}"#, "ports.http", &["8501"]),
    (r#"{"telemetry": {"prefix_filter": ["+a", "+b"]}}"#, PREFIX, &["+a", "+b"]),
];

#[test]
fn every_spelling_is_read() {
    let others: [(&str, &str, &[&str]); 7] = [
        ("\u{FEFF}{\"a\": \"\\/${\"}", "a", &["/${"]),
        ("\u{FEFF}A = -1.5e+3", "a", &["-1.5e+3"]),
        ("a \"b\" c { d = true }", "a.b.c.d", &["true"]),
        ("a = [{ b = 1 }, { b = 2 }]", "a.b", &["1", "2"]),
        ("a = [<<E\nb\nE\n, 1]", "a", &["b\n", "1"]),
        (r#"{"a": null}"#, "a", &[]),
        ("", "a", &[]),
    ];
    for (text, key, values) in SPELLINGS.iter().chain(&others) {
        let settings = parse(text).unwrap();
        assert_eq!(settings.list(key), *values, "{text}");
        assert_eq!(settings.text(key), values.last().copied(), "{text}");
    }
}

#[test]
fn an_error_has_the_line_but_no_value() {
    let long_keys = format!("{} = [{}]", "secret".repeat(1000), "1,".repeat(10_000));
    for (text, expect) in [
        ("a = 1\nb = \"secret\nc = 1", "line 2: the string has no end"),
        ("a = secret", "line 1: a string needs quotes"),
        ("a = \"secret\\q\"", "line 1: the string has an invalid escape"),
        ("a {\nb = \"secret\"\n", "line 3: the file ends before the setting or block does"),
        ("a = [\"secret\"", "line 1: expected a value"),
        ("\n\na = <<E\nsecret\n", "line 3: the heredoc has no end"),
        ("/* secret", "line 1: the comment has no end"),
        ("{\n\"a\" \"secret\"}", "line 2: expected `:` after the name"),
        ("a \"secret\"\nb = 1", "line 1: a setting lacks its `=`, or a comment its `#`"),
        ("\na = 10.0.0.1", "line 2: a string needs quotes"),
        ("a: \"secret\"", "line 1: expected a name, `=` or `{`"),
        (&"a {".repeat(100_000), "line 1: blocks and lists are nested too deeply"),
        (&" ".repeat((1 << 20) + 1), "line 1: the file is larger than 1 MiB"),
        (&long_keys, "line 1: the configuration has too many values"),
    ] {
        assert_eq!(parse(text).unwrap_err().to_string(), format!("a.hcl, {expect}"));
    }
    assert!(!format!("{:?}", parse("secret = \"secret\"")).contains("secret"));
}

#[test]
fn a_refusal_has_the_line_but_no_value() {
    let check = |product, text: &[u8], expect: Option<&str>| {
        let mut settings = Settings::default();
        let name = if text.starts_with(b"{") { "a.json" } else { "a.hcl" };
        settings.add(Path::new(name), text).unwrap();
        let (refusal, expect) =
            (settings.refusal(product), expect.map(|it| format!("{name}, {it}")));
        assert_eq!(refusal.is_some(), expect.is_some(), "{refusal:?}");
        let refusal = refusal.unwrap_or_default();
        assert!(
            refusal.starts_with(&expect.unwrap_or_default()) && !refusal.contains("secret"),
            "{refusal}"
        );
    };
    check(Consul, b"\nencrypt = \"secret\"", Some("line 2: `encrypt` is not base64"));
    check(Consul, b"\n\n# M\xFCnchen", Some("line 3: the line is not in UTF-8"));
    check(Consul, b"a = [1,\n2 3]", Some("line 2: the values of a list need commas"));
    check(Consul, b"server_rejoin_age_max = \"7d\"", Some("line 1: `server_rejoin_age_max` must"));
    for age in ["6h", "5.5h30m", "+360m", "21600000000000ns"] {
        check(Consul, format!("server_rejoin_age_max = {age:?}").as_bytes(), None);
    }
    for age in ["", "0", "0s", "-168h", "1.5h30m", "5h59m59.9s", ".5h", "+1h", "7µs"] {
        let text = format!("server_rejoin_age_max = {age:?}");
        check(Consul, text.as_bytes(), Some("line 1: `server_rejoin_age_max` must"));
    }
    for (product, role, backend, is_valid) in [
        (Consul, "", "boltdb", true),
        (Consul, "", "default", true),
        (Consul, "", "secret", false),
        (Consul, "", "", false),
        (Nomad, "server {}", "", true),
        (Nomad, "server {}", "wal", true),
        (Nomad, "server {}", "WAL", false),
        (Nomad, "server {}", "default", false),
        (Nomad, "server { enabled = false }", "bolt", true),
    ] {
        let block = if product == Nomad { "server" } else { "" };
        let text = format!("{block} raft_logstore {{ backend = {backend:?} }}\n{role}");
        check(product, text.as_bytes(), (!is_valid).then_some("line 1: `"));
    }
    check(
        Nomad,
        b"secret = 1\nsecret = 1",
        Some("line 2: the setting of this line is in the file twice"),
    );
    // Nomad ignores all that follows a missing comma.
    let cut = b"{\n\"name\": \"a\"\n\"server\": {\"enabled\": true}}";
    check(Nomad, cut, Some("line 2: Nomad ignores the rest of the file"));
    check(Nomad, b"{\"server\": {\"enabled\": true} \"name\": \"a\"}", None);
}

#[test]
fn a_peers_file_means_what_it_means_to_go() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("raft")).unwrap();
    let check = |text: &str, expect: &str| {
        fs::write(dir.path().join("raft/peers.json"), text).unwrap();
        let found = match read::directory(dir.path(), None).unwrap().peers_file.unwrap() {
            PeersFile::Servers(it) => format!("{} {} {}", it[0].id, it[0].address, it[0].is_voter),
            other => format!("{other:?}"),
        };
        assert_eq!(found, expect, "{text}");
    };
    check(r#"[{"ID": "a", "Address": "b", "other": [1]}] EOF"#, "a b true");
    check(r#"[{"id": "a", "address": "b", "Non_Voter": true, "non_voter": null}]"#, "a b false");
    check(r#"[{"id": "a", "address": "b", "ADDRESS": "c", "id": null}]"#, "a c true");
    check(r#"["b"] EOF"#, "OldFormat");
    for text in
        [r#"[["a", "b"]]"#, r#"[{"id": "a"}]"#, r#"[{"id": 1, "address": "b"}]"#, "[null]", "null"]
    {
        check(text, "Broken");
    }
}

#[test]
fn later_files_win_and_lists_grow() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    fs::create_dir(path("folder.hcl")).unwrap();
    for (name, text) in [
        ("b.json", r#"{"name": "b", "join": ["b"]}"#),
        ("a.hcl", "name = \"a\"\njoin = [\"a\"]"),
        ("c.conf", "join = [\"c\"]"),
        (".#a.hcl", "{"),
    ] {
        fs::write(path(name), text).unwrap();
    }
    let settings = Settings::read(&[dir.path().to_owned(), path("c.conf")]).unwrap();
    assert_eq!(settings.text("name"), Some("b"));
    assert_eq!(settings.list("join"), ["a", "b", "c"]);
    assert!(matches!(Settings::read(&[path("d.hcl")]), Err(SettingsError::Io { .. })));
}

#[test]
fn the_age_of_a_server_and_its_limit_are_read() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("node-id"), "11111111-2222-4333-8444-555555555555").unwrap();
    let check = |metadata: &str, config: &str, expect| {
        fs::write(dir.path().join("server_metadata.json"), metadata).unwrap();
        let facts = read::directory(dir.path(), Some(&parse(config).unwrap())).unwrap();
        assert_eq!((facts.metadata.unwrap(), facts.config.unwrap().max_age_seconds), expect);
    };
    let (written, seen) = (r#"{"last_seen_unix":1700000000}"#, Metadata::LastSeen(1_700_000_000));
    check(written, "", (seen, None));
    check(written, "server_rejoin_age_max = \"168h\"", (seen, Some(604_800)));
    check(written, r#"{"server_rejoin_age_max": "6h30m0s"}"#, (seen, Some(23_400)));
    check("", "", (Metadata::Broken, None));
    check(&written[..20], "", (Metadata::Broken, None));
}

#[test]
fn addresses_are_derived_as_each_product_does() {
    let usual = [Some("10.0.0.1:4647"), Some("10.0.0.1:4648")];
    let other_port = [Some("10.0.0.1:5647"), Some("10.0.0.1:4648")];
    for (product, text, expect) in [
        (
            Consul,
            r#"advertise_addr_ipv4 = "10.0.0.2""#,
            [Some("10.0.0.1:8300"), Some("10.0.0.1:8301")],
        ),
        (Consul, r#"serf_lan = "10.0.0.2""#, [Some("10.0.0.1:8300"), Some("10.0.0.1:8301")]),
        (Consul, r#"advertise_addr = "::2""#, [Some("[::2]:8300"), Some("[::2]:8301")]),
        (Consul, "ports { server = 1, serf_lan = 2 }", [Some("10.0.0.1:1"), Some("10.0.0.1:2")]),
        (Consul, r#"advertise_addr = "{{ GetPrivateIP }}""#, [None, None]),
        (Consul, r#"bind_addr = """#, [None, None]),
        (Nomad, r#"bind_addr = "", ports { rpc = 0 }"#, usual),
        (Nomad, r#"advertise { rpc = "10.0.0.2" }"#, usual),
        (Nomad, r#"advertise { rpc = "fd00::2" }"#, usual),
        (Nomad, r#"addresses { rpc = "10.0.0.2" }"#, usual),
        (Nomad, "ports { rpc = 5647 }", other_port),
        (Nomad, r#"ports { rpc = 1 } advertise { rpc = "10.0.0.2:5647" }"#, other_port),
        (Nomad, r#"advertise { rpc = "{{ GetPublicIP }}:5647" }"#, other_port),
        (
            Nomad,
            r#"addresses { serf = "10.0.0.2" }"#,
            [Some("10.0.0.2:4647"), Some("10.0.0.2:4648")],
        ),
        (
            Nomad,
            r#"advertise { serf = "10.0.0.2:1" }"#,
            [Some("10.0.0.2:4647"), Some("10.0.0.2:1")],
        ),
        (Nomad, r#"advertise { rpc = "10.0.0.2", serf = "s1.example" }"#, [None, None]),
        (Nomad, r#"bind_addr = "0.0.0.0", advertise { rpc = "10.0.0.2" }"#, [None, None]),
    ] {
        let config = merged(&[r#"bind_addr = "10.0.0.1""#, text]).config(product);
        assert_eq!(
            [config.rpc_address.as_deref(), config.gossip_address.as_deref()],
            expect,
            "{text}"
        );
    }
}

#[test]
fn files_are_merged_as_each_product_does() {
    let nomad = merged(&[
        r#"name = "s1", server { rejoin_after_leave = true, server_join { retry_join = ["::1"] } }"#,
        r#"server { rejoin_after_leave = false, server_join { retry_join = ["::2", "::3"] } }"#,
        r#"region = "", server { server_join { retry_join = [] } }"#,
    ])
    .config(Nomad);
    assert_eq!(nomad.retry_join, ["[::2]:4648", "[::3]:4648"]);
    assert_eq!((nomad.name.as_deref(), nomad.rejoin_after_leave), (Some("s1.global"), true));
    let consul = merged(&[
        r#"rejoin_after_leave = true, retry_join = ["::1"]"#,
        r#"rejoin_after_leave = false, retry_join = ["::2"]"#,
    ])
    .config(Consul);
    assert_eq!(consul.retry_join, ["[::1]:8301", "[::2]:8301"]);
    assert!(!consul.rejoin_after_leave);
}

#[test]
fn a_later_block_for_the_log_store_replaces_that_of_nomad_and_adds_to_that_of_consul() {
    for (later, of_nomad, of_consul) in [
        ("other = 1", Some(Store::Wal), Some(Store::Wal)),
        ("raft_logstore {}", None, Some(Store::Wal)),
        ("raft_logstore { verification { enabled = true } }", None, Some(Store::Wal)),
        (r#"raft_logstore { backend = "boltdb" }"#, Some(Store::Bolt), Some(Store::Bolt)),
    ] {
        let files = [r#"raft_logstore { backend = "wal" }"#, later];
        assert_eq!(merged(&files).config(Consul).details.store, of_consul, "{later}");
        let [first, second] = files.map(|text| format!("server {{ {text} }}"));
        assert_eq!(merged(&[&first, &second]).config(Nomad).details.store, of_nomad, "{later}");
    }
}

#[test]
fn a_mistyped_data_dir_is_a_fault_and_a_similar_setting_is_none() {
    for product in [Consul, Nomad] {
        for key in ["data-dir", "datadir", "dataDir", "data_dri", "date_dir", "data_dirs"] {
            let refusal = merged(&[&format!("{key} = \"/a\"")]).refusal(product);
            assert!(refusal.is_some_and(|why| why.ends_with("write `data_dir`")), "{key}");
        }
        for text in ["ui_dir = \"/a\"", "datacenter = \"a\"", "meta { datadir = \"/a\" }"] {
            assert_eq!(merged(&[text]).refusal(product), None, "{text}");
        }
    }
}

#[test]
fn a_file_in_utf16_is_named_as_such() {
    let dir = tempfile::tempdir().unwrap();
    for text in ["data_dir = \"/é\"\r\n", "# a\nname = \"a\"", r#"{"data_dir": "/a"}"#] {
        for bytes in in_utf16(text) {
            fs::write(dir.path().join("a.hcl"), bytes).unwrap();
            let error = Settings::read(&[dir.path().into()]).unwrap_err();
            assert!(error.to_string().contains("is in UTF-16") && error.stops_agent(), "{error}");
        }
    }
}

/// Returns the text in both byte orders, each with and without a byte order mark.
pub(crate) fn in_utf16(text: &str) -> impl Iterator<Item = Vec<u8>> {
    [format!("\u{FEFF}{text}"), text.to_owned()].into_iter().flat_map(|text| {
        [u16::to_le_bytes, u16::to_be_bytes]
            .map(|order| text.encode_utf16().flat_map(order).collect())
    })
}

#[test]
fn a_gossip_key_may_have_line_ends() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("serf")).unwrap();
    let read = |end: &str| {
        let key = format!("\"{}=={end}\"", "A".repeat(22));
        fs::write(dir.path().join("serf/local.keyring"), format!("[{key}]")).unwrap();
        let facts =
            read::directory(dir.path(), Some(&merged(&[&format!("encrypt = {key}")]))).unwrap();
        (facts.keyring, facts.config.unwrap().key)
    };
    assert!(matches!(read(""), (Keyring::Keys(_), Some(_))));
    assert_eq!([read("\\n"), read("\\r\\n")], [read(""), read("")]);
    assert_eq!(read(" "), (Keyring::Broken, None));
}

#[test]
fn only_the_configuration_makes_a_former_server_a_client() {
    for (folder, files, expect) in [
        ("raft", &["server = false"][..], false),
        ("raft", &["server = false", "server = true"], true),
        ("raft", &[r#"node_name = "s1""#], true),
        ("server/raft", &["server { enabled = false }"], false),
        ("server/raft", &["server { enabled = true }", "server { enabled = false }"], true),
        ("server/raft", &["client { enabled = true }"], true),
    ] {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join(folder)).unwrap();
        let facts = read::directory(dir.path(), Some(&merged(files))).unwrap();
        assert_eq!(facts.is_server, expect, "{files:?}");
    }
}

fn merged(files: &[&str]) -> Settings {
    let mut settings = Settings::default();
    for text in files {
        settings.add(Path::new("a.hcl"), text.as_bytes()).unwrap();
    }
    settings
}

fn parse(text: &str) -> Result<Settings, SettingsError> {
    let mut settings = Settings::default();
    settings.add(Path::new("a.hcl"), text.as_bytes()).map(|()| settings)
}
