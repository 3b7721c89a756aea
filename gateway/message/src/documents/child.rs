//! The child process that extracts the text of one document. It has its own resource limits, so that a
//! hostile document can neither hang the server nor fill its memory, and it runs in a sandbox.

use std::io::{self, BufWriter, Read as _, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, nice, setrlimit};

use super::output::{DocumentError, TextOutput, unreadable};
use super::{format, sandbox, self_test};

/// Maximum length of a message's text in the search index, in octets.
///
/// Past the limit: the [search index](docs/operate/bucket.md#the-search-index) does not contain the message;
/// SEARCH reads it each time.
pub const INDEXED_TEXT_OCTETS: usize = 1 << 20;
/// Maximum size of an attachment from which text is extracted for the search index, in octets. Applies to
/// PDF, office documents and RTF.
///
/// Past the limit: the text of an attached
/// [document](docs/reference/rare-operations.md#attached-documents-in-the-index) is not found.
pub const DOCUMENT_OCTETS: u64 = 20 << 20;
/// Memory limit of the process that reads a document, in octets. Long PDF files need about ten times their
/// size.
///
/// Past the limit: the text of the document is not found.
pub const DOCUMENT_MEMORY_OCTETS: u64 = 256 << 20;
/// CPU time limit of the process that reads a document. Typical documents take milliseconds.
const DOCUMENT_CPU: Duration = Duration::from_secs(10);

/// Nice value that lowers the process's priority, so that mail handling gets the CPU first.
const NICENESS: i32 = 5;

/// Reads a document from the standard input, and writes its text in UTF-8 to the standard output. Fails if
/// the document cannot be read.
pub fn run() -> ExitCode {
    match convert() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // This output is only for debugging; the server discards it.
            let _ = writeln!(io::stderr(), "{error}");
            ExitCode::FAILURE
        }
    }
}

fn convert() -> Result<(), DocumentError> {
    if std::env::var_os(self_test::VARIABLE).is_some() {
        limit_resources().map_err(io::Error::from)?;
        return Ok(self_test::run()?);
    }
    confine()?;
    let mut document = Vec::new();
    io::stdin().lock().take(DOCUMENT_OCTETS + 1).read_to_end(&mut document)?;
    if document.len() as u64 > DOCUMENT_OCTETS {
        return Err(unreadable("too large"));
    }
    let mut writer = BufWriter::new(io::stdout().lock());
    let written = format::write_text(&document, &mut TextOutput::new(&mut writer, INDEXED_TEXT_OCTETS));
    writer.flush()?;
    written
}

/// Limits the memory and CPU time of this process, and denies it files, sockets and other processes. This cannot
/// be undone.
pub fn confine() -> io::Result<()> {
    limit_resources()?;
    // Documents are read even if the kernel has no seccomp. `sterna doctor` reports that.
    let _ = sandbox::enter();
    Ok(())
}

fn limit_resources() -> rustix::io::Result<()> {
    let limits = [
        (Resource::Core, 0),
        (Resource::Fsize, 0),
        (Resource::Cpu, DOCUMENT_CPU.as_secs()),
        (Resource::Data, DOCUMENT_MEMORY_OCTETS),
    ];
    for (resource, limit) in limits {
        setrlimit(resource, Rlimit { current: Some(limit), maximum: Some(limit) })?;
    }
    nice(NICENESS).map(drop)
}
