//! Writes a message into the spool, or lists the spool.

use std::io::{self, BufRead, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use sterna_gateway_message::{date, local_mail};
use sterna_node_config::Config;
use sterna_node_mailbox::printable;
use sterna_node_operations::folder_access::SystemUser;
use sterna_node_server::sendmail::spool::{Limits, Spool};

use super::options::{Mode, Options};
use crate::cli::DEFAULT_CONFIG;

// The exit codes of sysexits.h.
const EX_USAGE: u8 = 64;
const EX_DATAERR: u8 = 65;
const EX_IOERR: u8 = 74;
const EX_TEMPFAIL: u8 = 75;
const EX_CONFIG: u8 = 78;

/// An exit code with its message.
struct Failure(u8, String);

/// Runs the command if this program was started under one of their names.
pub fn run_if_named() -> Option<ExitCode> {
    let mut arguments = std::env::args_os();
    let program = PathBuf::from(arguments.next()?);
    let name = program.file_name()?.to_str()?;
    let mode = match name {
        // bsd-mailx uses the second name.
        "sendmail" | "send-mail" => Mode::Send,
        "mailq" => Mode::List,
        "newaliases" => Mode::Nothing,
        _ => return None,
    };
    let arguments: Vec<String> = arguments.map(|argument| argument.to_string_lossy().into_owned()).collect();
    let Err(Failure(code, message)) = run(mode, &arguments) else { return Some(ExitCode::SUCCESS) };
    let _ = writeln!(io::stderr(), "{name}: {}", printable::line(&message));
    Some(code.into())
}

fn run(mode: Mode, arguments: &[String]) -> Result<(), Failure> {
    let options = Options::parse(mode, arguments).map_err(|message| Failure(EX_USAGE, message))?;
    let file = std::env::var_os("STERNA_CONFIG").unwrap_or_else(|| DEFAULT_CONFIG.into());
    // The user may not be allowed to read the file. And a mistake in it must not lose the alert that the server is down.
    let config = Config::load(Path::new(&file)).unwrap_or_default();
    let spool = Spool(config.sendmail.spool.clone());
    let spool_failure = |error: io::Error| {
        let folder = spool.0.display();
        match error.kind() {
            ErrorKind::NotFound => {
                Failure(EX_CONFIG, format!("{folder} is missing: install the package sterna-sendmail"))
            }
            _ => Failure(EX_TEMPFAIL, format!("cannot use {folder}: {error}")),
        }
    };
    let Options { mode, mut call, reads_recipients, ends_at_dot } = options;
    match mode {
        Mode::Nothing => return Ok(()),
        Mode::List => return list(&spool).map_err(spool_failure),
        Mode::Send => {}
    }
    if call.recipients.is_empty() && !reads_recipients {
        return Err(Failure(EX_USAGE, "name the recipients, or use -t".into()));
    }
    let limits = spool.limits().unwrap_or(Limits::from(&config));
    let input = read_input(io::stdin().lock(), ends_at_dot, limits.message_octets)?;
    if reads_recipients {
        call.recipients.extend(local_mail::recipients(&input));
    }
    if !(1..=limits.recipients).contains(&call.recipients.len()) {
        return Err(Failure(EX_DATAERR, format!("a message needs 1 to {} recipients", limits.recipients)));
    }
    spool.write(&call, &input).map_err(spool_failure)
}

fn read_input(input: impl BufRead, ends_at_dot: bool, max_octets: u64) -> Result<Vec<u8>, Failure> {
    let mut input = input.take(max_octets + 1);
    let mut octets = Vec::new();
    loop {
        let start = octets.len();
        let read = input.read_until(b'\n', &mut octets);
        read.map_err(|error| Failure(EX_IOERR, format!("cannot read the message: {error}")))?;
        if octets.len() as u64 > max_octets {
            return Err(Failure(EX_DATAERR, format!("the message has more than {max_octets} bytes")));
        }
        let line = &octets[start..];
        if line.is_empty() || (ends_at_dot && matches!(line, b".\n" | b".\r\n")) {
            octets.truncate(start);
            return Ok(octets);
        }
    }
}

/// Prints the messages that the server has not taken. Monitoring programs look for the text of an empty queue.
fn list(spool: &Spool) -> io::Result<()> {
    let mut out = io::stdout().lock();
    let mut is_empty = true;
    for entry in spool.entries()? {
        is_empty = false;
        let file = entry.name.to_string_lossy();
        let written = date::rfc5322(entry.written);
        let user = SystemUser::with_id(entry.user, 0);
        writeln!(out, "{}  {:>8}  {written}  {}", printable::line(&file), entry.size_octets, user.name())?;
    }
    if is_empty {
        writeln!(out, "Mail queue is empty")?;
    }
    writeln!(io::stderr(), "`sudo sterna queue list` shows the mail that the server has taken.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_ends_at_dot_or_limit() {
        let read = |ends_at_dot, max_octets| {
            read_input(&b"a\n.\nb"[..], ends_at_dot, max_octets).map_err(|failure| failure.0)
        };
        assert_eq!(read(true, 5), Ok(b"a\n".to_vec()));
        assert_eq!(read(false, 5), Ok(b"a\n.\nb".to_vec()));
        assert_eq!(read(false, 4), Err(EX_DATAERR));
    }
}
