use super::*;
use crate::lists::source::Whole;

/// A reader that returns at most a fixed number of bytes at a time.
struct Drip<'a>(&'a [u8], usize);

impl Read for Drip<'_> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let len = self.1.min(space.len()).min(self.0.len());
        let (now, later) = self.0.split_at(len);
        space[..len].copy_from_slice(now);
        self.0 = later;
        Ok(len)
    }
}

/// Compares all pieces of a text, each with the number of its first line.
fn check(text: &[u8], expect: &[&str]) {
    for size in [1, 3, CHUNK] {
        let mut stream = Stream::new(Whole(Drip(text, size)), 40);
        let mut found = Vec::new();
        loop {
            let piece = match stream.piece(None).unwrap() {
                Piece::Line(line) => format!("line {}", line.escape_ascii()),
                Piece::Json(json) => format!("json {}", json.escape_ascii()),
                Piece::BadJson(line, why) => format!("bad line {line} {why}"),
                Piece::TooLong => "too long".to_owned(),
                Piece::Quiet => unreachable!(),
                Piece::End => break,
            };
            found.push(format!("{} {piece}", stream.first_line()));
        }
        assert_eq!(found, expect, "{} by {size}", text.escape_ascii());
    }
}

#[test]
fn lines_end_in_lf_crlf_or_cr() {
    check(
        b"a\nb\r\nc\rd\r\n\r\ne",
        &["1 line a", "2 line b", "3 line c", "4 line d", "5 line ", "6 line e"],
    );
    check(b"\xef\xbb\xbfa\n\xef\xbb\xbfb\n", &["1 line a", "2 line b"]);
    check(b"", &[]);
}

#[test]
fn utf16_needs_a_mark() {
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        let text: Vec<_> = "\u{feff}a\r\n\u{1f600}".encode_utf16().flat_map(unit).collect();
        check(&text, &["1 line a", r"2 line \xf0\x9f\x98\x80"]);
        check(&text[..text.len() - 1], &["1 line a", r"2 line \xef\xbf\xbd"]);
        check(&text[..2], &[]);
        for size in [1, CHUNK] {
            let error = Stream::new(Whole(Drip(&text[2..], size)), 40).line().unwrap_err();
            assert!(error.to_string().contains("UTF-16 without a byte-order mark"), "{error}");
        }
    }
}

#[test]
fn other_bytes_are_unchanged() {
    check(b"x", &["1 line x"]);
    check(b"\xff", &[r"1 line \xff"]);
    check(b"\xef\xbb\xbfa\xfc\0\n", &[r"1 line a\xfc\x00"]);
}

#[test]
fn documents_can_share_a_line_or_have_several() {
    check(b"[1][2]\n", &["1 json [1]", "1 json [2]", "1 line "]);
    check(
        b"\xef\xbb\xbf [\r\n [\r\n]]\r\nb\n",
        &["1 json [\\r\\n [\\r\\n]]", "3 line ", "4 line b"],
    );
}

#[test]
fn a_broken_document_does_not_hide_the_next_one() {
    check(
        b"[\"a\n[1]\n",
        &["1 bad line 1 byte 4: it ends in the middle", "1 line ", "2 json [1]", "2 line "],
    );
    check(b"[{\"a\":1,\n[1]", &["1 bad line 2 byte 1: key must be a string", "2 json [1]"]);
    check(b"[1,\n[2]\n", &["1 bad line 2 byte 4: it ends in the middle", "2 json [2]", "2 line "]);
    check(b"[1, x]\nb", &["1 bad line 1 byte 5: expected value", "1 line ", "2 line b"]);
    check(b"[", &["1 bad line 1 byte 1: it ends in the middle", "1 line "]);
}

#[test]
fn a_piece_that_is_too_long_is_skipped_to_the_end_of_its_line() {
    let text = [&[b'['; 50][..], b"\n[1]\n", &[b'x'; 50], b"\nb"].concat();
    check(&text, &["1 too long", "2 json [1]", "2 line ", "3 too long", "4 line b"]);
}
