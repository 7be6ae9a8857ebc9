//! Reads all files of an archive, within limits, and keeps those that are wanted.

use std::collections::BTreeSet;
use std::io::{self, BufReader, Cursor, ErrorKind, Read, Seek};
use std::path::{MAIN_SEPARATOR_STR, Path, PathBuf};

use tar::EntryType;
use zip::ZipArchive;
use zip::read::{ArchiveOffset, Config};
use zip::result::ZipError;

use super::gzip::{Gzip, skip_zeros};
use super::meter::{Meter, exceeds};
use super::sparse::Sparse;
use super::{Member, Members, Stored, Wanted, head, is_packed};
use crate::failure::Failure;
use crate::layout;
use crate::limits::{ArchiveLimit, Bounded, MIB, PIPED_SNAPSHOT};
use crate::lists::facts;
use crate::output::escape::shown_name;
use crate::snapshot::{file_type, size};

const NESTED: &str =
    "an archive or a compressed file inside another one; unpack the outer one first";
const LINK: &str = "a link whose target is not read; pack the files themselves, as `tar -h` does";
const SPARSE: &str =
    "a sparse file in an unknown version of the pax format; unpack the archive first";

/// Reads one archive.
pub(super) struct Unpacker<'a> {
    path: &'a Path,
    wanted: Wanted,
    limit: ArchiveLimit,
    members: Members,
    repeated: BTreeSet<PathBuf>,
    entries: usize,
    kept_bytes: usize,
}

/// The files of an archive.
pub(super) struct Unpacked {
    pub(super) members: Members,
    /// The paths that several files have.
    pub(super) repeated: BTreeSet<PathBuf>,
}

/// The format of an archive or of a compressed file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Gzip,
    Tar,
    Zip,
}

impl Format {
    /// Recognises the format by the first bytes, also if the file ends within them.
    pub(super) fn of(head: &[u8]) -> Option<Self> {
        match head {
            [0x1f] | [0x1f, 0x8b, ..] => Some(Self::Gzip),
            [b'P', b'K'] | [b'P', b'K', 3] | [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => {
                Some(Self::Zip)
            }
            _ => file_type::begins_like_tar(head).then_some(Self::Tar),
        }
    }
}

impl<'a> Unpacker<'a> {
    pub(super) fn new(path: &'a Path, wanted: Wanted, limit: ArchiveLimit) -> Self {
        Self {
            path,
            wanted,
            limit,
            members: Members::new(),
            repeated: BTreeSet::new(),
            entries: 0,
            kept_bytes: 0,
        }
    }

    /// Reads a file from its beginning. The failure has no path.
    pub(super) fn file(
        mut self,
        format: Format,
        mut file: impl Read + Seek,
    ) -> Result<Unpacked, Failure> {
        let read = file.rewind().and_then(|()| match format {
            Format::Zip => self.zip(file),
            Format::Gzip | Format::Tar => self.stream(format, file),
        });
        read.map(|()| self.finish()).map_err(|error| explain(format, error))
    }

    /// Reads a pipe. The failure has no path.
    pub(super) fn pipe(mut self, format: Format, pipe: impl Read) -> Result<Unpacked, Failure> {
        let read = self.stream(format, pipe);
        read.map(|()| self.finish()).map_err(|error| explain(format, error))
    }

    fn finish(self) -> Unpacked {
        Unpacked { members: self.members, repeated: self.repeated }
    }

    /// Adds a file. Of two with one path, the later one counts, as when the archive is unpacked.
    fn add(&mut self, path: PathBuf, member: Member) {
        if self.members.get(&path).is_some_and(Member::is_file) {
            self.repeated.insert(path.clone());
        }
        self.members.insert(path, member);
    }

    fn stream(&mut self, format: Format, source: impl Read) -> io::Result<()> {
        // Without this limit, a pipe could send padding for ever.
        let meter = Meter::new(self.limit);
        let source = BufReader::new(meter.count(source));
        match format {
            Format::Gzip => self.gzip(Gzip::new(source)),
            Format::Tar => self.tar(source),
            // The index of a zip archive is at its end.
            Format::Zip => self.store(source).and_then(|stored| self.zip(stored)),
        }
    }

    fn gzip(&mut self, mut source: impl Read) -> io::Result<()> {
        let head = head(&mut source)?;
        let format = Format::of(&head);
        let source = Cursor::new(head).chain(source);
        let member = match format {
            Some(Format::Tar) => return self.tar(source),
            Some(_) => return Err(io::Error::new(ErrorKind::Unsupported, NESTED)),
            None => Member::Snapshot(self.store(Bounded::new(source, PIPED_SNAPSHOT))?),
        };
        self.members.insert(self.path.to_owned(), member);
        Ok(())
    }

