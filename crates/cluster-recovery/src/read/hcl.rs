//! Parses HCL 1 and its dialect of JSON as the library of the agents does.
//!
//! Crates for HCL 2 refuse spellings that HCL 1 allows, such as quoted keys and commas. Crates for JSON refuse files
//! that the dialect reads in part: it ends an object at anything other than a comma, and ignores the rest of the file.

mod scanner;

pub(super) use self::scanner::integer;
use self::scanner::{Scanner, Token};

/// The maximum nesting of blocks and lists, which bounds the stack. Configurations have about five levels.
const MAX_DEPTH: usize = 32;
pub(super) const TOO_DEEP: &str = "blocks and lists are nested too deeply";
const NO_NAME: &str = "expected a name, `=` or `{`";
const NO_EQUALS: &str = "a setting lacks its `=`, or a comment its `#`";
const NO_VALUE: &str = "expected a value";
const CUT: &str = "the file ends before the setting or block does";

/// A line, from 1, and what is wrong there.
pub(super) type Fault = (usize, &'static str);
type Parsed<T> = Result<T, Fault>;

/// What a file contains.
pub(super) struct Document<'a> {
    /// The settings, up to the `error` if there is one.
    pub(super) nodes: Vec<Node>,
    pub(super) is_json: bool,
    /// The fault after which nothing could be read.
    pub(super) error: Option<Fault>,
    /// The first fault that the library refuses, although the settings could be read.
    pub(super) objection: Option<Fault>,
    /// The text that the library ignores, with the line of the fault that has ended an object too early.
    pub(super) ignored: Option<(usize, &'a str)>,
}

/// A setting, or an element of a list, which has no name.
pub(super) struct Node {
    pub(super) name: String,
    pub(super) line: usize,
    pub(super) value: Value,
}

/// The value of a [`Node`]. Booleans and numbers are kept as written.
pub(super) enum Value {
    Null,
    Bool(String),
    Integer(String),
    Float(String),
    Text(String),
    List(Vec<Node>),
    Block(Vec<Node>),
}

impl Value {
    /// Returns the text of a value that is neither a list, a block nor `null`.
    pub(super) fn scalar(&self) -> Option<&str> {
        match self {
            Self::Bool(text) | Self::Integer(text) | Self::Float(text) | Self::Text(text) => {
                Some(text)
            }
            Self::Null | Self::List(_) | Self::Block(_) => None,
        }
    }
}

/// Parses a file. With `is_strict`, it is known to be real JSON, in which lists can have lists.
pub(super) fn parse(text: &str, is_strict: bool) -> Document<'_> {
    let scanner = Scanner::new(text);
    let is_json = scanner.is_json;
    let mut parser = Parser { scanner, is_strict, early_end: None, closes_object: false };
    let mut nodes = Vec::new();
    let parsed = if is_json {
        parser.scanner.next().and_then(|_| parser.members(&mut nodes, 1))
    } else {
        parser.items(&mut nodes, 0)
    };
    let Parser { scanner, early_end, .. } = parser;
    let ignored = (!scanner.rest.trim().is_empty() && parsed.is_ok())
        .then(|| early_end.unwrap_or((scanner.token_line, scanner.rest)));
    Document { nodes, is_json, error: parsed.err(), objection: scanner.objection, ignored }
}

struct Parser<'a> {
    scanner: Scanner<'a>,
    is_strict: bool,
    /// The first line in which an object of JSON has ended without a `}`, and the text from there on.
    early_end: Option<(usize, &'a str)>,
    /// Whether the last fault is a `}` in place of a value of JSON. The library then only drops that setting.
    closes_object: bool,
}

