//! Uses the released API of this crate with the types that it was released with.
//!
//! The file is compiled and never run: a change that breaks the code of users breaks this file, too.
//! `cargo xtask ci semver` reports released functions that are not called here.
//! Add lines, but never change one; "Compatibility" in `CONTRIBUTING.md` says when.
#![expect(dead_code, reason = "this code only has to compile")]
#![allow(deprecated, reason = "deprecated functions have to work, too")]

use std::fmt::{self, Display};
use std::hash::Hash;
use std::net::{AddrParseError, SocketAddr};
use std::num::ParseIntError;
use std::ops::Range;

use snapshot_format::{
    Addr, Block, Blocks, CommonLine, CommonLines, Coordinate, DIMENSIONS, Decoder, FORMAT,
    InvalidCoordinate, InvalidText, LamportTime, Line, Lines, MAX_BATCH, MAX_LINE, MAX_NAME,
    MAX_SEAL_LINE, Name, ParseError, Problem, Record, Seal, SealFault, Sealer, Sorter, Text, Trust,
    UnixMillis, Usual, UsualLines, Verbatim, intended, salvage,
};

/// Fails to compile unless the value has the type `T`.
fn gives<T>(_: T) {}

fn constants() {
    gives::<[usize; 5]>([DIMENSIONS, MAX_BATCH, MAX_LINE, MAX_NAME, MAX_SEAL_LINE]);
    gives::<u64>(FORMAT);
    gives::<LamportTime>(Usual::MAX_TIME);
}

fn coordinate(coordinate: &Coordinate, vec: [f64; 8], number: f64, json: &[u8]) {
    gives::<Result<Coordinate, InvalidCoordinate>>(Coordinate::new(vec, number, number, number));
    gives::<Result<Coordinate, InvalidCoordinate>>(Coordinate::from_json(json));
    gives::<Vec<u8>>(coordinate.to_json());
    gives::<&[f64; 8]>(coordinate.vec());
    gives::<[f64; 3]>([coordinate.error(), coordinate.adjustment(), coordinate.height()]);
}

fn lines<'a>(mut lines: Lines<'a>, sorter: &mut Sorter, bytes: &'a [u8]) {
    gives::<Lines<'a>>(Lines::new(bytes));
    gives::<Option<Line<'a>>>(lines.next());
    gives::<[u64; 2]>([lines.number(), lines.offset()]);
    gives::<&'a [u8]>(lines.remainder());
    let each = |name: Name<'a>, addr: Option<Addr<'a>>| gives((name, addr));
    let UsualLines { count, has_alive, clocks } = lines.usual(sorter, each);
    gives::<(usize, bool, [Option<LamportTime>; 3])>((count, has_alive, clocks));
}

fn line<'a>(line: &Line<'a>) {
    gives::<Result<Record<'a>, ParseError>>(line.record());
    gives::<Option<Usual<'a>>>(line.usual());
    let &Line { number, offset, len, bytes } = line;
    gives::<([u64; 3], &'a [u8])>(([number, offset, len], bytes));
}

fn decoder(mut decoder: Decoder, size: usize) {
    gives::<Decoder>(Decoder::new());
    gives::<&mut [u8]>(decoder.space());
    decoder.filled(size);
    gives::<Option<Line<'_>>>(decoder.torn());
    if let Some(Block { trust, lines }) = decoder.next_block() {
        gives::<(Trust, Lines<'_>)>((trust, lines));
    }
}

fn trust(trust: Trust) {
    match trust {
        Trust::Sealed(seal) => gives::<Seal>(seal),
        Trust::Unsealed | Trust::Damaged(SealFault::Length | SealFault::Checksum) => {}
    }
}

fn record<'a>(record: Record<'a>, line: &'a [u8], out: &mut Vec<u8>) {
    gives::<Result<Record<'a>, ParseError>>(Record::parse(line));
    record.encode(out);
    Record::encode_alive(line, out);
    match record {
        Record::Alive { name, addr } => gives::<(Name<'a>, Addr<'a>)>((name, addr)),
        Record::Failed { name, addr, at } => {
            gives::<(Name<'a>, Addr<'a>, UnixMillis)>((name, addr, at));
        }
        Record::NotAlive { name } | Record::Node(name) => gives::<Name<'a>>(name),
        Record::Clock(time) | Record::EventClock(time) | Record::QueryClock(time) => {
            gives::<LamportTime>(time);
        }
        Record::Coordinate(coordinate) => gives::<Coordinate>(coordinate),
        Record::Comment(text) | Record::Extension(text) => gives::<Verbatim<'a>>(text),
        Record::Format(version) => gives::<u64>(version),
        Record::Cluster(text) => gives::<Text<'a>>(text),
        Record::Seal(seal) => gives::<Seal>(seal),
        _ => gives::<Record<'a>>(Record::Leave),
    }
}

fn usual<'a>(usual: Usual<'a>, name: Name<'_>, addr: Addr<'_>, line: &'a [u8]) {
    gives::<bool>(Usual::is_node(name, addr));
    gives::<Option<Usual<'a>>>(Usual::read(line));
    match usual {
        Usual::Alive { name, addr } => gives::<(Name<'a>, Addr<'a>)>((name, addr)),
        Usual::NotAlive { name } => gives::<Name<'a>>(name),
        Usual::Clock(time) | Usual::EventClock(time) | Usual::QueryClock(time) => {
            gives::<LamportTime>(time);
        }
    }
}

