//! Reads member lists, which Consul, Nomad, Serf and the reference agent print or return over HTTP.

mod json;
mod list;
mod read_ahead;
mod sequence;
pub mod table;

use std::ffi::OsStr;
use std::io::{self, Read};

pub use self::list::MemberList;
use self::list::USE;
use self::read_ahead::ReadAhead;
pub use self::sequence::{MemberLists, Next};
use crate::failure::Failure;
use crate::limits::{self, Bounded};
use crate::lists::file;
use crate::lists::source::Whole;
use crate::output::escape::shown_path;

/// The name of a list without a file, in messages.
pub const STDIN: &str = "the member list of standard input";

impl MemberList {
    /// Reads a file, or standard input if it is called `-`, to its end.
    pub fn read_file(path: &OsStr) -> Result<Self, Failure> {
        Self::read(file::open(path)?, &Self::place(path))
    }

    /// Returns the name of the list for messages.
    pub fn place(path: &OsStr) -> String {
        if path == "-" { STDIN.to_owned() } else { shown_path(path) }
    }

    /// Reads a text to its end and returns its last list, which is the newest. `place` begins an error.
    pub fn read(text: impl Read, place: &str) -> Result<Self, Failure> {
        let refused = |why: String| Failure::new(why).context(place);
        let unreadable =
            |error: io::Error| Failure::new(error).context(format!("{place}: cannot be read"));
        let text = ReadAhead::new(Bounded::new(text, limits::LIST));
        let mut lists = MemberLists::new(Whole(text)).without_skipping();
        let (mut newest, mut count) = (None, 0);
        while let Some(next) = lists.next().map_err(unreadable)? {
            match next {
                // Lists in JSON need no line ends between them.
                Next::List(..) if count == limits::LIST.lines => {
                    return Err(refused(format!("it has more than {count} lists; {USE}")));
                }
                Next::List(_, list) => (newest, count) = (Some(list), count + 1),
                Next::Bad(problem) => return Err(refused(problem.to_string())),
                Next::Nothing => {}
            }
        }
        newest.ok_or_else(|| refused(format!("it is empty; {USE}")))
    }
}
