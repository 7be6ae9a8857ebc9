//! Damages files as disks, crashes, editors and other programs do.

use snapshot_format::Lines;

use crate::generate::any_line;
use crate::random::Random;

/// Damages a file in one to four ways.
pub(crate) fn damage(random: &mut Random, mut file: Vec<u8>) -> Vec<u8> {
    for _ in 0..=random.below(4) {
        damage_once(random, &mut file);
    }
    file
}

fn damage_once(random: &mut Random, file: &mut Vec<u8>) {
    if file.is_empty() {
        any_line(random, file);
        return;
    }
    let at = random.below(file.len());
    match random.below(14) {
        0..3 => file[at] ^= 1 << random.below(8),
        // A short write, alone or with a line appended to it.
        3 => file.truncate(at),
        4 => {
            file.truncate(at);
            any_line(random, file);
            file.push(b'\n');
        }
        // Joins two lines.
        5 => {
            let ends = line_feeds(file);
            if !ends.is_empty() {
                file.remove(ends[random.below(ends.len())]);
            }
        }
        // A lost block reads as zeros.
        6 => {
            let end = (at + 1 + random.below(40)).min(file.len());
            file[at..end].fill(0);
        }
        7 => file.splice(at..at, vec![0; 1 + random.below(20)]).for_each(drop),
        8 => {
            let end = (at + 1 + random.below(30)).min(file.len());
            file.drain(at..end);
        }
        9 => {
            let end = (at + 1 + random.below(60)).min(file.len());
            let piece = file[at..end].to_vec();
            let to = random.below(file.len());
            file.splice(to..to, piece);
        }
        10 => file[at] = random.byte(),
        11 => carriage_returns(random, file),
        12 => file.splice(0..0, *b"\xef\xbb\xbf").for_each(drop),
        _ => {
            let mut piece = Vec::new();
            any_line(random, &mut piece);
            if random.one_in(2) {
                piece.push(b'\n');
            }
            // Inserts at the start of a line, as an editor does, or in the middle of one.
            let starts: Vec<usize> =
                Lines::new(file).map(|line| usize::try_from(line.offset).unwrap_or(0)).collect();
            let start = starts.get(random.below(starts.len().max(1))).copied().unwrap_or(at);
            let to = if random.one_in(3) { at } else { start };
            file.splice(to..to, piece);
        }
    }
}

/// Adds a carriage return at the end of all or some lines, as some editors do.
fn carriage_returns(random: &mut Random, file: &mut Vec<u8>) {
    let all = random.one_in(2);
    let old = std::mem::take(file);
    for byte in old {
        if byte == b'\n' && (all || random.one_in(3)) {
            file.push(b'\r');
        }
        file.push(byte);
    }
}

/// Returns the offsets of all line feeds.
fn line_feeds(file: &[u8]) -> Vec<usize> {
    file.iter().enumerate().filter(|(_, byte)| **byte == b'\n').map(|(at, _)| at).collect()
}
