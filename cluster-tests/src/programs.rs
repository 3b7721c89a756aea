//! Runs external programs with a time limit.

use std::fs::File;
use std::io::Write as _;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

/// Time limit for any program. It is long enough for the two-way synchronisation of a thousand messages.
const DEADLINE: Duration = Duration::from_secs(240);

/// Result of a program.
#[derive(Debug)]
pub struct Run {
    /// Exit status.
    pub status: ExitStatus,
    /// Everything that the program wrote to standard output.
    pub stdout: String,
    /// Everything that the program wrote to standard error.
    pub stderr: String,
}

impl Run {
    /// Panics unless the program succeeded.
    #[track_caller]
    pub fn succeeded(self) -> Self {
        assert!(
            self.status.success(),
            "{}\n--- stdout\n{}--- stderr\n{}",
            self.status,
            self.stdout,
            self.stderr
        );
        self
    }

    /// Panics unless the program failed.
    #[track_caller]
    pub fn failed(self) -> Self {
        assert!(
            !self.status.success(),
            "the program succeeded, but should have failed\n--- stdout\n{}--- stderr\n{}",
            self.stdout,
            self.stderr
        );
        self
    }

    /// Returns standard output and standard error together, for checks of a message that may appear in
    /// either.
    pub fn all(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }
}

/// Runs `command` with `input` as its standard input, and waits until it exits.
#[track_caller]
pub fn run_with(command: &mut Command, input: &[u8]) -> Run {
    run_within(command, input, DEADLINE)
}

/// As [`run_with`], with a time limit of its own.
#[track_caller]
pub fn run_within(command: &mut Command, input: &[u8], limit: Duration) -> Run {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let stdout = folder.path().join("stdout");
    let stderr = folder.path().join("stderr");
    let create = |path| File::create(path).expect("a writable folder");
    command.stdin(Stdio::piped()).stdout(create(&stdout)).stderr(create(&stderr));
    let mut child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let mut stdin = child.stdin.take().expect("a pipe");
    // Writing fails if the program exits without reading its input. Only its exit status matters then.
    let _ = stdin.write_all(input);
    drop(stdin);
    let deadline = Instant::now() + limit;
    let status = loop {
        if let Some(status) = child.try_wait().expect("a child") {
            break status;
        }
        if Instant::now() > deadline {
            child.kill().expect("a child");
            child.wait().expect("a child");
            panic!("{command:?} timed out\n{}", text(&stderr));
        }
        std::thread::park_timeout(Duration::from_millis(10));
    };
    Run { status, stdout: text(&stdout), stderr: text(&stderr) }
}

/// Runs `command` without input, and waits until it exits.
#[track_caller]
pub fn run(command: &mut Command) -> Run {
    run_with(command, b"")
}

fn text(path: &std::path::Path) -> String {
    String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
}

/// Returns a command that runs a Python script of `clients/`, without arguments.
pub fn python(script: &str) -> Command {
    let mut command = Command::new("python3");
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/").to_owned() + script);
    command
}
