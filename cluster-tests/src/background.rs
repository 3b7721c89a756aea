//! Runs an external program in the background of a test.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::test_env::print_uncaptured;

/// The running program. Dropping this value kills the program, and prints its output if the test has failed.
#[derive(Debug)]
pub struct Background {
    name: String,
    output: PathBuf,
    child: Child,
}

impl Background {
    /// Starts the program. Its output is appended to the file `log` in `folder`.
    pub fn start(command: &mut Command, folder: &Path) -> Self {
        let output = folder.join("log");
        let log = File::options().create(true).append(true).open(&output).expect("a writable folder");
        command.stdin(Stdio::null()).stderr(log.try_clone().expect("an open file")).stdout(log);
        let child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        Self { name: command.get_program().to_string_lossy().into(), output, child }
    }

    /// Returns what the program has written.
    pub fn log(&self) -> String {
        fs::read_to_string(&self.output).unwrap_or_default()
    }

    /// Stops the program, as if the machine had lost power.
    pub fn kill(&mut self) {
        // The program may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            print_uncaptured(&format!("--- {}\n{}", self.name, self.log()));
        }
    }
}
