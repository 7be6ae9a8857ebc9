//! Random values for generated files: names, addresses and numbers.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use snapshot_format::MAX_NAME;

/// A random number generator. One seed determines a whole file.
#[derive(Debug)]
pub(crate) struct Random(SmallRng);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(SmallRng::seed_from_u64(seed))
    }

    /// Returns a number below `bound`, which must not be 0.
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0.random_range(0..bound)
    }

    /// Returns true with a probability of 1 in `times`.
    pub(crate) fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }

    pub(crate) fn byte(&mut self) -> u8 {
        self.0.random()
    }

    pub(crate) fn number(&mut self) -> u64 {
        self.0.random()
    }

    pub(crate) fn pick<'a, T: ?Sized>(&mut self, choices: &[&'a T]) -> &'a T {
        choices[self.below(choices.len())]
    }
}

/// Names that every reader accepts. There are few, so that they occur repeatedly.
const PLAIN_NAMES: [&[u8]; 16] = [
    b"a",
    b"b",
    b"c",
    b"web-1",
    b"web-1.dc1",
    b"web 1",
    b" blank",
    b"dc1/rack-2",
    b"cr\r",
    b"#leave clock: 9",
    b"leave",
    b"clock: 7",
    b"not-alive:",
    b"z\xc3\xbcrich",
    b"\xff\xfe latin",
    b"nul\0nul",
];

/// Names that only Serf accepts, or that readers interpret differently.
const ODD_NAMES: [&[u8]; 12] = [
    b"",
    b" ",
    b"alive: a",
    b"x alive: a 1.1.1.1:1 y",
    b"not-alive: a",
    b"a\r",
    b"cr",
    b"blank",
    b"\r",
    b"b\0\0\0\0\0\0\0\0a",
    b"\xef\xbb\xbfa",
    b"alive: alive: b",
];

const DIALABLE: [&[u8]; 9] = [
    b"10.0.0.1:7946",
    b"10.0.0.2:7946",
    b"127.0.0.1:17946",
    b"[::1]:17946",
    b"[fe80::1%eth0]:7946",
    b"[2001:db8::7]:1",
    b"db-7.example_1.org:65535",
    b"255.255.255.255:65535",
    b"10.0.0.3:08",
];

const ODD_ADDRESSES: [&[u8]; 17] = [
    b"",
    b":1",
    b":7946",
    b"10.0.0.1",
    b"10.0.0.1:",
    b"10.0.0.1:0",
    b"10.0.0.1:65536",
    b"10.0.0.1:000001",
    b"10.0.0.1:7946\r",
    b"10.0.0.1:79\x0046",
    b"[::1]",
    b"[::1:7946",
    b"[::g]:7946",
    b"[::1%]:7946",
    b"::1:7946",
    b"h\xc3\xb6st:7946",
    b"10.0.0.1:+7946",
];

const ODD_NUMBERS: [&[u8]; 18] = [
    b"",
    b"-1",
    b"+1",
    b"0x10",
    b"1_0",
    b" 5",
    b"5 ",
    b"5\r",
    b"5\0",
    b"007",
    b"0",
    b"00000000000000000000000000000000000000000000000000000000000000000012",
    b"9223372036854775808",
    b"9223372036854775809",
    b"18446744073709551614",
    b"18446744073709551615",
    b"18446744073709551616",
    b"99999999999999999999999999999999999999",
];

/// Returns a name that our recorder accepts, too.
pub(crate) fn plain_name(random: &mut Random) -> Vec<u8> {
    match random.below(40) {
        0 => vec![b'n'; 200 + random.below(200)],
        1 => format!("node-{}", random.below(1000)).into_bytes(),
        2 if random.one_in(20) => vec![b'm'; MAX_NAME - random.below(2)],
        _ => random.pick(&PLAIN_NAMES).to_vec(),
    }
}

pub(crate) fn any_name(random: &mut Random) -> Vec<u8> {
    match random.below(12) {
        0 => random.pick(&ODD_NAMES).to_vec(),
        1 if random.one_in(30) => vec![b'l'; MAX_NAME + random.below(3)],
        2 => {
            let len = random.below(12);
            (0..len).map(|_| random.byte()).filter(|byte| *byte != b'\n').collect()
        }
        _ => plain_name(random),
    }
}

pub(crate) fn dialable(random: &mut Random) -> Vec<u8> {
    random.pick(&DIALABLE).to_vec()
}

pub(crate) fn any_address(random: &mut Random) -> Vec<u8> {
    if random.one_in(6) { random.pick(&ODD_ADDRESSES).to_vec() } else { dialable(random) }
}

pub(crate) fn any_number(random: &mut Random) -> Vec<u8> {
    match random.below(8) {
        0 => random.pick(&ODD_NUMBERS).to_vec(),
        1 => random.number().to_string().into_bytes(),
        _ => random.below(50).to_string().into_bytes(),
    }
}
