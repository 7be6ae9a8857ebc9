//! Reproducible archives: the same files give the same bytes on every machine.

mod zip;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::path::Path;

use flate2::{Compression, GzBuilder};

use crate::Outcome;

pub(super) use self::zip::zip;

/// A file in an archive.
#[derive(Clone)]
pub(super) struct Entry<'a> {
    path: String,
    bytes: Cow<'a, [u8]>,
    mode: u32,
}

impl<'a> Entry<'a> {
    pub(super) fn file(path: impl Into<String>, bytes: impl Into<Cow<'a, [u8]>>) -> Self {
        Self { path: path.into(), bytes: bytes.into(), mode: 0o644 }
    }

    pub(super) fn program(path: impl Into<String>, bytes: impl Into<Cow<'a, [u8]>>) -> Self {
        Self { mode: 0o755, ..Self::file(path, bytes) }
    }

    pub(super) fn below(self, directory: &str) -> Self {
        Self { path: format!("{directory}/{}", self.path), ..self }
    }

    /// Gives a text the line ends of Windows, because some editors show it as one line otherwise.
    pub(super) fn with_crlf(self) -> Self {
        match str::from_utf8(&self.bytes) {
            Ok(text) => Self::file(self.path.clone(), text.replace('\n', "\r\n").into_bytes()),
            Err(_) => self,
        }
    }

    pub(super) fn write_below(&self, directory: &Path) -> Outcome {
        let path = directory.join(&self.path);
        fs::create_dir_all(path.parent().unwrap_or(directory))?;
        Ok(fs::write(path, &self.bytes)?)
    }
}

/// Returns a tar archive of the files and their directories, sorted by path and owned by root.
pub(super) fn tar(mut entries: Vec<Entry<'_>>, time: u64) -> Outcome<Vec<u8>> {
    entries.sort_by(|one, other| one.path.cmp(&other.path));
    let mut archive = tar::Builder::new(Vec::new());
    let mut directories = BTreeSet::new();
    for Entry { path, bytes, mode } in &entries {
        let above: Vec<_> = Path::new(path).ancestors().skip(1).collect();
        for directory in above.into_iter().rev().filter(|path| !path.as_os_str().is_empty()) {
            if directories.insert(directory.to_owned()) {
                let mut header = header(0o755, time);
                header.set_entry_type(tar::EntryType::Directory);
                archive.append_data(&mut header, directory, &[][..])?;
            }
        }
        let mut header = header(*mode, time);
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, path, &**bytes)?;
    }
    Ok(archive.into_inner()?)
}

fn header(mode: u32, time: u64) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_mode(mode);
    header.set_mtime(time);
    header.set_uid(0);
    header.set_gid(0);
    header.set_size(0);
    header
}

/// Compresses bytes with gzip, without a file name and time in the header.
pub(super) fn gzip(bytes: &[u8]) -> Outcome<Vec<u8>> {
    let mut packed = GzBuilder::new().write(Vec::new(), Compression::best());
    packed.write_all(bytes)?;
    Ok(packed.finish()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn an_archive_depends_on_the_time_but_not_on_the_order_of_files() {
        let entries = || vec![Entry::file("a/b", vec![1]), Entry::program("a/a", b"x".to_vec())];
        let reversed = entries().into_iter().rev().collect();
        let archive = tar(entries(), 7).unwrap();
        assert_eq!(archive, tar(reversed, 7).unwrap());
        assert_ne!(archive, tar(entries(), 8).unwrap());
        let mut read = tar::Archive::new(&*archive);
        let found: Vec<_> = read
            .entries()
            .unwrap()
            .map(|entry| {
                let entry = entry.unwrap();
                let header = entry.header();
                let mode = header.mode().unwrap();
                (header.path().unwrap().display().to_string(), mode, header.mtime().unwrap())
            })
            .collect();
        let expect = [("a", 0o755), ("a/a", 0o755), ("a/b", 0o644)];
        assert_eq!(found, expect.map(|(path, mode)| (path.to_owned(), mode, 7)));
    }

    #[test]
    fn packed_files_can_be_unpacked() {
        let packed = gzip(b"text").unwrap();
        assert_eq!(packed[4..8], [0; 4], "no time");
        let mut text = String::new();
        flate2::read::GzDecoder::new(&*packed).read_to_string(&mut text).unwrap();
        assert_eq!(text, "text");
    }
}
