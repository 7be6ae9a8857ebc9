//! Splits HCL 1 and its dialect of JSON into tokens.

use std::str::Chars;

use super::{Fault, Parsed, Value};

pub(super) const NO_QUOTES: &str = "a string needs quotes";

pub(super) enum Token {
    /// A name without quotes.
    Word(String),
    Scalar(Value),
    Sign(char),
    End,
}

pub(super) struct Scanner<'a> {
    /// The text after the last token.
    pub(super) rest: &'a str,
    pub(super) is_json: bool,
    /// The line in which the last token begins.
    pub(super) token_line: usize,
    /// The first fault after which the text can still be read.
    pub(super) objection: Option<Fault>,
    /// The line in which `rest` begins.
    line: usize,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let rest = text.strip_prefix('\u{FEFF}').unwrap_or(text);
        let objection =
            (rest.len() < text.len()).then_some((1, "the file begins with a byte-order mark"));
        Self {
            rest,
            is_json: rest.trim_start().starts_with('{'),
            token_line: 1,
            objection,
            line: 1,
        }
    }

    pub(super) fn next(&mut self) -> Parsed<Token> {
        self.skip_spaces_and_comments()?;
        let Some(first) = self.rest.chars().next() else { return Ok(Token::End) };
        Ok(match first {
            '\0' if self.is_json => Token::End,
            '"' => Token::Scalar(Value::Text(self.string()?)),
            '<' if !self.is_json => Token::Scalar(Value::Text(self.heredoc()?)),
            '0'..='9' | '-' | '.' => {
                let word = self.word("_-+.");
                Token::Scalar(number(word, self.is_json).ok_or(self.fault(NO_QUOTES))?)
            }
            _ if first.is_alphabetic() || first == '_' => match self.word("_-.") {
                word @ ("true" | "false") => Token::Scalar(Value::Bool(word.into())),
                "null" if self.is_json => Token::Scalar(Value::Null),
                word => Token::Word(word.into()),
            },
            '\'' | '‘' | '’' | '“' | '”' | '„' => {
                return Err(self.fault("a string needs straight double quotes"));
            }
            _ if self.is_json && !"{}[],:".contains(first) => {
                return Err(self.fault("JSON allows no such character outside a string"));
            }
            _ => {
                self.take(first.len_utf8());
                Token::Sign(first)
            }
        })
    }

    /// Returns a fault in the line of the last token.
    pub(super) fn fault(&self, cause: &'static str) -> Fault {
        (self.token_line, cause)
    }

    /// Notes a fault in the line of the last token, after which the text can still be read.
    pub(super) fn object(&mut self, cause: &'static str) {
        self.objection.get_or_insert((self.token_line, cause));
    }

    fn skip_spaces_and_comments(&mut self) -> Parsed<()> {
        loop {
            self.take(
                self.rest.len() - self.rest.trim_start_matches([' ', '\t', '\r', '\n']).len(),
            );
            self.token_line = self.line;
            let is_invisible = |c: &char| c.is_whitespace() || ['\u{200B}', '\u{FEFF}'].contains(c);
            if let Some(space) = self.rest.chars().next().filter(is_invisible) {
                self.object("the line has an invisible character, such as a no-break space");
                self.take(space.len_utf8());
                continue;
            }
            let len = if self.rest.starts_with('#') || self.rest.starts_with("//") {
                self.rest.find('\n').unwrap_or(self.rest.len())
            } else if let Some(comment) = self.rest.strip_prefix("/*") {
                comment.find("*/").ok_or(self.fault("the comment has no end"))? + "/**/".len()
            } else {
                return Ok(());
            };
            if self.is_json {
                self.object("JSON allows no comments");
            }
            self.take(len);
        }
    }

    /// Reads letters, digits and these signs.
    fn word(&mut self, signs: &str) -> &'a str {
        let end = self.rest.find(|c: char| !c.is_alphanumeric() && !signs.contains(c));
        self.take(end.unwrap_or(self.rest.len()))
    }

    /// Reads a quoted string. In HCL, the text within `${…}` stays as it is, and may have quotes.
    fn string(&mut self) -> Parsed<String> {
        let no_end = self.fault("the string has no end");
        let (mut chars, mut value, mut braces) = (self.rest[1..].chars(), String::new(), 0_usize);
        loop {
            let rest = chars.as_str();
            let mut c = chars.next().ok_or(no_end)?;
            match c {
                '"' if braces == 0 => break,
                '\n' | '\0' if braces == 0 => return Err(no_end),
                '\\' => {
                    c = self.escape(&mut chars)?;
                    if braces > 0 {
                        value.push_str(&rest[..rest.len() - chars.as_str().len()]);
                        continue;
                    }
                }
                '{' if braces > 0 || (!self.is_json && value.ends_with('$')) => braces += 1,
                '}' if braces > 0 => braces -= 1,
                _ => {}
            }
            value.push(c);
        }
        self.take(self.rest.len() - chars.as_str().len());
        Ok(value)
    }

    /// Reads what follows a backslash, in Go or JSON. Half of a surrogate pair becomes U+FFFD.
    fn escape(&mut self, chars: &mut Chars<'_>) -> Parsed<char> {
        let invalid = self.fault("the string has an invalid escape");
        let (start, digits, radix, max) = match chars.next().ok_or(invalid)? {
            'x' => (0, 2, 16, u8::MAX.into()),
            'u' => (0, 4, 16, u16::MAX.into()),
            'U' => (0, 8, 16, char::MAX.into()),
            c @ '0'..='7' => (u32::from(c) - u32::from('0'), 2, 8, u32::from(u8::MAX)),
            '/' => {
                self.object("the string has `\\/`; write `/`");
                return Ok('/');
            }
            c => {
                let place = "abfnrtv\\\"".find(c).ok_or(invalid)?;
                return Ok(b"\x07\x08\x0C\n\r\t\x0B\\\""[place].into());
            }
        };
        let code = (0..digits)
            .try_fold(start, |code, _| Some(code * radix + chars.next()?.to_digit(radix)?));
        let c = char::from_u32(code.filter(|code| *code <= max).ok_or(invalid)?);
        if c.is_none() && self.is_json {
            self.object("the string has the escape of a surrogate; write the character itself");
        }
        Ok(c.unwrap_or(char::REPLACEMENT_CHARACTER))
    }

    /// Reads `<<END` or `<<-END`. The second form removes the indentation of `END`, if all lines have it.
    fn heredoc(&mut self) -> Parsed<String> {
        let no_end = self.fault("the heredoc has no end");
        let (head, body) = self.rest.split_once('\n').ok_or(no_end)?;
        let head = head.strip_suffix('\r').unwrap_or(head).strip_prefix("<<").unwrap_or_default();
        let anchor = head.strip_prefix('-').unwrap_or(head);
        if anchor.is_empty() || !anchor.chars().all(|c| c.is_alphanumeric() || c == '_') {
            return Err(self.fault("a heredoc begins with `<<`, one word, and the end of the line"));
        }
        let mut len = 0;
        let last = body.split_inclusive('\n').find(|line| {
            let text = line.trim_end_matches(['\r', '\n']);
            // So the end of `<<-END` must be indented.
            let is_last = text.trim_ascii_start() == anchor && text.len() >= head.len();
            len += if is_last { 0 } else { line.len() };
            is_last
        });
        let last = last.filter(|line| line.ends_with('\n')).ok_or(no_end)?;
        let lines = body[..len].lines();
        let indent = &last[..last.len() - last.trim_ascii_start().len()];
        let unindent = head != anchor && lines.clone().all(|line| line.starts_with(indent));
        let skip = if unindent { indent.len() } else { 0 };
        self.take(self.rest.len() - body.len() + len + last.len());
        Ok(lines.flat_map(|line| [&line[skip..], "\n"]).collect())
    }

    /// Consumes `len` bytes, and returns them.
    fn take(&mut self, len: usize) -> &'a str {
        let taken;
        (taken, self.rest) = self.rest.split_at(len);
        // The library reserves the second character for its printer.
        if !self.is_json && taken.contains(['\0', '\u{E123}']) {
            self.object("the text has a zero byte, or another character that HCL forbids");
        }
        self.line += taken.matches('\n').count();
        taken
    }
}

/// Returns an integer as Go reads it: hexadecimal after `0x`, and octal after `0`.
pub(in crate::read) fn integer(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (digits, radix) = match digits.strip_prefix("0x").or(digits.strip_prefix("0X")) {
        Some(hex) => (hex, 16),
        None => (digits, if digits.starts_with('0') { 8 } else { 10 }),
    };
    let number =
        i64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with(['-', '+']))?;
    Some(if text.starts_with('-') { -number } else { number })
}

/// Returns the number that a word is, if it is one.
fn number(word: &str, is_json: bool) -> Option<Value> {
    let digits = word.strip_prefix('-').unwrap_or(word);
    let begins_with_digit = digits.starts_with(|c: char| c.is_ascii_digit());
    if digits.len() > 1 && digits.starts_with('0') && !digits.contains(['.', 'e', 'E'])
        || digits.starts_with("0x")
    {
        (!is_json && integer(word).is_some()).then(|| Value::Integer(word.into()))
    } else if begins_with_digit && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        Some(Value::Integer(word.into()))
    } else {
        let is_float = (begins_with_digit || word.starts_with('.')) && word.parse::<f64>().is_ok();
        is_float.then(|| Value::Float(word.into()))
    }
}
