//! The memory that a huge line takes.

use std::fs::{self, File};
use std::io::{self, Read, Write as _};
use std::path::Path;

use snapshot_engine::{Mode, Replay};
use snapshot_io::tools::replay;
use snapshot_io::{OpenError, Options, Policy};

use crate::common::{DEADLINE, alive, child, read_at};

#[test]
fn a_hundred_mebibytes_without_a_newline_take_little_memory() {
    const TEST: &str =
        "bad_input::memory::a_hundred_mebibytes_without_a_newline_take_little_memory";
    const SIZE: u64 = 100 << 20;
    if let Some(path) = child::given() {
        let before = child::peak_memory();
        let torn = Path::new(&path).join("torn");
        let (log, recovery) = Options::new().open(&torn).unwrap();
        assert_eq!((recovery.report.bytes, recovery.alive), (SIZE, 1));
        log.close().wait(DEADLINE).unwrap();
        let error = Options::new().open(Path::new(&path).join("document")).unwrap_err();
        assert!(matches!(error, OpenError::NotASnapshot { .. }), "{error}");
        // The same input, but read from a pipe and consisting of letters.
        let letters = io::repeat(b'x').take(SIZE).chain(&b"\nalive: a 10.0.0.1:1\n"[..]);
        let reader = Replay::new(Mode::Hardened, &Policy::default(), 1);
        let (state, report) = replay(letters, reader).unwrap();
        assert_eq!((state.len(), report.findings_total), (1, 1));
        assert_eq!(
            (report.findings[0].kind.as_str(), report.findings[0].len),
            ("line-too-long", SIZE)
        );
        return println!("grown by {}", child::peak_memory() - before);
    }
    let dir = tempfile::tempdir().unwrap();
    for (name, head) in [("torn", "alive: a 10.0.0.1:1\nalive: b"), ("document", "Dear all,")] {
        let mut file = File::create(dir.path().join(name)).unwrap();
        file.write_all(head.as_bytes()).unwrap();
        file.set_len(SIZE).unwrap();
    }
    let said = child::passed(&child::command(TEST, dir.path().to_str().unwrap()).output().unwrap());
    let grown: u64 =
        said.lines().find_map(|line| line.split("grown by ").nth(1)).unwrap().parse().unwrap();
    assert!(grown < 8 << 20, "{grown} bytes");
    assert_eq!(
        alive(&read_at(&dir.path().join("torn"))),
        ["a"],
        "it was rewritten, and is short now"
    );
    assert_eq!(fs::metadata(dir.path().join("document")).unwrap().len(), SIZE);
    let mut begin = [0; 9];
    File::open(dir.path().join("document")).unwrap().read_exact(&mut begin).unwrap();
    assert_eq!(&begin, b"Dear all,");
}
