//! Opens one mailbox when the node starts.
//!
//! The operating system loads each page of the program's code from the disk when the page is first used.
//! Without this module, the first SELECT after a start spends most of its time on about twenty such page
//! faults.

use std::sync::Arc;

use tracing::{Instrument as _, Span};

use super::cmd::context::CommandContext;
use super::cmd::dispatch;
use super::codec::parse;
use super::context::ImapContext;
use super::driver::Output;
use super::session::Session;

/// Runs `EXAMINE INBOX` for the oldest account and discards the responses. This changes nothing, and is
/// neither logged nor counted as a login. Returns whether the mailbox was opened.
pub async fn warm_up(context: &ImapContext) -> bool {
    let accounts = context.directory.accounts_by_id(None, 1).await;
    let Some(account) = accounts.ok().and_then(|mut accounts| accounts.pop()) else { return false };
    let Ok(command) = parse::command(b"a EXAMINE INBOX\r\n").command else { return false };
    let mut session = Session { account: Some(Arc::new(account)), ..Session::default() };
    let mut buffer = Vec::new();
    let out = Output::discarding(&mut buffer);
    let mut call = CommandContext { session: &mut session, context, out, tag: "a" };
    // The commands of real clients run inside a span. This command does the same, so that the code for spans
    // is loaded too.
    dispatch::run(&mut call, command).instrument(Span::none()).await.is_ok()
}
