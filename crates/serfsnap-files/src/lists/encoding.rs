//! Decodes UTF-16 with a byte-order mark, and leaves all other text unchanged.

use encoding_rs::{Decoder, Encoding, UTF_8};

/// The advice for text in another encoding.
pub(crate) const SAVE_AS_UTF_8: &str = "save the file as UTF-8";

/// The length of a byte-order mark of UTF-16.
pub(super) const MARK_BYTES: usize = 2;

/// Returns a decoder if a text begins with a mark of UTF-16.
///
/// UTF-8 gets none, because a decoder would replace the other bytes that Serf allows in a name.
pub(super) fn decoder(head: &[u8]) -> Option<Decoder> {
    let (encoding, _) = Encoding::for_bom(head).filter(|(encoding, _)| *encoding != UTF_8)?;
    Some(encoding.new_decoder_with_bom_removal())
}

/// Decodes the next bytes and appends them to `text`. Invalid characters become U+FFFD.
pub(super) fn decode(decoder: &mut Decoder, bytes: &[u8], is_last: bool, text: &mut Vec<u8>) {
    let start = text.len();
    let room =
        decoder.max_utf8_buffer_length(bytes.len()).expect("one read is far below the limit");
    text.resize(start + room, 0);
    let (_, _, written, _) = decoder.decode_to_utf8(bytes, &mut text[start..], is_last);
    text.truncate(start + written);
}

/// Adds the encoding to the reason why a text is refused, if the text is not UTF-8.
pub(super) fn with_cause(why: String, text: &[u8]) -> String {
    if str::from_utf8(text).is_ok() {
        return why;
    }
    format!("{why}; the text is not UTF-8, so {SAVE_AS_UTF_8}")
}
