//! The configuration files of agents.

use std::fs;
use std::path::Path;

use cluster_recovery::Metadata;
use cluster_recovery::read::{self, Settings, SettingsError};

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
        ("{} secret", "line 1: there is text after the last `}`"),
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

fn parse(text: &str) -> Result<Settings, SettingsError> {
    let mut settings = Settings::default();
    settings.add(Path::new("a.hcl"), text.as_bytes()).map(|()| settings)
}
