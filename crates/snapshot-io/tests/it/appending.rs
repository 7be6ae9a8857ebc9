//! A tool that rewrites a file once, and then appends to it.

use std::fs;

use snapshot_io::tools::{DocumentReader, Exclusive, Mode};
use snapshot_io::{Policy, Verdict};
use test_support::temporary;

fn reader() -> DocumentReader {
    DocumentReader::new(Mode::Hardened, &Policy::default(), 7)
}

fn alive(numbers: std::ops::Range<u32>) -> impl Iterator<Item = Vec<u8>> {
    numbers.map(|number| format!("alive: web-{number} 10.0.0.1:7946\n").into_bytes())
}

#[test]
fn lines_are_appended_only_to_the_file_as_it_was_left() {
    let (_directory, path) = temporary("snapshot");
    let mut file = Exclusive::lock(&path).unwrap();
    assert!(!file.append(alive(0..1)).unwrap());
    let edits: [fn(&mut Vec<u8>); 3] =
        [|bytes| bytes.truncate(100), |bytes| bytes.push(b'a'), |bytes| bytes[100] ^= 1];
    for edit in edits {
        file.rewrite(&reader().finish(None).0, alive(0..10_000)).unwrap();
        assert!(file.append(alive(10_000..20_000)).unwrap() && file.is_unchanged().unwrap());
        let (document, report) = file.read(reader()).unwrap();
        assert_eq!((document.state(true).len(), report.verdict()), (20_000, Verdict::Clean));

        let mut bytes = fs::read(&path).unwrap();
        edit(&mut bytes);
        fs::write(&path, &bytes).unwrap();
        // Some systems give two writes the same time.
        let edited = fs::File::options().write(true).open(&path).unwrap();
        edited
            .set_modified(std::time::UNIX_EPOCH + std::time::Duration::from_secs(1 << 30))
            .unwrap();
        assert!(!file.append(alive(0..1)).unwrap() && !file.is_unchanged().unwrap());
        assert!(fs::read(&path).unwrap() == bytes);
    }
}
