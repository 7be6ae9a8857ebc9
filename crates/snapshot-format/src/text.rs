//! Names, addresses and free text: bytes that are valid at their place in a line.

use core::fmt;
use core::net::{AddrParseError, SocketAddr};

use crate::common_lines::{are_same, holds};
use crate::formatting::Escaped;

/// The text contains a separator of the format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[error("byte {at} is {}, which is not allowed here", if *.byte == b'\n' { "a newline" } else { "a space" })]
pub struct InvalidText {
    /// The position of the first such byte, starting at 0.
    pub at: usize,
    /// The byte: a newline, or a space in an address.
    pub byte: u8,
}

/// The name of a node: any bytes except newlines. It may be empty and need not be UTF-8.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name<'a>(&'a [u8]);

/// The address of a node as in the file: any bytes except newlines and spaces. It may be empty.
///
/// [`Addr::is_dialable`] checks whether a node can be contacted at it.
///
/// Take this type to read or build records. To record a member with snapshot-io, pass text or a `SocketAddr`, which
/// becomes that crate's `Address`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Addr<'a>(&'a [u8]);

/// Free text in a line: any bytes except newlines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Text<'a>(&'a [u8]);

/// The text of a comment or of an unknown extension, as in the file.
///
/// Only the parser creates it, so that the encoded line is parsed as the same kind again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Verbatim<'a>(&'a [u8]);

fn refuse(bytes: &[u8], at: Option<usize>) -> Result<&[u8], InvalidText> {
    at.map_or(Ok(bytes), |at| Err(InvalidText { at, byte: bytes[at] }))
}

impl<'a> Name<'a> {
    /// Creates a name from bytes without a newline.
    ///
    /// # Errors
    /// [`InvalidText`] with the position of the first newline.
    pub fn new(bytes: &'a [u8]) -> Result<Self, InvalidText> {
        refuse(bytes, memchr::memchr(b'\n', bytes)).map(Self)
    }

    /// Creates a name from the bytes of an existing name. Use [`new`](Self::new) for any other bytes.
    ///
    /// A newline and all bytes after it are left out, so that the result is always valid.
    #[must_use]
    pub fn known(bytes: &'a [u8]) -> Self {
        Self::new(bytes).unwrap_or_else(|error| Self(&bytes[..error.at]))
    }

    /// Creates a name from the engine's table, without checking it again.
    #[doc(hidden)]
    #[must_use]
    pub fn unchecked(bytes: &'a [u8]) -> Self {
        debug_assert!(Self::new(bytes).is_ok(), "these are not the bytes of a name");
        Self(bytes)
    }

    /// Creates a name if it [is plain](Self::is_plain). `None` does not mean that the bytes are not a name.
    #[must_use]
    pub fn plain(bytes: &'a [u8]) -> Option<Self> {
        let is_odd = holds(bytes, [b'\n', b':', 0])
            .unwrap_or_else(|| memchr::memchr3(b'\n', b':', 0, bytes).is_some());
        (!is_odd).then_some(Self(bytes))
    }

    /// Returns whether the name has these bytes. Faster than comparing slices if they are usually equal.
    #[must_use]
    #[inline]
    pub fn is(&self, bytes: &[u8]) -> bool {
        are_same(self.0, bytes).unwrap_or_else(|| self.0 == bytes)
    }

    /// Returns whether the name has neither a colon nor a zero byte, as is nearly always the case. Such a name contains
    /// neither a keyword nor the zeros of a lost block.
    #[must_use]
    #[inline]
    pub fn is_plain(&self) -> bool {
        let is_odd = holds(self.0, [b':', 0]);
        !is_odd.unwrap_or_else(|| memchr::memchr2(b':', 0, self.0).is_some())
    }
}

impl<'a> Addr<'a> {
    /// Creates an address from bytes without a newline or space.
    ///
    /// # Errors
    /// [`InvalidText`] with the position of the first newline or space.
    pub fn new(bytes: &'a [u8]) -> Result<Self, InvalidText> {
        refuse(bytes, memchr::memchr2(b'\n', b' ', bytes)).map(Self)
    }

    /// Creates an address from the bytes of an existing address. Use [`new`](Self::new) for any other bytes.
    ///
    /// A newline or a space and all bytes after it are left out, so that the result is always valid.
    #[must_use]
    pub fn known(bytes: &'a [u8]) -> Self {
        Self::new(bytes).unwrap_or_else(|error| Self(&bytes[..error.at]))
    }

    /// Creates an address from the engine's table, without checking it again.
    #[doc(hidden)]
    #[must_use]
    pub fn unchecked(bytes: &'a [u8]) -> Self {
        debug_assert!(Self::new(bytes).is_ok(), "these are not the bytes of an address");
        Self(bytes)
    }