    fn tar(&mut self, source: impl Read) -> io::Result<()> {
        let meter = Meter::new(self.limit);
        let mut archive = tar::Archive::new(meter.count(source));
        let read = self.tar_entries(&mut archive, &meter);
        // The library takes the end of the data for the end of the archive, which is a block of zeros.
        if meter.has_ended() {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        read?;
        // This also reaches the checksum of gzip.
        if skip_zeros(&mut BufReader::new(archive.into_inner()))? {
            return Err(io::Error::other("there is data after its end"));
        }
        Ok(())
    }

    fn tar_entries(
        &mut self,
        archive: &mut tar::Archive<impl Read>,
        meter: &Meter,
    ) -> io::Result<()> {
        let mut entries = archive.entries()?;
        // The holes of a sparse file in the pax format count only as far as they are read.
        let expanded = Meter::new(self.limit);
        while let Some(entry) = meter.read_header(self.limit.header_bytes, || entries.next()) {
            let mut entry = entry?;
            let kind = entry.header().entry_type();
            meter.check_room(entry.size())?;
            if kind.is_gnu_sparse() {
                // The holes of the file are not in the data.
                meter.add(entry.size())?;
            }
            let sparse = if kind.is_file() { Sparse::of(&mut entry)? } else { None };
            let real_name = sparse.as_ref().and_then(|sparse| sparse.name.as_deref());
            let path = self.count_entry(real_name.unwrap_or(&entry.path_bytes()))?;
            let member = match (&path, kind) {
                (None, _) => None,

                // Old archives mark a directory only by its name.
                _ if kind.is_dir() || entry.path_bytes().ends_with(b"/") => self.directory(),
                (Some(path), EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse) => {
                    let entry_bytes = entry.size();
                    Some(match sparse {
                        None => self.member(path, entry_bytes, &mut entry)?,
                        Some(sparse) => match sparse.expand(&mut entry, entry_bytes)? {
                            Some(file) => {
                                self.member(path, entry_bytes, &mut expanded.count(file))?
                            }
                            None => Member::Unreadable(SPARSE),
                        },
                    })
                }
                (Some(path), EntryType::Link) => {
                    let target = entry.link_name_bytes().and_then(|name| self.path_of(&name));
                    match target.as_ref().and_then(|target| self.members.get(target)) {
                        // GNU tar writes a file that is named twice as a link to itself.
                        Some(_) if target.as_ref() == Some(path) => None,
                        Some(kept @ (Member::Snapshot(_) | Member::State(_))) => Some(kept.clone()),
                        _ => self.link(path),
                    }
                }
                (Some(path), EntryType::Symlink) => self.link(path),
                _ => None,
            };
            io::copy(&mut entry, &mut io::sink())?;
            if let Some((path, member)) = path.zip(member) {
                self.add(path, member);
            }
        }
        Ok(())
    }

    fn zip(&mut self, source: impl Read + Seek) -> io::Result<()> {
        // Otherwise an archive that is cut off could pass with the index of another one that it contains.
        let config = Config { archive_offset: ArchiveOffset::Known(0) };
        let raw = Meter::new(self.limit);
        let open = || ZipArchive::with_config(config, raw.count(BufReader::new(source)));
        let mut archive = match raw.read_header(self.limit.index_bytes, open) {
            Err(ZipError::InvalidArchive(_)) => return Err(ErrorKind::UnexpectedEof.into()),
            archive => archive.map_err(from_zip)?,
        };
        // The index has no checksum, and damage in it could rename a file or hide it.
        archive.validate_header_consistency().map_err(from_zip)?;
        let meter = Meter::new(self.limit);
        for index in 0..archive.len() {
            let file = archive.by_index(index).map_err(from_zip)?;
            let Some(path) = self.count_entry(file.name_raw())? else { continue };
            if file.is_dir() {
                self.members.extend(self.directory().map(|directory| (path, directory)));
                continue;
            }
            meter.check_room(file.size())?;
            let (is_link, bytes) = (file.is_symlink(), file.size());
            let mut file = meter.count(file);
            let member = if is_link {
                self.link(&path)
            } else {
                Some(self.member(&path, bytes, &mut file)?)
            };
            // The checksum is compared at the end of the file.
            io::copy(&mut file, &mut io::sink())?;
            if let Some(member) = member {
                self.add(path, member);
            }
        }
        Ok(())
    }

    /// Counts an entry, and returns its path unless it is to be skipped.
    fn count_entry(&mut self, name: &[u8]) -> io::Result<Option<PathBuf>> {
        let ArchiveLimit { entries, name_bytes, .. } = self.limit;
        self.entries += 1;
        if self.entries > entries {
            return Err(exceeds(&format!("it has more than {entries} files and directories")));
        }
        if name.len() > name_bytes {
            return Err(exceeds(&format!("a path in it has more than {name_bytes} bytes")));
        }
        self.reserve(self.path.as_os_str().len() + name.len() + size_of::<(PathBuf, Member)>())?;
        Ok(self.path_of(name))
    }

    /// Returns the path of an entry, which is always below that of the archive, or `None` for the metadata of macOS.
    fn path_of(&self, name: &[u8]) -> Option<PathBuf> {
        let mut path = self.path.as_os_str().to_owned();
        // PowerShell writes backslashes.
        for part in name.split(|byte| b"/\\".contains(byte)) {
            match part {
                b"" | b"." | b".." => continue,
                b"__MACOSX" | b".DS_Store" | [b'.', b'_', ..] => return None,
                _ => path.push(MAIN_SEPARATOR_STR),
            }
            match str::from_utf8(part) {
                Ok(part) => path.push(part),
                Err(_) => path.push(part.escape_ascii().to_string().replace('\\', "%")),
            }
        }
        Some(PathBuf::from(path)).filter(|path| path != self.path)
    }

    /// Reads as much of a file as is needed. Its header has shown that it has at least this many `bytes`.
    fn member(&mut self, path: &Path, bytes: u64, file: &mut impl Read) -> io::Result<Member> {
        if self.is_state(path) {
            return self.store(file).map(Member::State);
        }
        let head = head(file)?;
        let is_agents = layout::is_agents(path);
        if Format::of(&head).is_some() || (!is_agents && is_packed(&head)) {
            return Ok(Member::Unreadable(NESTED));
        }
        if !is_agents && !file_type::may_be_snapshot(path, &head) {
            return self.facts_or_other(head, file);
        }
        let file = Bounded::new(Cursor::new(head).chain(file), PIPED_SNAPSHOT);
        let stored = size::limit().check_bytes(bytes).and_then(|()| self.store(file));
        stored.map(Member::Snapshot).map_err(|error| match error.kind() {
            ErrorKind::FileTooLarge => {
                let name = path.strip_prefix(self.path).unwrap_or(path);
                io::Error::new(error.kind(), Failure::at(name, error))
            }
            _ => error,
        })
    }

    /// Keeps a file whose `head` has been read if `doctor` runs and it has facts.
    fn facts_or_other(&mut self, mut head: Vec<u8>, file: &mut impl Read) -> io::Result<Member> {
        if self.wanted != Wanted::Directories {
            return Ok(Member::Other);
        }
        file.by_ref().take((facts::HEAD_BYTES - head.len()) as u64).read_to_end(&mut head)?;
        if !facts::are_in(&head) {
            return Ok(Member::Other);
        }
        self.store(Cursor::new(head).chain(file)).map(Member::State)
    }

    fn directory(&self) -> Option<Member> {
        (self.wanted == Wanted::Directories).then_some(Member::Directory)
    }

    /// Returns whether `doctor` runs and needs this file, which is not a snapshot.
    fn is_state(&self, path: &Path) -> bool {
        self.wanted == Wanted::Directories && layout::is_state(path, self.path)
    }

    /// Returns a member for a link that may lead to the files of an agent. The tasks of Nomad have many others.
    fn link(&self, path: &Path) -> Option<Member> {
        let is_near_top = path.ancestors().take(3).any(|above| above == self.path);
        let is_of_agent =
            layout::is_agents(path) || layout::leads_to_snapshots(path) || self.is_state(path);
        (is_near_top || is_of_agent).then_some(Member::Unreadable(LINK))
    }

    fn store(&mut self, source: impl Read) -> io::Result<Stored> {
        Stored::new(source, |bytes| self.reserve(bytes))
    }

    fn reserve(&mut self, bytes: usize) -> io::Result<()> {
        self.kept_bytes += bytes;
        if self.kept_bytes > self.limit.memory_bytes {
            let mib = self.limit.memory_bytes / MIB;
            return Err(exceeds(&format!("its files need more than {mib} MiB of memory")));
        }
        Ok(())
    }
}

fn from_zip(error: ZipError) -> io::Error {
    match error {
        ZipError::Io(error) => error,
        ZipError::InvalidArchive(why) => io::Error::other(why),
        error => io::Error::new(ErrorKind::Unsupported, error),
    }
}

/// Explains why an archive cannot be read, and what to do next.
fn explain(format: Format, error: io::Error) -> Failure {
    let what = match format {
        Format::Gzip => "gzip file",
        Format::Tar => "tar archive",
        Format::Zip => "zip archive",
    };
    let next = "no file in it was used; copy or create it again";
    // The messages of the libraries may quote the archive.
    let why = shown_name(error.to_string().as_bytes());
    let words = match error.kind() {
        _ if error.raw_os_error().is_some() => format!("cannot be read: {why}"),
        ErrorKind::UnexpectedEof => format!("this {what} is cut off, so {next}"),
        ErrorKind::FileTooLarge | ErrorKind::OutOfMemory => {
            format!("this {what} is too large: {why}")
        }
        ErrorKind::Unsupported if format == Format::Zip => format!(
            "this zip archive has a password, several parts, or compression other than deflate ({why}); unpack it first"
        ),
        ErrorKind::Unsupported => format!("this is {why}"),
        _ => format!("this {what} is corrupt ({why}), so {next}"),
    };
    Failure::new(error).in_other_words(words)
}
