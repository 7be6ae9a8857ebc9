//! The content of a file in memory.

use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::sync::Arc;

use cluster_recovery::read::Content;
use flate2::Compression;
use flate2::bufread::DeflateDecoder;
use flate2::write::DeflateEncoder;

/// The number of bytes that are compressed together. A read after a seek decompresses one such piece.
const PIECE_BYTES: u64 = 64 * 1024;

/// A file that is open for reading. A clone shares the content and has its own position.
///
/// The content is compressed, so a small archive that expands a thousand times needs little memory.
#[derive(Clone)]
pub struct Stored {
    pieces: Arc<[Box<[u8]>]>,
    len: u64,
    position: u64,
    /// The number of the piece that was read last, and its bytes.
    current: Option<(usize, Vec<u8>)>,
}

impl Stored {
    /// Reads a source to its end. `reserve` gets the size of each compressed piece, and may refuse it.
    pub fn new(
        mut source: impl Read,
        mut reserve: impl FnMut(usize) -> io::Result<()>,
    ) -> io::Result<Self> {
        let (mut pieces, mut len, mut plain) = (Vec::new(), 0, Vec::new());
        while source.by_ref().take(PIECE_BYTES).read_to_end(&mut plain)? > 0 {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&plain)?;
            let piece = encoder.finish()?;
            reserve(piece.len())?;
            pieces.push(piece.into_boxed_slice());
            len += plain.len() as u64;
            plain.clear();
        }
        Ok(Self { pieces: pieces.into(), len, position: 0, current: None })
    }

    /// Returns the size of the file in bytes.
    pub const fn len(&self) -> u64 {
        self.len
    }
}

impl Content for Stored {
    fn size_bytes(&self) -> io::Result<u64> {
        Ok(self.len())
    }

    fn fill(&self, buffer: &mut [u8], at: u64) -> io::Result<()> {
        let mut own = self.clone();
        own.seek(SeekFrom::Start(at))?;
        own.read_exact(buffer)
    }
}

impl Read for Stored {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let index = |number| usize::try_from(number).unwrap_or(usize::MAX);
        let number = index(self.position / PIECE_BYTES);
        let Some(piece) = self.pieces.get(number) else { return Ok(0) };
        let plain = match &mut self.current {
            Some((current, plain)) if *current == number => plain,
            other => {
                let mut plain = Vec::new();
                DeflateDecoder::new(&piece[..]).read_to_end(&mut plain)?;
                &mut other.insert((number, plain)).1
            }
        };
        let read =
            plain.get(index(self.position % PIECE_BYTES)..).unwrap_or_default().read(space)?;
        self.position += read as u64;
        Ok(read)
    }
}

impl Seek for Stored {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(offset) => self.len.checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
        };
        self.position = position.ok_or(ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}
