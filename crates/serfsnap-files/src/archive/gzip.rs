//! Decompresses gzip data as `gunzip` does.

use std::io::{self, BufRead, Read};

use flate2::bufread::GzDecoder;

/// A reader of one or more gzip streams.
///
/// Unlike the `MultiGzDecoder` of flate2, it accepts zeros after a stream, with which the tar of macOS pads its output.
pub(super) struct Gzip<R>(Option<GzDecoder<R>>);

impl<R: BufRead> Gzip<R> {
    pub(super) fn new(source: R) -> Self {
        Self(Some(GzDecoder::new(source)))
    }
}

impl<R: BufRead> Read for Gzip<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        while let Some(stream) = &mut self.0 {
            let read = stream.read(space)?;
            if read > 0 || space.is_empty() {
                return Ok(read);
            }
            let has_more = skip_zeros(stream.get_mut())?;
            self.0 = self.0.take().filter(|_| has_more).map(|old| GzDecoder::new(old.into_inner()));
        }
        Ok(0)
    }
}

/// Skips zeros, and returns whether other bytes follow.
pub(super) fn skip_zeros(source: &mut impl BufRead) -> io::Result<bool> {
    loop {
        let bytes = source.fill_buf()?;
        let (zeros, all) = (bytes.iter().take_while(|byte| **byte == 0).count(), bytes.len());
        source.consume(zeros);
        if zeros < all || all == 0 {
            return Ok(zeros < all);
        }
    }
}
