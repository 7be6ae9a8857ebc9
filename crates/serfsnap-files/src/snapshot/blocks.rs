//! Passes the blocks of FILE to a function, for a large file on a second thread.

use std::io::{self, Read};
use std::mem;
use std::panic::resume_unwind;
use std::sync::mpsc;
use std::thread;

use snapshot_format::{Block, BlockCopies, Decoder};

use crate::failure::Failure;
use crate::limits::{MIB, allows_threads};
use crate::snapshot::input::Input;

/// The size from which a second thread saves more time than its start takes.
const LARGE_BYTES: u64 = MIB as u64;
/// The bytes that go to the other thread at once. Fewer would wake the threads too often.
const BATCH_BYTES: usize = 256 * 1024;
/// The number of batches by which reading may be ahead.
const BATCHES: usize = 4;

/// Calls `each` with every block, and returns the decoder, which knows the torn end.
///
/// It refuses too many nodes, in a regular file before the first call. An error of `each` is one of the output.
pub fn for_each_block(
    input: &mut Input,
    mut each: impl FnMut(Block<'_>) -> io::Result<()>,
) -> Result<Decoder, Failure> {
    let (mut count, path) = (input.count_nodes()?, input.path.clone());
    decode(input, |block| {
        if let Some(count) = &mut count {
            count.block(&block).map_err(|error| Failure::at(&path, error))?;
        }
        each(block).map_err(Failure::output)
    })
}

fn decode(
    input: &mut Input,
    mut each: impl FnMut(Block<'_>) -> Result<(), Failure>,
) -> Result<Decoder, Failure> {
    let mut decoder = Decoder::new();
    loop {
        let read = match input.read(decoder.space()) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            read => read.map_err(|error| input.failure(error))?,
        };
        decoder.filled(read);
        while let Some(block) = decoder.next_block() {
            each(block)?;
        }
        if read == 0 {
            return Ok(decoder);
        }
    }
}

/// Works like [`for_each_block`], but reads the next blocks of a large file while `each` runs.
///
/// It leaves the limit of nodes to `each`, whose error is one of the file.
pub(crate) fn read_ahead(
    input: &mut Input,
    each: &mut (dyn FnMut(Block<'_>) -> io::Result<()> + Send),
) -> Result<Decoder, Failure> {
    let is_worthwhile = input.size().is_some_and(|size| size >= LARGE_BYTES) && allows_threads();
    let path = input.path.clone();
    let mut each = |block: Block<'_>| each(block).map_err(|error| Failure::at(&path, error));
    if is_worthwhile && let Some(read) = on_two_threads(input, &mut each) {
        return read;
    }
    decode(input, each)
}

/// Returns `None`, and has read nothing, if no thread can be started.
fn on_two_threads(
    input: &mut Input,
    each: &mut (dyn FnMut(Block<'_>) -> Result<(), Failure> + Send),
) -> Option<Result<Decoder, Failure>> {
    thread::scope(|scope| {
        let (send_full, full) = mpsc::sync_channel::<BlockCopies>(BATCHES);
        let (send_empty, empty) = mpsc::channel();
        let process = move || {
            for mut batch in full {
                batch.blocks().try_for_each(&mut *each)?;
                batch.clear();
                // After the end of the file, the batch is not needed again.
                let _ = send_empty.send(batch);
            }
            Ok(())
        };
        let other = thread::Builder::new().spawn_scoped(scope, process).ok()?;
        // Sending fails only if the other thread has failed, whose error then replaces this one.
        let send = move |batch| send_full.send(batch).map_err(|_| Failure::new("stopped"));
        let mut batch = BlockCopies::default();
        let read = decode(input, |block| {
            batch.push(&block);
            if batch.bytes() >= BATCH_BYTES {
                send(mem::take(&mut batch))?;
                batch = empty.try_recv().unwrap_or_default();
            }
            Ok(())
        });
        let last = send(batch);
        drop(send);
        Some(other.join().unwrap_or_else(|panic| resume_unwind(panic)).and(last).and(read))
    })
}

#[cfg(test)]
mod tests {
    use snapshot_format::{MAX_LINE, Record, Sealer, UnixMillis};

    use super::*;
    use crate::snapshot::rules::Reader;

    #[test]
    fn two_threads_see_the_same_lines_as_one() {
        let mut log = Vec::new();
        for run in 0..30_000 {
            let lines = format!("alive: node-{run} 10.0.0.1:1\nclock: {run}\n");
            let mut sealer = Sealer::new();
            sealer.update(lines.as_bytes());
            log.extend(lines.replace("node-7", "damage").bytes());
            Record::Seal(sealer.seal(UnixMillis(run))).encode(&mut log);
        }
        log.extend([&*vec![b'x'; 3 * MAX_LINE], b"\nleave\ntorn"].concat());
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), log).unwrap();
        let open = || Input::open(file.path().as_os_str(), Reader::Ours).unwrap();
        let lines = |Block { trust, lines }: Block<'_>| -> Vec<_> {
            lines
                .map(|line| (trust, line.number, line.offset, line.len, line.bytes.to_vec()))
                .collect()
        };
        let (mut one, mut two) = (Vec::new(), Vec::new());
        let alone = for_each_block(&mut open(), |block| {
            one.extend(lines(block));
            Ok(())
        });
        let together = on_two_threads(&mut open(), &mut |block| {
            two.extend(lines(block));
            Ok(())
        });
        assert_eq!(one.len(), 90_002);
        assert!(one == two);
        assert_eq!(alone.ok().unwrap().torn(), together.unwrap().ok().unwrap().torn());
        let refused = on_two_threads(&mut open(), &mut |_| Err(Failure::new("too many")));
        assert_eq!(refused.unwrap().err().unwrap().to_string(), "too many");
    }
}
