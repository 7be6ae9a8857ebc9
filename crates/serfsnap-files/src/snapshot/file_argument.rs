//! The arguments `FILE` and `NODE=FILE`.

use std::ffi::OsStr;
use std::path::{Path, is_separator};

use crate::system::arguments::split_at_equals;

/// A path, and its owner if the command line names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileArgument<'a> {
    pub node: Option<&'a [u8]>,
    pub path: &'a Path,
}

impl<'a> FileArgument<'a> {
    /// Splits `NODE=PATH`, unless a file has exactly this name.
    pub fn new(argument: &'a OsStr) -> Self {
        let whole = Path::new(argument);
        let is_name = |node: &[u8]| {
            !node.is_empty() && !node.iter().any(|&byte| is_separator(char::from(byte)))
        };
        // A path through a file leads into an archive.
        let exists = || whole.exists() || whole.ancestors().any(Path::is_file);
        match split_at_equals(argument) {
            Some((node, path)) if is_name(node) && !exists() => Self { node: Some(node), path },
            _ => Self { node: None, path: whole },
        }
    }

    /// Returns the path as an argument for functions that open files.
    pub fn path(&self) -> &'a OsStr {
        self.path.as_os_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_can_begin_with_the_name_of_its_owner() {
        let check = |argument: &str, node: Option<&str>, path: &str| {
            let expect = FileArgument { node: node.map(str::as_bytes), path: Path::new(path) };
            assert_eq!(FileArgument::new(OsStr::new(argument)), expect, "{argument}");
        };
        check("a.snap", None, "a.snap");
        check("-", None, "-");
        check("web-1=a.snap", Some("web-1"), "a.snap");
        check("web-1=-", Some("web-1"), "-");
        check("web-1=x=1/a.snap", Some("web-1"), "x=1/a.snap");
        check("dir/x=1/a.snap", None, "dir/x=1/a.snap");
        check("=a.snap", None, "=a.snap");
    }
}
