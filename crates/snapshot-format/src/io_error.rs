//! Errors as [`io::Error`], so that `?` works in functions that read or write. `downcast` returns the original.

use std::io::{self, ErrorKind};

use crate::{InvalidCoordinate, InvalidText, ParseError, Problem, SealFault};

macro_rules! io_error {
    ($type:ident, $kind:ident) => {
        #[doc = concat!("Gives the kind [`ErrorKind::", stringify!($kind), "`], and keeps the error inside.")]
        impl From<$type> for io::Error {
            fn from(error: $type) -> Self {
                Self::new(ErrorKind::$kind, error)
            }
        }
    };
}

io_error!(ParseError, InvalidData);
io_error!(Problem, InvalidData);
io_error!(SealFault, InvalidData);
io_error!(InvalidCoordinate, InvalidData);
io_error!(InvalidText, InvalidInput);
