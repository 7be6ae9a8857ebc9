//! Names and addresses in exports stay text for the programs that read them.

use std::fs;

use crate::common::{assert_code, run_with_input, serfsnap, stdout};

const FORMULAS: &str = "\
alive: =1+1 10.0.0.1:1
alive: '=1+1 10.0.0.2:1
alive: +1 10.0.0.3:1
alive: -1 -A1:1
alive: @SUM(1,2) 10.0.0.5:1
alive:  =2 10.0.0.6:1
alive: a;=3;\"=4 10.0.0.7:1
alive: \u{ff1d}5 10.0.0.8:1
alive: web-1 10.0.0.9:1
";

fn export(form: &str, reader: &str, file: &str) -> String {
    let line = ["export", "--to", form, "--as", reader, "web-1=-"];
    let output = run_with_input(serfsnap().args(line), file.as_bytes());
    assert_code(&output, 0);
    stdout(&output)
}

#[test]
fn no_csv_cell_is_a_formula() {
    let text = export("csv", "serf", &format!("{FORMULAS}alive: \t=6 =A1;@B1\nalive: \r=7 +1\n"));
    assert!(text.contains("\n'=1+1,3d312b31,") && text.contains("\nweb-1,,"), "{text}");
    for delimiter in *b",;\t" {
        let mut reader = csv::ReaderBuilder::new();
        for row in reader.delimiter(delimiter).flexible(true).from_reader(text.as_bytes()).records()
        {
            for cell in &row.unwrap() {
                assert!(!cell.trim().starts_with(['=', '+', '-', '@', '\u{ff1d}']), "{cell}");
            }
        }
    }
}

#[test]
fn a_csv_export_is_read_back_as_a_list_of_names() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, FORMULAS).unwrap();
    let mut prune = serfsnap();
    prune.args(["prune", "--keep-names", "-"]).arg(file.path());
    assert_code(&run_with_input(&mut prune, export("csv", "ours", FORMULAS).as_bytes()), 0);
}

/// Consul and Nomad evaluate templates in `retry_join`, and take `provider=` for a query to a cloud.
#[test]
fn retry_join_has_only_addresses() {
    let hosts = [
        "provider=x",
        "{{GetPrivateIP}}",
        "${a}",
        "%{a}",
        "$(a)",
        "exec=a",
        "a\",\"b",
        "[::1%${a}]",
    ];
    let nodes = hosts.map(|host| format!("alive: a{host} {host}\nalive: b{host} {host}:1\n"));
    let file = format!("alive: web-1 10.0.0.1:1\nalive: web-2 [fd00::2]:1\n{}", nodes.concat());
    for reader in ["ours", "consul"] {
        let found: serde_json::Value =
            serde_json::from_str(&export("retry-join", reader, &file)).unwrap();
        assert_eq!(found, serde_json::json!({ "retry_join": ["[fd00::2]:1"] }));
    }
}
