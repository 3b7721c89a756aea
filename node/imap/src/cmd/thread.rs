//! THREAD and UID THREAD (RFC 5256). Builds the threads from precomputed per-message values (a `Column`).
//! These values are all numbers: message identifiers and subjects are stored as hashes.

use std::sync::Arc;

use super::column_loader::{ColumnLoader, Coverage, IMAP_OFFLOAD_MESSAGES};
use super::context::CommandContext;
use super::memory::grow;
use super::message_loader::MessageLoader;
use super::pacer::compute_if;
use super::search;
use super::thread_tree::{ThreadTree, ThreadWriter};
use crate::codec::sort::Thread;
use crate::columns::{ColumnKind, ThreadMessage};
use crate::response::{CommandResult, StatusResponse};

/// Searches, then answers with `THREAD`.
pub(super) async fn run(call: &mut CommandContext<'_>, thread: &Thread) -> CommandResult {
    let found = search::matching_or_reset(call, &thread.search).await?;
    let known = Arc::clone(&call.session.selected().client_view);
    let source = MessageLoader { context: call.context, account: call.account(), mailbox: call.mailbox() };
    let loader = ColumnLoader { source, known: &known, coverage: Coverage::Whole };
    let (mut columns, mut held) = loader.load(Some(call), &[ColumnKind::Thread], &found).await?;
    let column = columns.remove(0);
    let needed = column.entries(&found).map(|(at, _)| {
        let references = ThreadMessage::references_in(column.value(at));
        size_of::<ThreadMessage>()
            + ThreadTree::OCTETS_PER_MESSAGE
            + references * ThreadTree::OCTETS_PER_REFERENCE
    });
    let needed = needed.sum::<usize>();
    let octets = held.octets() + needed;
    grow(&mut held, octets).await?;
    let algorithm = thread.algorithm;
    // A reference takes about as long to link as a message.
    let is_long =
        needed / (size_of::<ThreadMessage>() + ThreadTree::OCTETS_PER_MESSAGE) >= IMAP_OFFLOAD_MESSAGES;
    let threading = compute_if(is_long, move || {
        let messages = column.entries(&found).map(|(at, uid)| ThreadMessage::decode(uid, column.value(at)));
        let messages: Vec<_> = messages.collect();
        let uids: Vec<_> = messages.iter().map(|message| message.uid).collect();
        (ThreadTree::new(messages, algorithm), uids)
    });
    let (tree, uids) = threading.await;
    call.out.buffer.extend_from_slice(b"* THREAD");
    let mut writer = ThreadWriter::begin(&tree, call.out.buffer);
    let number = |message: u32| match thread.search.uid {
        true => uids[message as usize].get(),
        false => known.sequence_of(uids[message as usize]).unwrap_or(0),
    };
    while writer.step(call.out.buffer, &number) {
        call.out.drain().await?;
    }
    call.out.buffer.extend_from_slice(b"\r\n");
    Ok(StatusResponse::ok("THREAD completed"))
}
