//! Relative paths.

use std::fs;
use std::path::Path;

use crate::common::{DEADLINE, alive, child, join, read_at};
use crate::{open, place};

#[test]
fn a_relative_path_is_resolved_once() {
    if let Some(dir) = child::given() {
        let dir = Path::new(&dir);
        std::env::set_current_dir(dir.join("one")).unwrap();
        let (log, recovery) = open(Path::new("serf.snapshot"));
        std::env::set_current_dir(dir.join("two")).unwrap();
        assert!(recovery.path.is_absolute());
        log.record(join("a"));
        log.compact().wait(DEADLINE).unwrap();
        log.record(join("b"));
        return log.close().wait(DEADLINE).unwrap();
    }
    let (dir, _) = place();
    fs::create_dir(dir.path().join("one")).unwrap();
    fs::create_dir(dir.path().join("two")).unwrap();
    child::run("relative::a_relative_path_is_resolved_once", dir.path().to_str().unwrap());
    assert_eq!(alive(&read_at(&dir.path().join("one/serf.snapshot"))), ["a", "b"]);
    assert_eq!(fs::read_dir(dir.path().join("two")).unwrap().count(), 0);
}
