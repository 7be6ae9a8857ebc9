//! Finds agents whose machines were cloned from one disk image.
//!
//! The image contains the snapshot of an earlier agent. A cloned agent continues that file and first records itself
//! under its own name after the copied lines, so files of clones are equal up to that line.

use std::collections::HashMap;

use serfsnap_files::snapshot::clock::Clock;
use snapshot_format::{Lines, Record};

use crate::diagnosis::owner::Owner;

/// The lines before an agent's first record of itself, if they are specific enough to identify a disk image.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Image(Box<[u8]>);

/// Number of bytes compared at the beginning of each file.
pub(crate) const HEAD: usize = 4096;
/// Minimum number of equal lines; a single one can be equal by chance.
const MIN_LINES: usize = 2;

impl Image {
    /// Returns the lines before the first record of the owner, from the beginning of a file.
    ///
    /// If that record is the first line or missing, all lines are returned, which only a copy of the same file equals.
    pub fn new(head: &[u8], owner: &Owner) -> Option<Self> {
        let (mut lines, mut end) = (0, 0);
        let (mut clocks, mut is_listed) = (Vec::new(), false);
        for line in Lines::new(head) {
            match line.record() {
                Ok(Record::Alive { name, .. }) if name.as_bytes() == owner.name => {
                    if !clocks.is_empty() && !is_listed {
                        return Self::of(&head[..end], lines);
                    }
                    is_listed = true;
                }
                Ok(record) => clocks.extend(Clock::of_record(&record).map(|(clock, _)| clock)),
                Err(_) => {}
            }
            // The agent has compacted its file: it lists all nodes in random order, and then all clocks.
            if is_listed && clocks == Clock::ALL {
                return None;
            }
            lines += 1;
            end = usize::try_from(line.offset + line.len).map_or(head.len(), |end| end + 1);
        }
        // Two long compacted files can begin with the same nodes by chance.
        Self::of(head, lines).filter(|_| !clocks.is_empty() || head.len() < HEAD)
    }

    /// Returns the first recorded node: the machine from which the image was made, unless its log was compacted.
    pub(crate) fn first_node(&self) -> Option<&[u8]> {
        Lines::new(&self.0).find_map(|line| match line.record() {
            Ok(Record::Alive { name, .. }) => Some(name.as_bytes()),
            _ => None,
        })
    }

    fn of(bytes: &[u8], lines: usize) -> Option<Self> {
        (lines >= MIN_LINES).then(|| Self(bytes.into()))
    }
}

/// Groups agents with the same image, given the image of each agent.
pub(crate) fn clones<'a>(images: impl Iterator<Item = Option<&'a Image>>) -> Vec<Vec<usize>> {
    let mut by_image: HashMap<&Image, Vec<usize>> = HashMap::new();
    for (at, image) in images.enumerate() {
        if let Some(image) = image {
            by_image.entry(image).or_default().push(at);
        }
    }
    let mut clones: Vec<_> = by_image.into_values().filter(|same| same.len() > 1).collect();
    clones.sort_unstable();
    clones
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::owner::By;

    fn image(name: &str, lines: &str) -> Option<Image> {
        let line = |line: &str| match line.strip_prefix('+') {
            Some(name) => format!("alive: {name} 10.0.0.1:1"),
            None => line.to_owned(),
        };
        let text = lines.split(", ").map(line).collect::<Vec<_>>().join("\n") + "\n";
        let owner =
            Owner { name: name.into(), by: By::Path, addr: None, former: None, newcomer: None };
        Image::new(text.as_bytes(), &owner)
    }

    #[track_caller]
    fn check(one: &str, other: &str, are_clones: bool) {
        let (one, other) = (image("a", one), image("b", other));
        assert_eq!(one.is_some() && one == other, are_clones, "{one:?} {other:?}");
    }

    #[test]
    fn files_of_clones_are_equal_up_to_the_own_record() {
        check("+img, +s1, clock: 1, +a, +s1", "+img, +s1, clock: 1, +b, +s1", true);
        check("+img, clock: 1, +a", "+img, clock: 2, +b", false);
        check("+img, +a, +s1", "+img, +b, +s1", false);
        check("+a, +b, event-clock: 1", "+a, +b, event-clock: 1", true);
    }

    #[test]
    fn agents_of_one_cluster_are_no_clones() {
        check("+a, +b, clock: 1", "+b, +a, clock: 1", false);
        let compacted = "+c, +a, +b, clock: 3, event-clock: 1, query-clock: 0";
        check(compacted, compacted, false);
        check(&format!("{compacted}, +a"), &format!("{compacted}, +b"), false);
    }
}
