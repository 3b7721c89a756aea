//! The program that the power-loss tests kill. It opens the stores in a folder, checks and reports their
//! content, and then makes the requested number of commits. Each commit is reported as soon as the store has
//! acknowledged it.
//!
//! Its arguments are the folder, the seed, the number of the run, the workload, the number of commits, and
//! `honest` or `liar`. With `liar`, the program reports each commit before making it, and the tests must
//! detect the commits that are then lost. The program prints these lines, in which N identifies a transaction
//! or a message:
//!
//! | line | means |
//! | --- | --- |
//! | `has N` | N was found after opening |
//! | `ready` | everything that was found is reported |
//! | `ack N` | N is committed |
//! | `drop N`, `gone N` | N is about to be removed (`drop`), or has been removed (`gone`) |
//! | `failed N …` | an attempt to commit N failed and is retried |
//! | `refused …` | the stores could not be opened or read because of the disk |
//! | `damage …` | the content is not what was written |
//! | `done` | all commits are made and the stores are closed |

mod keys;
mod mail;
mod removal;
mod speech;

use std::process::ExitCode;
use std::time::Duration;

use sterna_storage_kv::LocalConfig;

use crate::speech::say;

/// Arguments of the program.
struct Task {
    folder: std::path::PathBuf,
    seed: u64,
    life: u64,
    commits: u64,
    acks_early: bool,
}

impl Task {
    /// Returns the engine's settings. The memtables and log files are so small that the engine flushes,
    /// compacts and starts a new log file every few commits.
    fn engine(&self) -> LocalConfig {
        let pick = |shift: u32, from: [u64; 4]| from[(self.seed >> shift) as usize % 4];
        LocalConfig {
            path: self.folder.join("metadata"),
            cache_octets: 1 << 20,
            memtable_octets: pick(0, [4, 8, 16, 32]) << 10,
            max_memtable_octets: 0,
            log_segment_octets: pick(2, [8, 16, 32, 64]) << 10,
            transaction_life: Duration::from_millis(30),
            value_look: Duration::from_millis(1),
        }
    }
}

fn main() -> ExitCode {
    let Some((workload, task)) = read_arguments() else {
        say("damage arguments: folder seed life keys|mail|removal commits honest|liar");
        return ExitCode::FAILURE;
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("a runtime");
    let outcome = runtime.block_on(async {
        match workload.as_str() {
            "keys" => keys::run(task).await,
            "removal" => removal::run(&task),
            _ => mail::run(task).await,
        }
    });
    match outcome {
        Ok(()) => {
            say("done");
            ExitCode::SUCCESS
        }
        Err(error) => {
            let is_devices = error.downcast_ref().is_some_and(sterna_storage_types::Error::is_temporary);
            say(&format!("{} {error:#}", if is_devices { "refused" } else { "damage" }));
            ExitCode::FAILURE
        }
    }
}

fn read_arguments() -> Option<(String, Task)> {
    let mut arguments = std::env::args().skip(1);
    let folder = arguments.next()?.into();
    let mut number = || arguments.next()?.parse().ok();
    let seed = number()?;
    let life = number()?;
    let workload = arguments.next()?;
    let commits = arguments.next()?.parse().ok()?;
    let lies = arguments.next()? == "liar";
    Some((workload, Task { folder, seed, life, commits, acks_early: lies }))
}