    /// Creates an address if it [is dialable](Self::is_dialable).
    #[must_use]
    pub fn dialable(bytes: &'a [u8]) -> Option<Self> {
        // Such an address has neither a newline nor a space.
        crate::addr::is_dialable(bytes).then_some(Self(bytes))
    }

    /// Returns whether this is `host:port` with a port of 1 to 65535. The host is an IPv4 address, an `[IPv6]` address
    /// with an optional zone, or a host name of at most 253 letters, digits, `-`, `.` and `_`.
    #[must_use]
    #[inline]
    pub fn is_dialable(&self) -> bool {
        crate::addr::is_dialable(self.0)
    }
}

impl<'a> Text<'a> {
    /// Creates a text from bytes without a newline.
    ///
    /// # Errors
    /// [`InvalidText`] with the position of the first newline.
    pub fn new(bytes: &'a [u8]) -> Result<Self, InvalidText> {
        refuse(bytes, memchr::memchr(b'\n', bytes)).map(Self)
    }
}

macro_rules! bytes {
    ($type:ident) => {
        impl<'a> $type<'a> {
            /// Wraps a part of a line that the parser has split.
            pub(crate) const fn trusted(bytes: &'a [u8]) -> Self {
                Self(bytes)
            }

            /// Returns the bytes as in the file.
            #[must_use]
            pub const fn as_bytes(&self) -> &'a [u8] {
                self.0
            }

            /// Returns the text without escapes, if it is UTF-8.
            #[must_use]
            pub fn to_str(self) -> Option<&'a str> {
                str::from_utf8(self.0).ok()
            }
        }

        impl AsRef<[u8]> for $type<'_> {
            fn as_ref(&self) -> &[u8] {
                self.0
            }
        }

        /// Escapes control characters, so that a hostile name cannot control a terminal.
        impl fmt::Display for $type<'_> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&Escaped(self.0), f)
            }
        }

        impl fmt::Debug for $type<'_> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}(\"{}\")", stringify!($type), self.0.escape_ascii())
            }
        }
    };
}

bytes!(Name);
bytes!(Addr);
bytes!(Text);
bytes!(Verbatim);

macro_rules! try_from {
    ($type:ident) => {
        impl<'a> TryFrom<&'a [u8]> for $type<'a> {
            type Error = InvalidText;

            fn try_from(bytes: &'a [u8]) -> Result<Self, InvalidText> {
                Self::new(bytes)
            }
        }

        impl<'a> TryFrom<&'a str> for $type<'a> {
            type Error = InvalidText;

            fn try_from(text: &'a str) -> Result<Self, InvalidText> {
                Self::new(text.as_bytes())
            }
        }
    };
}

try_from!(Name);
try_from!(Addr);
try_from!(Text);

/// Fails for a host name, and for a zone that is not a number: only the operating system can resolve these. Pass
/// [`Addr::to_str`] to `ToSocketAddrs` for them.
///
/// ```
/// use std::net::SocketAddr;
/// use snapshot_format::Addr;
///
/// assert_eq!(SocketAddr::try_from(Addr::try_from("10.0.0.1:7946")?)?.port(), 7946);
/// assert!(SocketAddr::try_from(Addr::try_from("web-1:7946")?).is_err());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
impl TryFrom<Addr<'_>> for SocketAddr {
    type Error = AddrParseError;

    fn try_from(addr: Addr<'_>) -> Result<Self, AddrParseError> {
        // Bytes that are not UTF-8 get the error of an empty address.
        addr.to_str().unwrap_or_default().parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn newlines_are_refused_with_their_position() {
        for bytes in [&b"\n"[..], b"ab\n", b"a\nb\n"] {
            let at = bytes.iter().position(|&byte| byte == b'\n').unwrap();
            let error = InvalidText { at, byte: b'\n' };
            assert_eq!(Name::new(bytes).unwrap_err(), error);
            assert_eq!(Addr::new(bytes).unwrap_err(), error);
            assert_eq!(Text::new(bytes).unwrap_err(), error);
        }
        let error = Addr::new(b"a b").unwrap_err();
        assert_eq!(error.to_string(), "byte 1 is a space, which is not allowed here");
        assert!(Name::new(b"").is_ok() && Name::new(b"a b\r\0\xff").is_ok());
    }

    #[test]
    fn shown_names_cannot_drive_a_terminal() {
        let check = |bytes: &[u8], shown: &str| {
            assert_eq!(Name::new(bytes).unwrap().to_string(), shown);
        };
        check(b"web 1", "web 1");
        check("knoten-\u{e4}\u{4e2d}".as_bytes(), "knoten-\u{e4}\u{4e2d}");
        check(b"\x1b[31mred", "\\u{1b}[31mred");
        check(b"a\xe9b\r", "a\\xe9b\\r");
        check("x\u{9b}31m".as_bytes(), "x\\u{9b}31m");
        check("a\u{202e}b".as_bytes(), "a\\u{202e}b");
    }
}
