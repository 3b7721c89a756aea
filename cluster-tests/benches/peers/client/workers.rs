//! Runs many clients at the same time, one thread each.

use std::sync::Barrier;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

/// Results of [`run_workers`].
pub(crate) struct WorkerResults<T> {
    /// When the first worker began.
    pub(crate) began: Instant,
    /// Time from `began` until the last worker ended.
    pub(crate) took: Duration,
    /// Result of each worker, in the order of `members`.
    pub(crate) told: Vec<T>,
}

/// Starts one thread for each item of `members`, and calls `work` in all threads at the same time. Waits for
/// all threads, then returns an error if any call has failed.
pub(crate) fn run_workers<M: Send, T: Send>(
    members: Vec<M>,
    work: impl Fn(usize, M) -> Result<T> + Sync,
) -> Result<WorkerResults<T>> {
    let start = Barrier::new(members.len());
    let ended: Vec<(Instant, Instant, Result<T>)> = std::thread::scope(|scope| {
        let start = &start;
        let work = &work;
        let hire = |(number, member)| {
            scope.spawn(move || {
                start.wait();
                let began = Instant::now();
                let told = work(number, member);
                (began, Instant::now(), told)
            })
        };
        let threads: Vec<_> = members.into_iter().enumerate().map(hire).collect();
        let join = |thread: std::thread::ScopedJoinHandle<'_, _>| {
            thread.join().unwrap_or_else(|_| {
                let now = Instant::now();
                (now, now, Err(anyhow!("a client panicked")))
            })
        };
        threads.into_iter().map(join).collect()
    });
    let now = Instant::now();
    let began = ended.iter().map(|ended| ended.0).min().unwrap_or(now);
    let end = ended.iter().map(|ended| ended.1).max().unwrap_or(now);
    let told = ended.into_iter().map(|ended| ended.2).collect::<Result<_>>()?;
    Ok(WorkerResults { began, took: end - began, told })
}
