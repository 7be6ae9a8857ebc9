//! The seeds for the parsers of cluster-recovery.

use std::fs;
use std::path::Path;

use cluster_recovery::read;
use serde_json::json;
use test_support::raft_db::{Entry, Extras, RaftDb};

use super::Seeds;

const HCL: &str = r#"# comment
name = "a\t\u00e9\101 ${b("c")}", "port" = -1.5 // comment
server "a" { join = ["b", { c = true },] /* comment */ }
text = <<-END
  line
  END
"#;
const JSON: &str = r#"{"name": "a\/", "server": [{"join": ["b", 1], "c": null}]}"#;

pub(crate) fn seeds() -> Seeds {
    let mut seeds = Seeds::new();
    seeds.insert("settings/made-hcl".to_owned(), HCL.into());
    seeds.insert("settings/made-json".to_owned(), JSON.into());
    for (name, last, data_bytes) in [("leaf", 3, 2), ("branch", 24, 2), ("overflow", 3, 600)] {
        let first = Entry::configuration(1, 1, &[("a", "10.0.0.1:8300"), ("b", "10.0.0.2:8300")]);
        let entry = |index| Entry { index, term: 2, kind: 0, data: vec![b'x'; data_bytes] };
        let layout = RaftDb { page_bytes: 1024, is_shuffled: false, term: 2 };
        let file = layout.file([first].into_iter().chain((2..=last).map(entry)));
        assert!(read::raft_db_bytes(&file).unwrap().is_some());
        seeds.insert(format!("raft_db/made-{name}"), file);
    }
    let extras = Extras {
        last_time: Some(b"\xD6\xFF\x65\x53\xF1\0".into()),
        extensions: [(1, b"\x08\x01".into())].into(),
        unused_pages: 2,
        free_pages: Some(vec![2, 3]),
        has_other_bucket: true,
        has_vote: false,
    };
    let first = Entry::configuration(1, 1, &[("a", "10.0.0.1:8300")]);
    let file = RaftDb { page_bytes: 1024, is_shuffled: false, term: 1 }.file_with([first], &extras);
    assert!(read::raft_db_bytes(&file).unwrap().is_some());
    seeds.insert("raft_db/made-free-pages".to_owned(), file);
    let logs =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/cluster-recovery/tests/it/wal");
    let file = fs::read(logs.join("torn/wal/00000000000000000001-0000000000000000.wal")).unwrap();
    for (name, year) in [("tail", "0001"), ("sealed", "2020")] {
        let segment = json!({
            "BaseIndex": 1, "Codec": 1, "ID": 0, "MaxIndex": 5, "MinIndex": 1, "SealTime": format!("{year}-01-01"),
        });
        let list = json!({ "Segments": [segment] }).to_string();
        assert!(name == "sealed" || read::wal_bytes(list.as_bytes(), &file).unwrap().is_some());
        seeds.insert(format!("raft_wal/made-{name}"), [list.as_bytes(), b"\n", &file].concat());
    }
    seeds
}
