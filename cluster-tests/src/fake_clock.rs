//! A separate wall clock for one process. A test can set the clock while the process runs. It uses
//! libfaketime (Debian's package `faketime`). Monotonic clocks are changed only on request.

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// Path of the multithreaded variant of libfaketime, relative to a library folder.
const LIBRARY: &str = "faketime/libfaketimeMT.so.1";

/// A wall clock. It shows the machine's time until it is set.
#[derive(Debug)]
pub struct FakeClock {
    folder: TempDir,
}

impl Default for FakeClock {
    fn default() -> Self {
        let clock = Self { folder: tempfile::tempdir().expect("a temporary folder") };
        clock.set(0);
        clock
    }
}

impl FakeClock {
    /// Sets the clock this many seconds ahead of the machine's time. A negative number sets it behind.
    pub fn set(&self, seconds: i64) {
        let next = self.folder.path().join("next");
        fs::write(&next, format!("{seconds:+}\n")).expect("a writable folder");
        // A rename is atomic, so no reader sees a partly written value.
        fs::rename(next, self.file()).expect("a writable folder");
    }

    /// Returns the environment variables that make a process use this clock.
    pub fn environment(&self) -> Vec<(&'static str, &'static str)> {
        self.variables(&[("FAKETIME_NO_CACHE", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")])
    }

    /// Like [`Self::environment`], but the monotonic clock moves too, and with it all timers of the process. Set the
    /// clock only forward. The process notices that within two seconds, so that reading the time stays cheap.
    pub fn environment_with_timers(&self) -> Vec<(&'static str, &'static str)> {
        self.variables(&[("FAKETIME_CACHE_DURATION", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "0")])
    }

    fn variables(&self, more: &[(&'static str, &'static str)]) -> Vec<(&'static str, &'static str)> {
        // A leak is acceptable: a test creates only a few clocks.
        let leaked = |path: &Path| &*path.to_str().expect("UTF-8").to_owned().leak();
        let mut variables = vec![
            ("LD_PRELOAD", leaked(&library().expect("libfaketime is installed"))),
            ("FAKETIME_TIMESTAMP_FILE", leaked(&self.file())),
            // Do not fake the timestamps of files.
            ("NO_FAKE_STAT", "1"),
        ];
        variables.extend_from_slice(more);
        variables
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("offset")
    }
}

/// Returns the path of libfaketime, if it is installed.
pub(crate) fn library() -> Option<PathBuf> {
    let folders = fs::read_dir("/usr/lib").ok()?.flatten();
    folders.map(|folder| folder.path().join(LIBRARY)).find(|path| path.exists())
}
