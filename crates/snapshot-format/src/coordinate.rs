//! Network coordinates in Serf's form.

use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use crate::formatting::Escaped;

/// Number of dimensions of Serf's coordinate space.
pub const DIMENSIONS: usize = 8;

/// Maximum length of a coordinate's JSON in bytes: about ten times what Serf writes, and short enough that deeply
/// nested input needs little memory.
const MAX_JSON: usize = 4096;

/// A position in the network's coordinate space, from which round-trip times are estimated (the Vivaldi algorithm).
///
/// All numbers are finite. The vector, the adjustment and the height are in seconds; the error has no unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Coordinate {
    vec: [f64; DIMENSIONS],
    error: f64,
    adjustment: f64,
    height: f64,
}

/// Why a coordinate is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidCoordinate {
    /// Not a JSON object with the members `Vec`, `Error`, `Adjustment` and `Height`, or longer than 4 KiB.
    #[error("not a JSON object with Vec, Error, Adjustment and Height")]
    Json,
    /// The vector has a different number of dimensions.
    #[error("{found} dimensions where Serf has {DIMENSIONS}")]
    Dimensions {
        /// Number of dimensions in the vector.
        found: usize,
    },
    /// A number is infinite or not a number.
    #[error("a number is not finite")]
    NotFinite,
}

impl Coordinate {
    /// Creates a coordinate from finite numbers.
    ///
    /// # Errors
    /// [`InvalidCoordinate::NotFinite`] if a number is infinite or not a number.
    pub fn new(
        vec: [f64; DIMENSIONS],
        error: f64,
        adjustment: f64,
        height: f64,
    ) -> Result<Self, InvalidCoordinate> {
        let finite =
            vec.iter().chain([&error, &adjustment, &height]).all(|number| number.is_finite());
        if !finite {
            return Err(InvalidCoordinate::NotFinite);
        }
        Ok(Self { vec, error, adjustment, height })
    }

    /// Parses `{"Vec":[…],"Error":…,"Adjustment":…,"Height":…}` with its members in any order.
    ///
    /// # Errors
    /// [`InvalidCoordinate`] says what is wrong.
    pub fn from_json(json: &[u8]) -> Result<Self, InvalidCoordinate> {
        if json.len() > MAX_JSON {
            return Err(InvalidCoordinate::Json);
        }
        let object: serde_json::Value =
            serde_json::from_slice(json).map_err(|_| InvalidCoordinate::Json)?;
        let number = |value: &serde_json::Value| value.as_f64().ok_or(InvalidCoordinate::Json);
        let member = |name| number(&object[name]);
        let numbers = object["Vec"].as_array().ok_or(InvalidCoordinate::Json)?;
        let numbers = numbers.iter().map(number).collect::<Result<Vec<f64>, _>>()?;
        let vec = <[f64; DIMENSIONS]>::try_from(&numbers[..])
            .map_err(|_| InvalidCoordinate::Dimensions { found: numbers.len() })?;
        Self::new(vec, member("Error")?, member("Adjustment")?, member("Height")?)
    }

    /// Appends the JSON object with its members in the order in which Serf writes them.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        for (index, number) in self.vec.iter().enumerate() {
            out.extend_from_slice(if index == 0 { b"{\"Vec\":[" } else { b"," });
            json_number(*number, out);
        }
        for (key, number) in [
            ("],\"Error\":", self.error),
            (",\"Adjustment\":", self.adjustment),
            (",\"Height\":", self.height),
        ] {
            out.extend_from_slice(key.as_bytes());
            json_number(number, out);
        }
        out.push(b'}');
    }

    /// Returns the JSON object in the form that it has in a file.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let mut json = Vec::new();
        self.encode(&mut json);
        json
    }

    /// Returns the position in seconds.
    #[must_use]
    pub const fn vec(&self) -> &[f64; DIMENSIONS] {
        &self.vec
    }

    /// Returns the uncertainty of the position: 0 is certain, Serf starts at 1.5.
    #[must_use]
    pub const fn error(&self) -> f64 {
        self.error
    }

    /// Returns the offset that was learned from past samples, in seconds.
    #[must_use]
    pub const fn adjustment(&self) -> f64 {
        self.adjustment
    }

    /// Returns the delay of the access link, in seconds.
    #[must_use]
    pub const fn height(&self) -> f64 {
        self.height
    }
}

/// All numbers are finite, so each equals itself.
impl Eq for Coordinate {}

/// Shows the JSON object that a file has.
impl fmt::Display for Coordinate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&Escaped(&self.to_json()), f)
    }
}

/// Parses the JSON object, as [`Coordinate::from_json`] does.
impl FromStr for Coordinate {
    type Err = InvalidCoordinate;

    fn from_str(json: &str) -> Result<Self, InvalidCoordinate> {
        Self::from_json(json.as_bytes())
    }
}

fn json_number(number: f64, out: &mut Vec<u8>) {
    // A finite f64 always has a JSON form.
    if let Ok(text) = serde_json::to_vec(&number) {
        out.extend_from_slice(&text);
    }
}