impl Parser<'_> {
    /// Reads the settings of HCL up to the end of the block, or at depth 0 of the file.
    fn items(&mut self, nodes: &mut Vec<Node>, depth: usize) -> Parsed<()> {
        let mut token = self.scanner.next()?;
        loop {
            match token {
                Token::End if depth == 0 => return Ok(()),
                Token::End => return Err(self.scanner.fault(CUT)),
                Token::Sign('}') if depth > 0 => return Ok(()),
                Token::Word(name) | Token::Scalar(Value::Text(name)) => {
                    self.add(nodes, name, |parser, value| parser.after_name(value, depth))?;
                }
                _ => return Err(self.scanner.fault(NO_NAME)),
            }
            token = match self.scanner.next()? {
                Token::Sign(',') => self.scanner.next()?,
                token => token,
            };
        }
    }

    /// Reads `= VALUE`, `{ … }` or `"label" { … }`.
    fn after_name(&mut self, value: &mut Value, depth: usize) -> Parsed<()> {
        let line = self.scanner.token_line;
        match self.scanner.next()? {
            Token::Sign('=') => match self.scanner.next()? {
                // The library drops a last setting that has no value.
                Token::End if depth == 0 => Ok(()),
                token => self.value(token, value, depth),
            },
            token => self.labelled_block(token, value, line, depth),
        }
    }

    /// Reads the labels and the block of a name in `line`.
    fn labelled_block(
        &mut self,
        token: Token,
        value: &mut Value,
        line: usize,
        depth: usize,
    ) -> Parsed<()> {
        match token {
            _ if depth == MAX_DEPTH => Err(self.scanner.fault(TOO_DEEP)),
            Token::Sign('{') => self.value(token, value, depth),
            // The library would take this setting for a label, and the agent would then not know the block.
            Token::Word(_) if self.scanner.token_line > line => Err((line, NO_EQUALS)),
            Token::Word(label) | Token::Scalar(Value::Text(label)) => {
                let mut nodes = Vec::new();
                self.add(&mut nodes, label, |parser, value| {
                    let token = parser.scanner.next()?;
                    parser.labelled_block(token, value, line, depth + 1)
                })?;
                *value = Value::Block(nodes);
                Ok(())
            }
            Token::Sign('=' | '[') | Token::Scalar(_) => Err((line, NO_EQUALS)),
            Token::End => Err((line, CUT)),
            Token::Sign(_) => Err((line, NO_NAME)),
        }
    }

    /// Reads the members of an object of JSON, after its `{`.
    fn members(&mut self, nodes: &mut Vec<Node>, depth: usize) -> Parsed<()> {
        loop {
            let name = match self.scanner.next()? {
                Token::End | Token::Sign('}') => return Ok(()),
                Token::Scalar(Value::Text(name)) => name,
                _ => return Err(self.scanner.fault("expected a name in quotes")),
            };
            let added = self.add(nodes, name, |parser, value| parser.member(value, depth));
            if added.is_err() && std::mem::take(&mut self.closes_object) {
                nodes.pop();
                return Ok(());
            }
            added?;
            let before = (self.scanner.token_line, self.scanner.rest);
            match self.scanner.next()? {
                Token::Sign(',') => {}
                Token::End | Token::Sign('}') => return Ok(()),
                Token::Word(_) => return Err(self.scanner.fault("expected `,` or `}`")),
                _ => {
                    self.early_end.get_or_insert(before);
                    return Ok(());
                }
            }
        }
    }

    /// Reads `: VALUE`.
    fn member(&mut self, value: &mut Value, depth: usize) -> Parsed<()> {
        let line = self.scanner.token_line;
        let (token, cause) = match self.scanner.next()? {
            Token::Sign(':') => match self.scanner.next()? {
                token @ (Token::End | Token::Sign('}')) => (token, NO_VALUE),
                token => return self.value(token, value, depth),
            },
            token => (token, "expected `:` after the name"),
        };
        self.closes_object = matches!(token, Token::End | Token::Sign('}'));
        Err((line, cause))
    }

    fn value(&mut self, token: Token, value: &mut Value, depth: usize) -> Parsed<()> {
        let mut nodes = Vec::new();
        match token {
            _ if depth >= MAX_DEPTH => Err(self.scanner.fault(TOO_DEEP)),
            Token::Sign('{') => {
                let read = if self.scanner.is_json { Self::members } else { Self::items };
                let parsed = read(self, &mut nodes, depth + 1);
                *value = Value::Block(nodes);
                parsed
            }
            Token::Sign('[') => {
                let parsed = self.elements(&mut nodes, depth + 1);
                *value = Value::List(nodes);
                parsed
            }
            Token::Scalar(scalar) => {
                *value = scalar;
                Ok(())
            }
            Token::Word(word) if word == "null" => {
                self.scanner.object("HCL has no `null`");
                Ok(())
            }
            Token::Word(_) => Err(self.scanner.fault(scanner::NO_QUOTES)),
            Token::End | Token::Sign(_) => Err(self.scanner.fault(NO_VALUE)),
        }
    }

    /// Reads the elements of a list, after its `[`.
    fn elements(&mut self, nodes: &mut Vec<Node>, depth: usize) -> Parsed<()> {
        let (is_json, mut needs_comma) = (self.scanner.is_json, false);
        loop {
            match self.scanner.next()? {
                Token::Sign(']') => return Ok(()),
                Token::Sign(',') => needs_comma = false,
                Token::Sign('[') if is_json && !self.is_strict => {}
                Token::Sign('}') if is_json => {
                    self.closes_object = true;
                    return Err(self.scanner.fault(NO_VALUE));
                }
                token => {
                    if needs_comma {
                        self.scanner.object("the values of a list need commas between them");
                    } else if matches!(token, Token::Scalar(Value::Null)) {
                        self.scanner.object("a list cannot have `null`");
                    }
                    needs_comma = !is_json && !matches!(token, Token::Sign('['));
                    let read = |parser: &mut Self, value: &mut _| parser.value(token, value, depth);
                    self.add(nodes, String::new(), read)?;
                }
            }
        }
    }

    /// Adds a node in the line of the last token, with as much of its value as `read` finds.
    fn add(
        &mut self,
        nodes: &mut Vec<Node>,
        name: String,
        read: impl FnOnce(&mut Self, &mut Value) -> Parsed<()>,
    ) -> Parsed<()> {
        let mut node = Node { name, line: self.scanner.token_line, value: Value::Null };
        let parsed = read(self, &mut node.value);
        // Only JSON has `null`.
        if self.scanner.is_json || !matches!(node.value, Value::Null) {
            nodes.push(node);
        }
        parsed
    }
}
