//! Tests of the corpus. They are unit tests, because for any test in `tests/`, Cargo links all fuzz targets, too.

mod corpus;
mod seeds;
