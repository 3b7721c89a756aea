//! Measures the disk: synced writes per second, octets written, and the space that a folder uses.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

use crate::client::workers::run_workers;

/// Measures how many synced writes of 4 kB per second `threads` threads achieve together. Each thread writes
/// to its own file.
pub(crate) fn durable_writes(folder: &Path, threads: usize, time: Duration) -> Result<f64> {
    let open = |number: usize| {
        let path = folder.join(format!("disk-limit-{number}"));
        let file = File::create(&path)?;
        fs::remove_file(&path)?;
        Ok(file)
    };
    let files = (0..threads).map(open).collect::<Result<Vec<File>>>()?;
    let block = vec![b'x'; 4096];
    let shift = run_workers(files, |_, mut file| {
        let deadline = Instant::now() + time;
        let mut writes = 0_u64;
        while Instant::now() < deadline {
            file.write_all(&block)?;
            file.sync_data()?;
            writes += 1;
        }
        Ok(writes)
    })?;
    Ok(shift.told.iter().sum::<u64>() as f64 / shift.took.as_secs_f64())
}

/// Returns the octets written so far to the disk that contains `folder`, by all programs and by the file
/// system itself.
pub(crate) fn written_octets(folder: &Path) -> Result<u64> {
    let device = fs::metadata(folder)?.dev();
    let major = rustix::fs::major(device);
    let minor = rustix::fs::minor(device);
    let table = fs::read_to_string("/proc/diskstats")?;
    let sectors = table.lines().find_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let is_it = fields.first()?.parse() == Ok(major) && fields.get(1)?.parse() == Ok(minor);
        is_it.then(|| fields.get(9)?.parse::<u64>().ok())?
    });
    Ok(sectors.context("the folder's disk is not in /proc/diskstats")? * 512)
}

/// Returns the disk space that the files below `folder` use, in octets.
pub(crate) fn taken_octets(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => taken_octets(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        // The file was deleted meanwhile.
        Err(_) => 0,
    };
    entries.map(size).sum()
}

/// Drops the page cache, so that the next reads come from the disk. Returns `false` if the process lacks the
/// permission.
pub(crate) fn drop_caches() -> bool {
    rustix::fs::sync();
    fs::write("/proc/sys/vm/drop_caches", "3\n").is_ok()
}

/// Drops the files below `folder` from the page cache. No program may write to them meanwhile.
pub(crate) fn drop_from_cache(folder: &Path) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            drop_from_cache(&entry.path())?;
        } else {
            let file = File::open(entry.path())?;
            // The kernel keeps pages that it has not written yet.
            file.sync_data()?;
            rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed)?;
        }
    }
    Ok(())
}
