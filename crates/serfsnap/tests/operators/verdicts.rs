//! Situations in which a plausible verdict is wrong, with the right one.

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// A copy of a stored fleet that a test may change.
struct Copy(TempDir);

impl Copy {
    fn of(fleet: &str) -> Self {
        let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/operators/files/fleet");
        let copy = Self(tempfile::tempdir().unwrap());
        copy_directory(&files.join(fleet), &copy.path("all"));
        copy
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    /// Runs the tool beside the copy, which is called `all`, and checks the exit code and pieces of the output.
    #[track_caller]
    fn check(&self, arguments: &str, exit_code: i32, pieces: &[&str]) -> String {
        let mut command = test_support::command(env!("CARGO_BIN_EXE_serfsnap"));
        let output = command.args(arguments.split(' ')).current_dir(&self.0).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let text = text.replace('\\', "/");
        assert_eq!(output.status.code(), Some(exit_code), "{arguments}: {text}");
        for piece in pieces {
            assert!(text.contains(piece), "{arguments}: no {piece:?} in {text}");
        }
        text
    }
}

fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_directory(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

const SRV2: &str = "all/srv2/serf/local.snapshot";
/// The beginning of a compressed file.
const GZIP: &[u8] = b"\x1f\x8b\x08\0\0\0\0\0\0\x03";

#[test]
fn an_overwritten_snapshot_in_a_data_directory_is_named() {
    for content in [&b"some other text\n"[..], b"{\"level\":\"error\"}\n", b"\x7fELF\x02", GZIP] {
        let copy = Copy::of("consul-data-dirs");
        fs::write(copy.path(SRV2), content).unwrap();
        copy.check("fleet all", 2, &[SRV2]);
        copy.check("fleet --as serf --retrying all", 2, &[SRV2]);
    }
}

#[test]
fn a_compressed_snapshot_is_a_backup_only_beside_the_original() {
    let copy = Copy::of("consul-data-dirs");
    let packed = format!("{SRV2}.gz");
    fs::write(copy.path(&packed), GZIP).unwrap();
    fs::write(copy.path("all/backup.snap"), GZIP).unwrap();
    copy.check("fleet all", 0, &["6 files"]);
    fs::remove_file(copy.path(SRV2)).unwrap();
    copy.check("fleet all", 2, &[&packed]);
}

#[cfg(unix)]
#[test]
fn symbolic_links_to_data_directories_are_followed() {
    use std::os::unix::fs::symlink;

    let copy = Copy::of("consul-data-dirs");
    fs::rename(copy.path("all/srv2"), copy.path("volume")).unwrap();
    symlink("../volume", copy.path("all/srv2")).unwrap();
    // Neither a second name nor a loop adds a file.
    symlink("srv1", copy.path("all/current")).unwrap();
    symlink("../all", copy.path("volume/back")).unwrap();
    let text = copy.check("fleet --format json all", 0, &["\"files\":6", SRV2]);
    assert!(!text.contains("all/current"), "{text}");
    fs::remove_dir_all(copy.path("volume")).unwrap();
    copy.check("fleet all", 2, &["all/srv2: this symbolic link cannot be followed"]);
}
