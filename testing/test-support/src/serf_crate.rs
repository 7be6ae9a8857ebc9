//! Snapshots in the binary format of the serf crate.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

/// Encodes a record as the crate does: tag, length, name, address.
pub fn encoded(tag: u8, name: &[u8], addr: SocketAddr) -> Vec<u8> {
    let mut octets = match addr {
        SocketAddr::V4(addr) => [&[0], &addr.ip().octets()[..]].concat(),
        SocketAddr::V6(addr) => [&[1], &addr.ip().octets()[..]].concat(),
    };
    octets.extend(addr.port().to_be_bytes());
    let mut body = vec![0x11];
    let mut rest = name.len();
    while rest > 0x7f {
        body.push(u8::try_from(rest & 0x7f).unwrap() | 0x80);
        rest >>= 7;
    }
    body.push(u8::try_from(rest).unwrap());
    body.extend(name);
    body.extend([0x12, u8::try_from(octets.len()).unwrap()]);
    body.extend(octets);
    let mut record = vec![tag];
    record.extend(u32::try_from(body.len()).unwrap().to_le_bytes());
    record.extend(body);
    record
}

/// Returns the files that the crate has written, with their paths.
pub fn real_files() -> Vec<(String, Vec<u8>)> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus/serf-crate");
    let files = crate::paths_with(directory, "bin").into_iter();
    let files: Vec<_> =
        files.map(|path| (path.display().to_string(), fs::read(path).unwrap())).collect();
    assert!(files.len() >= 9);
    files
}
