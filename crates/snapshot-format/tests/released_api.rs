//! Uses the released API of this crate with the types that it was released with.
//!
//! The file is compiled and never run: a change that breaks the code of users breaks this file, too.
//! `cargo xtask ci semver` reports released functions that are not called here.
//! Add lines, but never change one; "Compatibility" in `CONTRIBUTING.md` says when.
#![expect(dead_code, reason = "this code only has to compile")]
#![allow(deprecated, reason = "deprecated functions have to work, too")]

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
