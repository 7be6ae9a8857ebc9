//! Readers for the files in and beside a data directory.
