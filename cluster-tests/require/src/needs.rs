//! Looks for programs, files, libraries and rights.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;
use std::{env, fs, net};

use crate::{Missing, Need};

/// Looks for a program on the `PATH`.
pub fn program(name: &str) -> Need {
    let folders = env::var_os("PATH").unwrap_or_default();
    let is_found = env::split_paths(&folders).any(|folder| folder.join(name).is_file());
    check(is_found, format!("the program {name} is not on the PATH"))
}

/// Looks for a file or folder.
pub fn file(path: impl AsRef<Path>) -> Need {
    check(path.as_ref().exists(), format!("{} is missing", path.as_ref().display()))
}

/// Looks for a module of the `python3` on the `PATH`.
pub fn python_module(name: &str) -> Need {
    let script = format!("import importlib.util, sys; sys.exit(not importlib.util.find_spec({name:?}))");
    succeeds(Command::new("python3").args(["-c", &script]), format!("the Python module {name} is missing"))
}

/// Looks for a package of Node.js.
pub fn node_package(name: &str) -> Need {
    // Loading the package would take up to half a second.
    let script = format!("require.resolve({name:?})");
    succeeds(Command::new("node").args(["-e", &script]), format!("the npm package {name} is missing"))
}

/// Looks for a module of Perl.
pub fn perl_module(name: &str) -> Need {
    let module = format!("-M{name}");
    succeeds(Command::new("perl").args([&module, "-e1"]), format!("the Perl module {name} is missing"))
}

/// Checks that the test runs as root.
pub fn root() -> Need {
    // The folder of a process belongs to its effective user.
    check(fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0), "only root can run this test")
}

/// Checks that the loopback device has an IPv6 address.
pub fn ipv6() -> Need {
    check(net::TcpListener::bind((net::Ipv6Addr::LOCALHOST, 0)).is_ok(), "this machine has no IPv6")
}

/// Checks that a command can be run, and exits with status 0.
pub fn succeeds(command: &mut Command, otherwise: impl Into<String>) -> Need {
    check(command.output().is_ok_and(|output| output.status.success()), otherwise)
}

/// Checks any other condition.
pub fn check(is_met: bool, otherwise: impl Into<String>) -> Need {
    if is_met { Ok(()) } else { Err(Missing::new(otherwise)) }
}
