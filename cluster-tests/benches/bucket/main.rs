//! Measures reading from a distant bucket with cold caches.
//!
//! `cargo bench --bench bucket [-- ROW…]`; `docs/develop/benchmarks.md` has the method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use sterna_cluster_tests::distant_bucket::{Measurement, ROWS, Site, Sizes};
use sterna_cluster_tests::s3::Distance;

const SIZES: Sizes = Sizes {
    inbox: 2_000,
    single: 300,
    archive: 1_000,
    folders: 20,
    filed: 50,
    attachment_octets: 15_000_000,
};

fn main() {
    let names: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect();
    let mut site = Site::filled(&SIZES);
    println!("{:<14}{:>9}{:>10}{:>10}{:>9}", "", "seconds", "requests", "in a row", "floor");
    for row in ROWS.iter().filter(|row| names.is_empty() || names.iter().any(|name| name == row.name)) {
        let Measurement { time, counts, floor } = row.measure(&mut site, &SIZES, Distance::Cloud);
        println!(
            "{:<14}{:>9.2}{:>10}{:>10}{:>9.2}",
            row.name,
            time.as_secs_f64(),
            counts.requests,
            counts.in_a_row,
            floor.as_secs_f64()
        );
    }
}
