//! Encodes generated records in sealed batches and reads them again.

use snapshot_format::{
    Addr, Coordinate, DIMENSIONS, LamportTime, Name, Record, Runs, Sealer, Text, Trust, UnixMillis,
};

use crate::read::blocks;
use crate::stretch;

/// Checks that records are the same after encoding and decoding, in the same batches with valid seals.
///
/// The input, with its runs expanded, is a list of records: a letter for the kind, then the fields.
/// A text ends at the next newline. A number is a little-endian `u64`, and a coordinate has eleven numbers.
/// Any other letter ends the batch.
///
/// # Panics
/// If a record or a batch differs.
pub fn roundtrip(data: &[u8]) {
    let data = stretch(data);
    let mut fields = Fields(&data);
    let mut batches = vec![Vec::new()];
    while let Some(kind) = fields.byte() {
        match fields.record(kind) {
            Some(record) => batches.last_mut().into_iter().for_each(|batch| batch.push(record)),
            // Several such letters in a row end one batch only.
            None if batches.last().is_some_and(Vec::is_empty) => {}
            None => batches.push(Vec::new()),
        }
    }
    let (file, expected) = write(batches);
    let mut expected = expected.iter();
    let decoder = blocks(&file, |block| {
        let (records, at) = expected.next().expect("no more batches than were written");
        let Trust::Sealed(seal) = block.trust else { panic!("{:?}", block.trust) };
        assert_eq!(seal.at, *at);
        let read: Vec<_> =
            block.lines.map(|line| line.record().expect("an encoded record is valid")).collect();
        let (last, read) = read.split_last().expect("a seal");
        assert_eq!(*last, Record::Seal(seal));
        assert_eq!(read, records);
    });
    assert!(expected.next().is_none() && decoder.torn().is_none());
}

type Batch<'a> = (Vec<Record<'a>>, UnixMillis);

/// Encodes batches; returns the bytes and the batches as written. Large batches are split, lines that are too long
/// skipped.
fn write(batches: Vec<Vec<Record<'_>>>) -> (Vec<u8>, Vec<Batch<'_>>) {
    let mut file = Vec::new();
    let mut written = Vec::new();
    let mut sealer = Sealer::new();
    let mut line = Vec::new();
    for batch in batches {
        let mut records = Vec::new();
        for record in batch {
            line.clear();
            record.encode(&mut line);
            if !sealer.fits(line.len()) {
                written.push(seal(&mut sealer, &mut file, std::mem::take(&mut records)));
            }
            if sealer.fits(line.len()) {
                sealer.update(&line);
                file.extend_from_slice(&line);
                records.push(record);
            }
        }
        written.push(seal(&mut sealer, &mut file, records));
    }
    (file, written)
}

fn seal<'a>(sealer: &mut Sealer, file: &mut Vec<u8>, records: Vec<Record<'a>>) -> Batch<'a> {
    // The time differs between batches, also in its number of digits.
    let at = UnixMillis((file.len() as u64).saturating_pow(3));
    Record::Seal(sealer.seal(at)).encode(file);
    (records, at)
}

/// The rest of the input.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn record(&mut self, kind: u8) -> Option<Record<'a>> {
        Some(match kind {
            b'a' => Record::Alive { name: self.name(), addr: self.addr() },
            b'n' => Record::NotAlive { name: self.name() },
            b'c' => Record::Clock(LamportTime(self.number())),
            b'e' => Record::EventClock(LamportTime(self.number())),
            b'q' => Record::QueryClock(LamportTime(self.number())),
            b'o' => Record::Coordinate(self.coordinate()?),
            b'l' => Record::Leave,
            b'v' => Record::Format(self.number()),
            b'C' => Record::Cluster(Text::new(self.text()).ok()?),
            b'N' => Record::Node(self.name()),
            b'F' => Record::Failed {
                name: self.name(),
                addr: self.addr(),
                at: UnixMillis(self.number()),
            },
            b'S' => Record::Seen {
                name: self.name(),
                runs: Runs { first: self.number(), last: self.number() },
            },
            // Comments and extensions have no other constructor than the parser.
            b'x' => Record::parse(self.text()).ok().filter(is_verbatim)?,
            _ => return None,
        })
    }

    fn byte(&mut self) -> Option<u8> {
        let (&first, rest) = self.0.split_first()?;
        self.0 = rest;
        Some(first)
    }

    /// Reads a number; missing bytes count as zeros.
    fn number(&mut self) -> u64 {
        let mut bytes = [0; 8];
        bytes.fill_with(|| self.byte().unwrap_or(0));
        u64::from_le_bytes(bytes)
    }

    fn text(&mut self) -> &'a [u8] {
        let end = self.0.iter().position(|&byte| byte == b'\n').unwrap_or(self.0.len());
        let text = &self.0[..end];
        self.0 = self.0.get(end + 1..).unwrap_or_default();
        text
    }

    fn name(&mut self) -> Name<'a> {
        Name::new(self.text()).expect("a text has no newline")
    }

    /// Reads an address, up to the first space in the text.
    fn addr(&mut self) -> Addr<'a> {
        let text = self.text();
        let end = Addr::new(text).map_or_else(|error| error.at, |_| text.len());
        Addr::new(&text[..end]).expect("the text before the first space is an address")
    }

    fn coordinate(&mut self) -> Option<Coordinate> {
        let mut vec = [0.0; DIMENSIONS];
        vec.fill_with(|| f64::from_bits(self.number()));
        let [error, adjustment, height] = [(); 3].map(|()| f64::from_bits(self.number()));
        Coordinate::new(vec, error, adjustment, height).ok()
    }
}

const fn is_verbatim(record: &Record<'_>) -> bool {
    matches!(record, Record::Comment(_) | Record::Extension(_))
}
