//! Serde for the types that have bytes or must be validated. The other types derive it.
//!
//! A format for people, such as JSON, gets a string if the bytes are UTF-8, and otherwise a sequence of numbers. A
//! binary format always gets bytes.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Addr, Coordinate, DIMENSIONS, Name, Record, Text, Verbatim};

/// Bytes that are usually text. They are borrowed from the input if it has them unchanged.
#[derive(Clone, Debug)]
pub struct Bytes<'a>(pub Cow<'a, [u8]>);

impl Serialize for Bytes<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if !to.is_human_readable() {
            return to.serialize_bytes(&self.0);
        }
        match str::from_utf8(&self.0) {
            Ok(text) => to.serialize_str(text),
            Err(_) => to.collect_seq(self.0.iter()),
        }
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Bytes<'a> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        // A binary format may not say what comes next.
        if from.is_human_readable() {
            from.deserialize_any(BytesVisitor)
        } else {
            from.deserialize_bytes(BytesVisitor)
        }
    }
}

struct BytesVisitor;

impl<'de> Visitor<'de> for BytesVisitor {
    type Value = Bytes<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or bytes")
    }

    fn visit_borrowed_bytes<E: Error>(self, bytes: &'de [u8]) -> Result<Self::Value, E> {
        Ok(Bytes(bytes.into()))
    }

    fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<Self::Value, E> {
        self.visit_borrowed_bytes(text.as_bytes())
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Self::Value, E> {
        Ok(Bytes(bytes.to_vec().into()))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        self.visit_bytes(text.as_bytes())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut numbers: A) -> Result<Self::Value, A::Error> {
        // The announced length is not trusted with an allocation.
        let mut bytes = Vec::new();
        while let Some(byte) = numbers.next_element()? {
            bytes.push(byte);
        }
        Ok(Bytes(bytes.into()))
    }
}

/// Serializes a field of bytes.
///
/// # Errors
/// The error of the serializer.
pub fn serialize<S: Serializer>(bytes: &impl AsRef<[u8]>, to: S) -> Result<S::Ok, S::Error> {
    Bytes(bytes.as_ref().into()).serialize(to)
}

/// Deserializes a field that owns the bytes of a line, or of a part of one.
///
/// # Errors
/// The error of the deserializer, also if the bytes contain a newline.
pub fn deserialize<'de, D: Deserializer<'de>, T: From<Vec<u8>>>(from: D) -> Result<T, D::Error> {
    let Bytes(bytes) = Bytes::deserialize(from)?;
    Text::new(&bytes).map_err(Error::custom)?;
    Ok(bytes.into_owned().into())
}

fn borrowed<'de, D: Deserializer<'de>>(from: D) -> Result<&'de [u8], D::Error> {
    match Bytes::deserialize(from)?.0 {
        Cow::Borrowed(bytes) => Ok(bytes),
        Cow::Owned(_) => Err(Error::custom(
            "these bytes cannot be borrowed from the input: use a type that owns them, or a binary format",
        )),
    }
}

macro_rules! text {
    ($type:ident) => {
        impl Serialize for $type<'_> {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                serialize(self, to)
            }
        }

        /// Borrows from the input, as `&str` does. So it fails for a JSON string with escapes, or an array.
        impl<'de: 'a, 'a> Deserialize<'de> for $type<'a> {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                Self::new(borrowed(from)?).map_err(Error::custom)
            }
        }
    };
}

text!(Name);
text!(Addr);
text!(Text);

/// What is valid depends on the kind of line, so only a whole [`Record`] can be deserialized.
impl Serialize for Verbatim<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        serialize(self, to)
    }
}

pub(crate) fn comment<'de, D: Deserializer<'de>>(from: D) -> Result<Verbatim<'de>, D::Error> {
    verbatim(borrowed(from)?, Record::Comment)
}

pub(crate) fn extension<'de, D: Deserializer<'de>>(from: D) -> Result<Verbatim<'de>, D::Error> {
    verbatim(borrowed(from)?, Record::Extension)
}

/// Accepts a text if its line is parsed as the same record again.
fn verbatim<'a, E: Error>(
    bytes: &'a [u8],
    kind: fn(Verbatim<'a>) -> Record<'a>,
) -> Result<Verbatim<'a>, E> {
    let text = Verbatim::trusted(Text::new(bytes).map_err(E::custom)?.as_bytes());
    let mut line = Vec::new();
    kind(text).encode(&mut line);
    line.pop();
    if Record::parse(&line) == Ok(kind(text)) {
        Ok(text)
    } else {
        Err(E::custom("this text would be read as another kind of line"))
    }
}

/// A coordinate with the field names of Serf.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Coordinate", rename_all = "PascalCase")]
struct CoordinateFields {
    vec: [f64; DIMENSIONS],
    error: f64,
    adjustment: f64,
    height: f64,
}

impl Serialize for Coordinate {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (error, adjustment, height) = (self.error(), self.adjustment(), self.height());
        CoordinateFields { vec: *self.vec(), error, adjustment, height }.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Coordinate {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let CoordinateFields { vec, error, adjustment, height } = Deserialize::deserialize(from)?;
        Self::new(vec, error, adjustment, height).map_err(Error::custom)
    }
}
