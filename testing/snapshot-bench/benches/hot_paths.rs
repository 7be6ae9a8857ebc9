//! Measures each hot path: `cargo bench -p snapshot-bench --features criterion`.
//!
//! Run it before and after a change to see the difference.
#![forbid(unsafe_code)]

use criterion::Criterion;
use snapshot_bench::HOT_PATHS;

fn main() {
    let mut criterion = Criterion::default().configure_from_args();
    for path in HOT_PATHS {
        let mut work = (path.prepare)();
        criterion.bench_function(path.name, |bencher| bencher.iter(&mut work));
    }
    criterion.final_summary();
}
