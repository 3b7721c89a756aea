//! Measures reading from a distant bucket with cold caches.
//!
//! `cargo bench --bench bucket [-- ROW…]`; `docs/develop/performance.md#running-the-benchmarks` has the method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::path::PathBuf;
use std::time::Instant;

use sterna_cluster_tests::distant_bucket::{Company, CompanySize, Measurement, ROWS, Site, Sizes};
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
    if names == ["across"] {
        search_across_accounts();
        return;
    }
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

fn search_across_accounts() {
    let size = |name: &str, default: usize| {
        std::env::var(name).map_or(default, |text| text.parse().expect("a number"))
    };
    let accounts = size("STERNA_BENCH_ACCOUNTS", 10_000);
    let messages = size("STERNA_BENCH_MESSAGES", 1_000_000) / accounts;
    let has_short_mail = size("STERNA_BENCH_SHORT", 0) == 1;
    let temporary = tempfile::tempdir().expect("a folder");
    let folder =
        std::env::var_os("STERNA_BENCH_STORE").map_or_else(|| temporary.path().to_owned(), PathBuf::from);
    let begun = Instant::now();
    let mut company = Company::delivered(&folder, CompanySize { accounts, messages, has_short_mail });
    println!("delivered after {} s", begun.elapsed().as_secs());
    company.index();
    println!("indexed after {} s", begun.elapsed().as_secs());
    println!(
        "{:>9}{:>9}{:>10}{:>10}{:>9}{:>10}",
        "hits", "seconds", "requests", "in a row", "floor", "peak MiB"
    );
    for rarity in [100, 10] {
        let (Measurement { time, counts, floor }, hits, peak_octets) =
            company.search(rarity, Distance::Cloud);
        println!(
            "{hits:>9}{:>9.2}{:>10}{:>10}{:>9.2}{:>10}",
            time.as_secs_f64(),
            counts.requests,
            counts.in_a_row,
            floor.as_secs_f64(),
            peak_octets >> 20
        );
    }
}
