//! THREAD and UID THREAD (RFC 5256).

use std::sync::Arc;

use sterna_node_mailbox::progress::Progress;
use sterna_node_mailbox::thread::{ThreadStep, Threads};

use super::context::CommandContext;
use super::search;
use crate::codec::sort::Thread;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};

/// Searches, then answers with `THREAD`.
pub(super) async fn run(context: &mut CommandContext<'_>, thread: &Thread) -> CommandResult {
    let found = search::matching_or_reset(context, &thread.search).await?;
    let known = Arc::clone(&context.session.selected().client_view);
    let loader = context.loader();
    let threads =
        Threads::build(loader, &known, found, thread.algorithm, &mut Progress::new(context)).await?;
    context.out.buffer.extend_from_slice(b"* THREAD");
    // A space precedes the first list, and follows each message that has children.
    let mut needs_space = true;
    for step in threads.steps() {
        let out = &mut *context.out.buffer;
        if needs_space && step != ThreadStep::Close {
            out.push(b' ');
        }
        needs_space = matches!(step, ThreadStep::Message(_));
        match step {
            ThreadStep::Open => out.push(b'('),
            ThreadStep::Message(uid) if thread.search.uid => writer::number(out, uid.get().into()),
            ThreadStep::Message(uid) => writer::number(out, known.sequence_of(uid).unwrap_or(0).into()),
            ThreadStep::Close => out.push(b')'),
        }
        context.out.drain().await?;
    }
    context.out.buffer.extend_from_slice(b"\r\n");
    Ok(StatusResponse::ok("THREAD completed"))
}