fn seals(mut sealer: Sealer, bytes: &[u8], size: usize, now: UnixMillis) {
    gives::<Sealer>(Sealer::new());
    sealer.update(bytes);
    gives::<bool>(sealer.fits(size));
    let Seal { len, at, crc } = sealer.seal(now);
    gives::<(u64, UnixMillis, u32)>((len, at, crc));
    for (offset, record) in salvage(bytes) {
        gives::<(usize, Record<'_>)>((offset, record));
    }
}

fn texts<'a>(name: Name<'a>, addr: Addr<'a>, text: Text<'a>, other: Verbatim<'a>, bytes: &'a [u8]) {
    gives::<Result<Name<'a>, InvalidText>>(Name::new(bytes));
    gives::<Name<'a>>(Name::known(bytes));
    gives::<Option<Name<'a>>>(Name::plain(bytes));
    gives::<[bool; 2]>([name.is(bytes), name.is_plain()]);
    gives::<Result<Addr<'a>, InvalidText>>(Addr::new(bytes));
    gives::<Addr<'a>>(Addr::known(bytes));
    gives::<Option<Addr<'a>>>(Addr::dialable(bytes));
    gives::<bool>(addr.is_dialable());
    gives::<Result<Text<'a>, InvalidText>>(Text::new(bytes));
    gives::<[&'a [u8]; 4]>([name.as_bytes(), addr.as_bytes(), text.as_bytes(), other.as_bytes()]);
}

fn errors(parse: ParseError, text: &InvalidText, coordinate: InvalidCoordinate) {
    let ParseError { problem, span } = parse;
    gives::<(Problem, Range<usize>)>((problem, span));
    gives::<(usize, u8)>((text.at, text.byte));
    if let InvalidCoordinate::Dimensions { found } = coordinate {
        gives::<usize>(found);
    }
}

fn times(LamportTime(time): LamportTime, UnixMillis(millis): UnixMillis) {
    gives::<[u64; 2]>([time, millis]);
}

fn common_lines<'a>(mut lines: Lines<'a>, line: &Line<'a>, sorter: &mut Sorter, name: Name<'a>) {
    gives::<Option<CommonLine<'a>>>(line.common());
    gives::<bool>(CommonLine::is_removed(name));
    gives::<CommonLines>(lines.take_common(sorter, |name, addr| gives((name, addr))));
}

fn typing_mistakes(line: &[u8]) {
    gives::<Option<Vec<u8>>>(intended(line));
}

/// All values can be sent to other threads and used there.
fn threads() {
    fn is_shared<T: Send + Sync + Unpin>() {}
    is_shared::<(Line<'_>, Lines<'_>, Record<'_>, Block<'_>, Decoder, Sealer, Sorter)>();
    is_shared::<(CommonLine<'_>, CommonLines, Name<'_>, Addr<'_>, Coordinate, ParseError)>();
}

fn blocks<'a>(bytes: &'a [u8]) -> impl Iterator<Item = Block<'a>> {
    let blocks: Blocks<'a> = Blocks::new(bytes);
    gives::<Option<Line<'a>>>(blocks.torn());
    blocks
}

fn numbers_are_times(number: u64) {
    gives::<LamportTime>(number.into());
}

