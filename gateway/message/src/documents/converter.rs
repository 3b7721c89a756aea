//! Extracts the text of each document in a separate process.

use std::ffi::OsString;
use std::process::Stdio;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use sterna_storage_types::{Result, boxed};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{ChildStdin, ChildStdout, Command};
use tokio::time::Instant;

use super::self_test;
use crate::transfer_encoding::Decoder;

const BUFFER_OCTETS: usize = 16 * 1024;
const SELF_TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// The outcome of extracting a document's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conversion {
    /// The document's text was extracted.
    Read,
    /// The document is damaged or encrypted, has an unknown format, or exceeds a limit. Some of its text may
    /// still have been extracted.
    Unreadable,
}

/// Whether the process that reads a document is confined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SandboxState {
    /// The process can open no file and no socket, and cannot reach other processes.
    Enforced,
    /// The process has the rights of the server, for this reason.
    Missing(String),
    /// The test gave no result, for this reason.
    Unknown(String),
}

/// Starts a process for each document.
#[derive(Debug, Clone)]
pub struct DocumentConverter {
    program: OsString,
    arguments: Vec<OsString>,
}

#[boxed]
impl DocumentConverter {
    /// Creates a converter that starts `program` for each document. That program must call [`super::run`].
    pub fn new(program: &str, arguments: &[&str]) -> Self {
        Self { program: program.into(), arguments: arguments.iter().map(Into::into).collect() }
    }

    /// The server's environment may contain secrets, so the process gets none.
    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).env_clear().kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        command
    }

    /// Starts the process as for a document, and lets it try what its sandbox must deny.
    pub async fn test_sandbox(&self) -> SandboxState {
        let output = self.command().env(self_test::VARIABLE, "1").output();
        let output = tokio::time::timeout(SELF_TEST_TIMEOUT, output).await;
        let output = match output.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(output) => output,
            Err(error) => return SandboxState::Unknown(error.to_string()),
        };
        let text = String::from_utf8_lossy(&output.stdout);
        match text.trim().strip_prefix(self_test::FAILED) {
            Some(reason) => SandboxState::Missing(reason.to_owned()),
            None if text.trim() == self_test::PASSED => SandboxState::Enforced,
            None => SandboxState::Unknown(format!("the process gave no result ({})", output.status)),
        }
    }

    /// Decodes a document and passes its text to `each`, in pieces that may end within a character. Fails
    /// only if the `document` stream yields an error.
    pub async fn convert(
        &self,
        document: impl Stream<Item = Result<Bytes>> + Unpin,
        decoder: Decoder,
        deadline: Instant,
        each: impl FnMut(&[u8]),
    ) -> Result<Conversion> {
        let mut child = match self.command().spawn() {
            Ok(child) => child,
            Err(error) => {
                // Meaning: searches do not find the text of that document.
                // Remedy: see `error`; check the limits of memory and processes. Then run `sterna search
                // rebuild`.
                tracing::warn!(%error, "cannot start a process that reads a document for the search index");
                return Ok(Conversion::Unreadable);
            }
        };
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            return Ok(Conversion::Unreadable);
        };
        let converted = async {
            let (written, ()) = tokio::join!(write(document, decoder, stdin), read(stdout, each));
            written?;
            let has_succeeded = child.wait().await.is_ok_and(|status| status.success());
            Result::Ok(if has_succeeded { Conversion::Read } else { Conversion::Unreadable })
        };
        // At the deadline the child is dropped, which kills the process.
        tokio::time::timeout_at(deadline, converted).await.unwrap_or(Ok(Conversion::Unreadable))
    }
}

/// Sends the decoded document to the child process, which may exit before it has read everything.
async fn write(
    mut document: impl Stream<Item = Result<Bytes>> + Unpin,
    mut decoder: Decoder,
    mut stdin: ChildStdin,
) -> Result<()> {
    let mut octets = Vec::new();
    while let Some(piece) = document.next().await {
        // A body that is in memory arrives as one large piece, so split it to keep the buffer small.
        for piece in piece?.chunks(BUFFER_OCTETS) {
            octets.clear();
            decoder.push(piece, &mut octets);
            if stdin.write_all(&octets).await.is_err() {
                return Ok(());
            }
        }
    }
    octets.clear();
    decoder.finish(&mut octets);
    let _ = stdin.write_all(&octets).await;
    Ok(())
}

async fn read(mut stdout: ChildStdout, mut each: impl FnMut(&[u8])) {
    let mut buffer = vec![0; BUFFER_OCTETS];
    while let Ok(length @ 1..) = stdout.read(&mut buffer).await {
        each(&buffer[..length]);
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    /// Sends a document, and returns the outcome and the extracted text.
    async fn convert(program: &str, arguments: &[&str], octets: usize) -> (Conversion, Vec<u8>) {
        let pieces = stream::iter([Ok(Bytes::from(vec![b'a'; octets]))]);
        let mut text = Vec::new();
        let deadline = Instant::now() + Duration::from_millis(500);
        let collect = |piece: &[u8]| text.extend_from_slice(piece);
        let converter = DocumentConverter::new(program, arguments);
        let conversion = converter.convert(pieces, Decoder::identity(), deadline, collect).await;
        (conversion.expect("the input stream cannot fail"), text)
    }

    #[tokio::test]
    async fn failing_process_costs_only_its_text() {
        // Input and output are both larger than a pipe's buffer.
        let (conversion, text) = convert("/bin/cat", &[], 300_000).await;
        assert_eq!((conversion, text.len()), (Conversion::Read, 300_000));
        for (program, arguments) in [
            ("/bin/false", &[][..]),
            ("/bin/sleep", &["1000"]),
            ("/no/such/program", &[]),
            ("/bin/sh", &["-c", "kill -9 $$"]),
        ] {
            assert_eq!(convert(program, arguments, 300_000).await, (Conversion::Unreadable, vec![]));
        }
    }

    #[tokio::test]
    async fn process_inherits_no_environment() {
        assert!(std::env::vars_os().next().is_some());
        assert_eq!(convert("/usr/bin/env", &[], 0).await, (Conversion::Read, vec![]));
    }
}
