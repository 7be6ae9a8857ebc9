//! Reads the header of a message of the engine, which announces its length.
//!
//! The engine allocates that length before it checks the key, and has no limit for it.

use std::io;

use memberlist_core::proto::ProtoReader;

/// The first bytes of the engine's formats, which it does not export.
const COMPOUND: u8 = 1;
const LABEL: u8 = 12;
const CHECKSUM: u8 = 13;
const COMPRESSED: u8 = 14;
const ENCRYPTED: u8 = 15;
/// Maximum number of bytes of a length in varint form.
const MAX_VARINT: u32 = 5;

/// Reads a header into `bytes`, and returns the number of bytes that it announces.
///
/// This does not peek, because the engine's `peek_exact` returns wrong bytes if they arrive in several parts.
pub(super) async fn read(from: &mut impl ProtoReader, bytes: &mut Vec<u8>) -> io::Result<u64> {
    let mut tag = byte(from, bytes).await?;
    if tag == LABEL {
        for _ in 0..byte(from, bytes).await? {
            byte(from, bytes).await?;
        }
        tag = byte(from, bytes).await?;
    }
    let mut len = 0;
    match tag {
        // An algorithm or a count comes before the length.
        COMPOUND | CHECKSUM | ENCRYPTED => {
            byte(from, bytes).await?;
            for _ in 0..size_of::<u32>() {
                len = len << 8 | u64::from(byte(from, bytes).await?);
            }
            Ok(len)
        }
        COMPRESSED => Err(io::Error::other("the message is compressed")),
        _ => {
            for place in 0..MAX_VARINT {
                let digit = byte(from, bytes).await?;
                len |= u64::from(digit & 0x7f) << (7 * place);
                if digit < 0x80 {
                    return Ok(len);
                }
            }
            Err(io::Error::other("the length of the message is invalid"))
        }
    }
}

async fn byte(from: &mut impl ProtoReader, bytes: &mut Vec<u8>) -> io::Result<u8> {
    let mut byte = [0];
    from.read_exact(&mut byte).await?;
    bytes.extend(byte);
    Ok(byte[0])
}