fn copies_of_blocks(copies: &mut snapshot_format::BlockCopies, block: &Block<'_>) {
    gives::<snapshot_format::BlockCopies>(snapshot_format::BlockCopies::default());
    copies.push(block);
    gives::<(Option<Block<'_>>, usize)>((copies.blocks().next(), copies.bytes()));
    copies.clear();
}

fn texts_as_strings<'a>(name: Name<'a>, addr: Addr<'a>, text: Text<'a>, other: Verbatim<'a>) {
    gives::<[Option<&'a str>; 4]>([name.to_str(), addr.to_str(), text.to_str(), other.to_str()]);
    gives::<[&[u8]; 4]>([name.as_ref(), addr.as_ref(), text.as_ref(), other.as_ref()]);
    gives::<Result<SocketAddr, AddrParseError>>(addr.try_into());
}

fn conversions<'a>(bytes: &'a [u8], text: &'a str, number: u64, time: UnixMillis) {
    gives::<[Result<Name<'a>, InvalidText>; 2]>([bytes.try_into(), text.try_into()]);
    gives::<[Result<Addr<'a>, InvalidText>; 2]>([bytes.try_into(), text.try_into()]);
    gives::<[Result<Text<'a>, InvalidText>; 2]>([bytes.try_into(), text.try_into()]);
    gives::<[Result<Record<'a>, ParseError>; 2]>([bytes.try_into(), text.try_into()]);
    gives::<Result<Coordinate, InvalidCoordinate>>(text.parse());
    gives::<Result<LamportTime, ParseIntError>>(text.parse());
    gives::<Result<UnixMillis, ParseIntError>>(text.parse());
    gives::<(UnixMillis, u64)>((number.into(), time.into()));
}

fn common_traits(record: &Record<'_>, coordinate: &Coordinate) {
    fn is_cloned<T: Clone>() {}
    fn is_compared<T: Eq>() {}
    fn is_hashed<T: Hash>() {}
    is_cloned::<(Blocks<'_>, Decoder)>();
    is_compared::<(Coordinate, Record<'_>)>();
    is_hashed::<(InvalidCoordinate, InvalidText, ParseError, Trust, Line<'_>)>();
    gives::<[&dyn Display; 2]>([record, coordinate]);
}

fn newline_in_a_line() {
    gives::<Problem>(Problem::Newline);
}

#[cfg(feature = "std")]
fn io_errors(parse: ParseError, fault: SealFault, text: InvalidText, other: InvalidCoordinate) {
    gives::<[std::io::Error; 2]>([parse.problem.into(), parse.into()]);
    gives::<[std::io::Error; 3]>([fault.into(), text.into(), other.into()]);
}

/// The documentation hides these items, but the released versions of our other crates use them.
fn hidden_items<'a>(bytes: &'a [u8], out: &mut Vec<u8>, f: &mut fmt::Formatter<'_>) {
    use snapshot_format::formatting::{Escaped, pad, pad_with};
    gives::<(Name<'a>, Addr<'a>)>((Name::unchecked(bytes), Addr::unchecked(bytes)));
    Record::encode_alive_unchecked(bytes, out);
    gives::<fmt::Result>(pad(f, format_args!("{0} {0:?}", Escaped(bytes))));
    gives::<fmt::Result>(pad_with(f, |f: &mut fmt::Formatter<'_>| f.write_str("text")));
}

#[cfg(feature = "serde")]
mod with_serde {
    use std::borrow::Cow;

    use serde::de::DeserializeOwned;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use snapshot_format::serialization::{Bytes, deserialize, serialize};
    use snapshot_format::{
        Addr, Coordinate, LamportTime, Name, Record, Seal, SealFault, Text, Trust, UnixMillis,
        Verbatim,
    };

    use super::gives;

    fn types<'a>(_: &'a [u8]) {
        fn writes<T: Serialize>() {}
        fn writes_and_borrows<'de, T: Serialize + Deserialize<'de>>() {}
        fn writes_and_reads<T: Serialize + DeserializeOwned>() {}
        writes::<Verbatim<'a>>();
        writes_and_borrows::<(Record<'a>, Name<'a>, Addr<'a>, Text<'a>, Bytes<'a>)>();
        writes_and_reads::<(Coordinate, LamportTime, UnixMillis, Seal, SealFault, Trust)>();
    }

    fn hidden_items<'de, S: Serializer, D: Deserializer<'de>>(to: S, from: D, bytes: Bytes<'de>) {
        gives::<Result<S::Ok, S::Error>>(serialize(&bytes.0, to));
        gives::<Result<Box<[u8]>, D::Error>>(deserialize(from));
        gives::<Cow<'de, [u8]>>(bytes.0);
    }
}

/// The documentation hides this type, but the released versions of our other crates use it.
fn utf16(order: snapshot_format::Utf16, bytes: &[u8], pair: [u8; 2]) {
    use snapshot_format::Utf16;
    fn is_plain<T: Copy + fmt::Debug + Eq>() {}
    gives::<Option<Utf16>>(Utf16::by_mark(bytes));
    gives::<Option<Utf16>>(Utf16::by_first_character(bytes));
    gives::<Option<Utf16>>(Utf16::by_two_characters(bytes));
    gives::<([u8; 2], u16, String)>((order.mark(), order.unit(pair), order.decode(bytes)));
    match order {
        Utf16::LittleEndian | Utf16::BigEndian => {}
    }
    is_plain::<Utf16>();
}

fn sealed_batches(batch: Vec<u8>, at: UnixMillis) {
    gives::<Vec<u8>>(snapshot_format::seal_batch(batch, at));
}

fn lines_to_correct(parsed: &Result<Record<'_>, ParseError>, knows: impl FnOnce(Name<'_>) -> bool) {
    gives::<bool>(snapshot_format::may_be_mistyped(parsed, knows));
    gives::<[&[u8]; 8]>(snapshot_format::KEYWORDS);
}
