//! Measures commit latencies after the store is opened with many staged bodies:
//! `cargo bench -p sterna-storage --bench staged -- [gigabytes] [folder]`.
//!
//! Bodies and log files have a tenth of their usual size, so that a tenth of the disk space suffices. No body
//! is packed, so each one stays in the engine's log. One minute after the store is opened, the engine begins
//! to scan all log files for live values. Prints a line every ten seconds.

#![allow(clippy::print_stdout, reason = "a benchmark prints its numbers")]
#![allow(clippy::unwrap_used, reason = "a benchmark may panic on any error")]

use std::path::PathBuf;
use std::time::{Duration, Instant};

use sterna_storage_kv::{Database, LocalConfig, LocalEngine, Transaction};

/// A tenth of the size of a typical message.
const BODY_OCTETS: usize = 2_048;
/// A tenth of the usual size of a log file.
const LOG_FILE_OCTETS: u64 = (32 << 20) / 10;
/// Number of bodies per transaction while the store is being filled.
const BATCH: u64 = 1_000;
/// Number of writers during the measurement. Each writer commits every 20 ms.
const WRITERS: u64 = 10;
/// Duration of the measurement.
const MEASURED: Duration = Duration::from_secs(240);
const STEP: Duration = Duration::from_secs(10);

fn body() -> Vec<u8> {
    vec![rand::random::<u8>(); BODY_OCTETS]
}

async fn fill(db: &Database, bodies: u64) {
    for first in (0..bodies).step_by(BATCH as usize) {
        let put = async |tx: &mut Transaction| {
            (first..first + BATCH).for_each(|number| tx.set(format!("P{number:012}"), body()));
            Ok(())
        };
        db.run(put).await.unwrap();
    }
}

/// Commits new bodies until `end`. Returns the longest commit latency.
async fn write(db: Database, writer: u64, end: Instant) -> Duration {
    let mut longest = Duration::ZERO;
    let mut number = 0u64;
    while Instant::now() < end {
        let begin = Instant::now();
        let put = async |tx: &mut Transaction| {
            // Ten small bodies together have the size of one usual message.
            (0..10).for_each(|part| tx.set(format!("Q{writer:02}{number:012}{part}"), body()));
            Ok(())
        };
        db.run(put).await.unwrap();
        longest = longest.max(begin.elapsed());
        number += 1;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    longest
}

#[tokio::main(worker_threads = 2)]
async fn main() {
    let mut arguments = std::env::args().skip(1).filter(|text| !text.starts_with("--"));
    let gigabytes: u64 = arguments.next().map_or(100, |text| text.parse().unwrap());
    let folder = arguments.next().map_or_else(std::env::temp_dir, PathBuf::from);
    let folder = tempfile::tempdir_in(folder).unwrap();
    let config = LocalConfig {
        path: folder.path().join("kv"),
        log_segment_octets: LOG_FILE_OCTETS,
        ..LocalConfig::default()
    };
    let begin = Instant::now();
    let db = Database::new(LocalEngine::open(config.clone()).await.unwrap());
    fill(&db, gigabytes * 1_000_000_000 / 10 / BODY_OCTETS as u64).await;
    db.close().await;
    drop(db);
    println!("{gigabytes} GB staged in {:.0?}", begin.elapsed());
    let begin = Instant::now();
    let db = Database::new(LocalEngine::open(config).await.unwrap());
    println!("started in {:.1?}", begin.elapsed());
    println!("{:>8} {:>14}", "seconds", "longest commit");
    while begin.elapsed() < MEASURED {
        let end = Instant::now() + STEP;
        let writers: Vec<_> =
            (0..WRITERS).map(|writer| tokio::spawn(write(db.clone(), writer, end))).collect();
        let mut longest = Duration::ZERO;
        for writer in writers {
            longest = longest.max(writer.await.unwrap());
        }
        println!("{:>8.0} {longest:>14.1?}", begin.elapsed().as_secs_f64());
    }
    db.close().await;
}
