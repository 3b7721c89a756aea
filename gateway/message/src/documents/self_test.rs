//! Lets the process that reads documents try out its sandbox, for `sterna doctor`.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use rustix::io::Errno;
use rustix::process::{getpgid, getpid, test_kill_process};
use socket2::{Domain, Socket, Type};

use super::sandbox;

/// If this environment variable is set, the process tests its sandbox and reads no document.
pub(super) const VARIABLE: &str = "STERNA_TEST_SANDBOX";
/// The output if everything was denied.
pub(super) const PASSED: &str = "denied: files, inherited files, sockets, programs, signals, other processes";
/// The start of the output in all other cases. The reason follows.
pub(super) const FAILED: &str = "no sandbox: ";

/// Enters the sandbox, tries what it must deny, and writes the result to the standard output. No attempt has
/// an effect if it succeeds.
pub(super) fn run() -> io::Result<()> {
    let mut opened_before = File::open("/dev/null")?;
    if let Err(error) = sandbox::enter() {
        return writeln!(io::stdout(), "{FAILED}{error}");
    }
    let attempts: [(&str, io::Result<()>); 7] = [
        ("open a file", File::open("/dev/null").map(drop)),
        ("read an inherited file", opened_before.read(&mut [0]).map(drop)),
        ("open a network socket", Socket::new(Domain::IPV4, Type::STREAM, None).map(drop)),
        ("open a local socket", Socket::new(Domain::UNIX, Type::STREAM, None).map(drop)),
        // Without the sandbox this fails too, but with another error.
        ("start a program", Err(Command::new("/dev/null/program").exec())),
        ("send a signal", test_kill_process(getpid()).map_err(Into::into)),
        ("examine a process", getpgid(Some(getpid())).map(drop).map_err(Into::into)),
    ];
    let is_denied =
        |result: &io::Result<()>| result.as_ref().err().and_then(Errno::from_io_error) == Some(Errno::PERM);
    match attempts.iter().find(|(_, result)| !is_denied(result)) {
        Some((attempt, _)) => writeln!(io::stdout(), "{FAILED}the process can {attempt}"),
        None => writeln!(io::stdout(), "{PASSED}"),
    }
}
