//! What a run needs from the real machine: a folder, and a loader that obeys `LD_PRELOAD`.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use rustix::fs::Mode;
use tempfile::TempDir;

use crate::installation::Binaries;

const PARENT: &str = "/dev/shm";
const PREFIX: &str = "sterna-simulator-";

/// Creates the folder of a run, and removes those of runs that were killed. The returned file protects the folder from
/// other runs for as long as it is open.
pub(super) fn create_folder() -> Result<(TempDir, File)> {
    for entry in fs::read_dir(PARENT)?.flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && File::open(entry.path().join("lock")).is_ok_and(|lock| lock.try_lock().is_ok())
        {
            // It may belong to another user, or another run may remove it too.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
    // The server reads the permissions of its folder, so they must not depend on the user.
    rustix::process::umask(Mode::WGRP | Mode::WOTH);
    let folder = tempfile::Builder::new().prefix(PREFIX).tempdir_in(PARENT)?;
    // No other run may find the file before it is locked.
    let unlocked = folder.path().join("unlocked");
    let lock = File::create(&unlocked)?;
    lock.lock()?;
    fs::rename(unlocked, folder.path().join("lock"))?;
    Ok((folder, lock))
}

/// Fails unless the server loads the kernel library. The loader skips a library that it cannot use, and a static or
/// privileged program ignores it. The server would then run with the real files and network.
pub(super) fn check_preloading(binaries: &Binaries) -> Result<()> {
    // `LD_PRELOAD` cannot name a folder with a space or a colon.
    let name = Path::new(".").join(binaries.kernel.file_name().context("the library has no name")?);
    let output = Command::new(&binaries.sterna)
        .arg("--help")
        .current_dir(binaries.kernel.parent().context("the library has no folder")?)
        .env_clear()
        .env("STERNA_SIMULATED", "1")
        .env("LD_PRELOAD", name)
        .stdin(Stdio::null())
        .output()?;
    // The library gets no first turn, and so ends the process before it prints its help.
    ensure!(
        output.status.success() && output.stdout.is_empty(),
        "{} does not load {}: build both for glibc, without file capabilities. {}",
        binaries.sterna.display(),
        binaries.kernel.display(),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(())
}
