//! Archives for Windows.

use std::io::{Cursor, Write};
use std::time::{Duration, UNIX_EPOCH};

use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, ZipWriter};

use super::Entry;
use crate::Outcome;

/// Returns a zip archive of the files, sorted by path.
pub(in crate::dist) fn zip(mut entries: Vec<Entry<'_>>, time: u64) -> Outcome<Vec<u8>> {
    entries.sort_by(|one, other| one.path.cmp(&other.path));
    let options = SimpleFileOptions::default()
        .compression_method(CompressionMethod::Deflated)
        .compression_level(Some(9))
        .last_modified_time(date_and_time(time)?);
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for Entry { path, bytes, mode } in &entries {
        archive.start_file(path, options.unix_permissions(*mode))?;
        archive.write_all(bytes)?;
    }
    Ok(archive.finish()?.into_inner())
}

/// Converts a time to UTC. Zip archives start in 1980, so earlier times become that.
fn date_and_time(time: u64) -> Outcome<DateTime> {
    let text =
        humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(time)).to_string();
    let year = text[..4].parse()?;
    let [month, day, hour, minute, second] =
        [5, 8, 11, 14, 17].map(|at| text[at..at + 2].parse().unwrap_or(0));
    Ok(DateTime::from_date_and_time(year, month, day, hour, minute, second).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn a_zip_archive_keeps_contents_and_time_but_not_the_order_of_files() {
        let entries =
            || vec![Entry::file("a/b", vec![1]), Entry::program("a/a.exe", b"xx".to_vec())];
        let reversed = entries().into_iter().rev().collect();
        // 2004-02-29 12:34:56 UTC
        let archive = zip(entries(), 1_078_058_096).unwrap();
        assert_eq!(archive, zip(reversed, 1_078_058_096).unwrap());
        let mut read = zip::ZipArchive::new(Cursor::new(archive)).unwrap();
        assert_eq!(read.index_for_name("a/a.exe"), Some(0));
        let mut program = read.by_name("a/a.exe").unwrap();
        let changed = program.last_modified().unwrap();
        assert_eq!(changed.to_string(), "2004-02-29 12:34:56");
        let mut bytes = Vec::new();
        program.read_to_end(&mut bytes).unwrap();
        assert_eq!(bytes, b"xx");
    }

    #[test]
    fn a_time_before_the_first_year_becomes_its_start() {
        assert_eq!(date_and_time(0).unwrap().to_string(), "1980-01-01 00:00:00");
    }
}
