//! FETCH and UID FETCH (RFC 9051 §6.4.5, RFC 7162 §3.1.4).

use std::collections::BTreeMap;
use std::sync::Arc;

use sterna_gateway_message::Summary;
use sterna_node_mailbox::message_loader::{
    LoadedSummary, MessageLoader, MessageRecords, RequiredData, batches,
};
use sterna_node_mailbox::object_id;
use sterna_node_mailbox::pacer::Pacer;
use sterna_storage_mail::mailstore::{
    Extent, FlagChange, MessageEntry, MessageMetadata, MessageReader, Rights, Snapshot, StoreFlags,
    WantedMessages,
};
use sterna_storage_types::{Flags, ModSeq, SystemFlag, Uid, UidSet};

use super::binary::EncodedPart;
use super::context::CommandContext;
use super::fetch_source::{FetchSource, LoadedBatch};
use super::{resync, section, thread_id};
use crate::codec::command::{Fetch, FetchItem, SectionName, SectionText};
use crate::codec::sequence_set::SequenceSet;
use crate::codec::{date, message_data, writer};
use crate::output::IMAP_BULK_OUTPUT_OCTETS;
use crate::response::{CommandError, CommandResult, StatusResponse};
use crate::session::Enabled;
use crate::session::selected::{Expunges, open_fetch, write_flags};

/// A FETCH keeps the text of at most this many sets of flags, each with at most [`CACHED_KEYWORDS`] keywords.
const CACHED_FLAG_SETS: usize = 256;
const CACHED_KEYWORDS: usize = 4;
/// Maximum messages of a FETCH that come with its read version. More would seldom fit into the leader's reply.
const PREPARED_MESSAGES: usize = 64;

/// What a FETCH needs, derived once from its items.
struct Plan {
    items: Vec<FetchItem>,
    wanted: RequiredData,
    /// How much of the message's octets is read, if any.
    extent: Option<Extent>,
    /// Whether nothing but the message's header is read of them.
    reads_only_header: bool,
    /// Whether `\Seen` is set.
    sets_seen: bool,
}

impl Plan {
    /// Creates the plan and adds the implied items. UID FETCH implies UID, and CHANGEDSINCE implies MODSEQ.
    /// Once CONDSTORE is enabled, FLAGS implies MODSEQ too.
    fn new(fetch: &Fetch, enabled: Enabled, keeps_unseen: bool) -> Self {
        let mut items: Vec<FetchItem> = Vec::with_capacity(fetch.items.len() + 2);
        // UIDFETCH responses begin with the UID.
        if fetch.uid && !enabled.uid_only {
            items.push(FetchItem::Uid);
        }
        for item in &fetch.items {
            if !items.contains(item) {
                items.push(item.clone());
            }
        }
        let tracked = enabled.condstore && items.contains(&FetchItem::Flags);
        if (tracked || fetch.changed_since.is_some()) && !items.contains(&FetchItem::ModSeq) {
            items.push(FetchItem::ModSeq);
        }
        let any = |test: fn(&FetchItem) -> bool| items.iter().any(test);
        let octets = any(reads_octets);
        let summaries = any(|item| match item {
            FetchItem::Envelope | FetchItem::Structure { .. } | FetchItem::Preview => true,
            FetchItem::Section { section, .. } => section::needs_structure(section),
            FetchItem::Binary { .. } | FetchItem::BinarySize { .. } => true,
            _ => false,
        });
        let in_record = |item: &FetchItem| {
            use FetchItem::{EmailId, InternalDate, SaveDate, Size, ThreadId};
            matches!(item, InternalDate | Size | SaveDate | EmailId | ThreadId)
        };
        let records = octets || any(in_record);
        let sets_seen = !keeps_unseen && any(sets_seen);
        let extent = octets.then(|| if any(reads_all) { Extent::Whole } else { Extent::Start });
        let reads_only_header = octets && !any(|item| reads_octets(item) && !is_in_header(item));
        Self { wanted: RequiredData { records, summaries }, extent, reads_only_header, sets_seen, items }
    }
}

/// Whether returning the item sets `\Seen`, if the user may change that flag.
fn sets_seen(item: &FetchItem) -> bool {
    matches!(item, FetchItem::Section { peek: false, .. } | FetchItem::Binary { peek: false, .. })
}

fn reads_octets(item: &FetchItem) -> bool {
    matches!(item, FetchItem::Section { .. } | FetchItem::Binary { .. } | FetchItem::BinarySize { .. })
}

/// Whether the item is the header of the message, or some of its fields.
fn is_in_header(item: &FetchItem) -> bool {
    let FetchItem::Section { section, .. } = item else { return false };
    section.part.is_empty() && matches!(section.text, Some(SectionText::Header | SectionText::Fields { .. }))
}

/// Whether the item contains the whole message, or all that follows its header.
fn reads_all(item: &FetchItem) -> bool {
    match item {
        FetchItem::Section { section, partial: None, .. } => {
            section.part.is_empty() && matches!(section.text, None | Some(SectionText::Text))
        }
        FetchItem::Binary { part, partial: None, .. } => part.is_empty(),
        _ => false,
    }
}

/// Answers FETCH. A message that another session has expunged may still be in the client's view. Such a
/// message is returned as long as the store keeps it.
pub(super) async fn run(context: &mut CommandContext<'_>, fetch: &Fetch) -> CommandResult {
    if fetch.vanished && !context.session.enabled.qresync {
        return Err(StatusResponse::bad("ENABLE QRESYNC first").into());
    }
    if fetch.changed_since.is_some() || fetch.items.contains(&FetchItem::ModSeq) {
        context.enable_condstore();
    }
    let wanted = wanted_messages(context, fetch);
    context.refresh_before(wanted).await?;
    let mut uids = context.session.selected().resolve_set(&fetch.set, fetch.uid)?;
    let _held = context.hold_for(&uids).await?;
    if fetch.vanished {
        send_vanished(context, fetch).await?;
    }
    let known = &context.session.selected().client_view;
    if let Some(range) = fetch.partial {
        uids = range.page(&known.messages_in(&uids).map(|message| message.uid).collect());
    }
    if let Some(since) = fetch.changed_since {
        uids =
            known.changed_since(since).map(|message| message.uid).filter(|uid| uids.contains(*uid)).collect();
    }
    let selected = context.session.selected();
    let keeps_unseen = selected.read_only || !selected.rights.contains(Rights::SEEN);
    let plan = Plan::new(fetch, context.session.enabled, keeps_unseen);
    if plan.wanted == RequiredData::default() {
        from_view(context, &plan, &uids).await?;
        return Ok(StatusResponse::ok("FETCH completed"));
    }
    let mut failure = None;
    let is_bulk = plan.extent.is_some() && uids.len() > 1;
    let buffer = is_bulk.then(|| context.imap.budget.try_reserve_optional(IMAP_BULK_OUTPUT_OCTETS)).flatten();
    if buffer.is_some() {
        context.out.begin_large_writes();
    }
    let mut source = FetchSource::new(context, &uids, plan.wanted, plan.extent).await;
    if is_bulk && plan.reads_only_header {
        source.read_only_headers();
    }
    let mut pacer = Pacer::new();
    while let Some(batch) = source.next_batch().await? {
        pacer.step().await;
        let refused = from_store(context, &plan, &mut source, &batch).await?;
        failure = failure.or(refused);
    }
    context.out.end_large_writes().await?;
    match failure {
        Some(status) => Err(status.into()),
        None => Ok(StatusResponse::ok("FETCH completed")),
    }
}

/// Returns what the command reads of its first batch, if that saves round trips.
fn wanted_messages(context: &mut CommandContext<'_>, fetch: &Fetch) -> Option<WantedMessages> {
    if !context.imap.store.gains_by_preparing() || fetch.changed_since.is_some() || fetch.partial.is_some() {
        return None;
    }
    let Plan { wanted, extent, .. } = Plan::new(fetch, context.session.enabled, true);
    if wanted == RequiredData::default() {
        return None;
    }
    let uids = context.session.selected().resolve_set(&fetch.set, fetch.uid).ok()?;
    let known = &context.session.selected().client_view;
    if known.messages_in(&uids).nth(PREPARED_MESSAGES).is_some() {
        return None;
    }
    let batch = batches(known, &uids).into_iter().next()?;
    let is_single = batch.uids.len() == 1;
    Some(WantedMessages {
        is_range: !is_single && !batch.is_scattered,
        with_summaries: is_single || wanted.summaries || extent.is_some(),
        with_bodies: extent.is_some(),
        uids: batch.uids,
    })
}

/// Reports which messages of the set were expunged since the given MODSEQ (RFC 7162 §3.2.6). Here `*` also
/// covers UIDs above that of the last existing message, because an expunged message may have had a higher
/// UID.
async fn send_vanished(context: &mut CommandContext<'_>, fetch: &Fetch) -> CommandResult<()> {
    let known = Arc::clone(&context.session.selected().client_view);
    let uids = match &fetch.set {
        SequenceSet::Saved => UidSet::clone(&context.session.selected().saved_result),
        set => set.resolve(known.uid_next - 1),
    };
    let since = fetch.changed_since.unwrap_or(ModSeq(0));
    let vanished = resync::vanished_since(context, &known, &uids, since, 0).await?;
    resync::write_vanished(context, &vanished).await
}

/// Answers from the in-memory view of the mailbox, without reading the store. Each distinct set of flags is
/// formatted once, unless it has many keywords.
async fn from_view(context: &mut CommandContext<'_>, plan: &Plan, uids: &UidSet) -> CommandResult<()> {
    let known = Arc::clone(&context.session.selected().client_view);
    let enabled = context.session.enabled;
    let recent = if enabled.rev2 { UidSet::new() } else { context.session.selected().recent.clone() };
    let mut written: Vec<Option<Box<[u8]>>> = vec![None; known.flag_set_count().min(CACHED_FLAG_SETS)];
    let is_cached = |message: MessageEntry<'_>| {
        (message.flags_id.0 as usize) < CACHED_FLAG_SETS
            && message.flags.keywords.len() <= CACHED_KEYWORDS
            && !recent.contains(message.uid)
    };
    for message in known.messages_in(uids) {
        let out = &mut *context.out.buffer;
        open_fetch(out, message, enabled);
        for (position, item) in plan.items.iter().enumerate() {
            if position > 0 {
                out.push(b' ');
            }
            match item {
                FetchItem::Flags if is_cached(message) => {
                    let flags = written[message.flags_id.0 as usize].get_or_insert_with(|| {
                        let mut text = b"FLAGS ".to_vec();
                        write_flags(&mut text, message.flags, false);
                        text.into()
                    });
                    out.extend_from_slice(flags);
                }
                FetchItem::Uid => write_uid(out, message),
                item => from_message(out, item, message, recent.contains(message.uid)),
            }
        }
        out.extend_from_slice(b")\r\n");
        if context.out.is_full() {
            context.out.flush().await?;
        }
    }
    Ok(())
}

#[inline]
fn write_uid(out: &mut Vec<u8>, message: MessageEntry<'_>) {
    out.extend_from_slice(b"UID ");
    writer::number(out, u64::from(message.uid.get()));
}

/// Writes an item that can be answered from the view.
fn from_message(out: &mut Vec<u8>, item: &FetchItem, message: MessageEntry<'_>, is_recent: bool) {
    match item {
        FetchItem::Uid => write_uid(out, message),
        FetchItem::Flags => {
            out.extend_from_slice(b"FLAGS ");
            write_flags(out, message.flags, is_recent);
        }
        FetchItem::ModSeq => {
            out.extend_from_slice(b"MODSEQ (");
            writer::number(out, message.modseq.0);
            out.push(b')');
        }
        _ => {}
    }
}

/// Writes the responses for the messages of a batch. Returns the first failure; the other messages are still
/// sent.
async fn from_store(
    context: &mut CommandContext<'_>,
    plan: &Plan,
    source: &mut FetchSource<'_>,
    loaded: &LoadedBatch,
) -> CommandResult<Option<StatusResponse>> {
    let known = Arc::clone(&context.session.selected().client_view);
    let mut failure = None;
    let mut given = UidSet::new();
    let LoadedBatch { batch, messages, .. } = loaded;
    let loader = source.loader;
    let user = context.user();
    let threads = match plan.items.contains(&FetchItem::ThreadId) {
        true => Some(Box::pin(thread_id::of_messages(loader, user, &batch.uids)).await?),
        false => None,
    };
    let threads = threads.as_ref();
    let mut pacer = Pacer::new();
    for records in messages {
        pacer.step().await;
        let reader = match &records.record {
            Some(record) => source.open(record).await,
            None => None,
        };
        match (FetchResponse { plan, records, loader, known: &known, threads }).write(context, reader).await {
            Ok(WriteResult { text, refused }) => {
                failure = failure.or(refused);
                if text {
                    given.insert(records.uid);
                }
            }
            Err(CommandError::Refused(status)) => failure = failure.or(Some(status)),
            Err(error) => return Err(error),
        }
    }
    match mark_seen(context, &known, &given).await {
        Err(CommandError::Refused(status)) => Ok(failure.or(Some(status))),
        marked => marked.map(|()| failure),
    }
}

/// Sets `\Seen` on messages after their text was sent, and reports the new flags (RFC 9051 §6.4.5).
async fn mark_seen(context: &mut CommandContext<'_>, known: &Snapshot, given: &UidSet) -> CommandResult<()> {
    let is_unseen = |message: &MessageEntry<'_>| !message.flags.contains(SystemFlag::Seen);
    let unseen: UidSet = known.messages_in(given).filter(is_unseen).map(|message| message.uid).collect();
    if unseen.is_empty() {
        return Ok(());
    }
    let change = FlagChange::Add(Flags::system(&[SystemFlag::Seen]));
    let mailbox = context.session.selected().key();
    let own_seen = context.session.selected().view.own_seen();
    let store = StoreFlags { uids: &unseen, change: &change, unchanged_since: None, own_seen };
    context.imap.store.store_flags_of(mailbox, store).await?;
    context.try_refresh_and_send(Expunges::Defer).await
}

/// Writes the FETCH response of one message.
struct FetchResponse<'a> {
    plan: &'a Plan,
    records: &'a MessageRecords,
    loader: MessageLoader<'a>,
    known: &'a Snapshot,
    /// The Thread of each message that is not expunged, if THREADID is requested.
    threads: Option<&'a BTreeMap<Uid, u64>>,
}

/// What was written for a message.
struct WriteResult {
    /// Whether the response includes message text, so that `\Seen` must be set.
    text: bool,
    /// Why an item was left out.
    refused: Option<StatusResponse>,
}

impl WriteResult {
    fn nothing(refused: Option<StatusResponse>) -> Self {
        Self { text: false, refused }
    }
}

/// Data that was read before the first octet of the response is written.
struct FetchInput {
    record: Option<MessageMetadata>,
    reader: Option<MessageReader>,
    summarized: Option<LoadedSummary>,
}

/// A message with all the data from which its FETCH items are written.
#[derive(Clone, Copy)]
struct MessageData<'a> {
    entry: MessageEntry<'a>,
    input: &'a FetchInput,
    summary: Option<&'a Summary<'a>>,
}

impl FetchResponse<'_> {
    /// First does all reads that can fail, and only then writes the response.
    async fn write(
        &self,
        context: &mut CommandContext<'_>,
        reader: Option<sterna_storage_types::Result<MessageReader>>,
    ) -> CommandResult<WriteResult> {
        let Some(message) = self.known.by_uid(self.records.uid) else {
            return Ok(WriteResult::nothing(None));
        };
        let gone = || StatusResponse::no("EXPUNGEISSUED", "Some of the messages are gone");
        let record = self.records.record.clone();
        let lacks_thread = self.threads.is_some_and(|threads| !threads.contains_key(&message.uid));
        if self.plan.wanted.records && record.is_none() || lacks_thread {
            return Ok(WriteResult::nothing(Some(gone())));
        }
        let reader = reader.transpose()?;
        let summarized = match self.plan.wanted.summaries {
            true => Some(self.loader.summary(self.records).await?.ok_or_else(gone)?),
            false => None,
        };
        let input = FetchInput { record, reader, summarized };
        self.write_items(context, message, &input).await
    }

    async fn write_items(
        &self,
        context: &mut CommandContext<'_>,
        message: MessageEntry<'_>,
        input: &FetchInput,
    ) -> CommandResult<WriteResult> {
        let summary = match &input.summarized {
            Some(summarized) => Some(summarized.get()?),
            None => None,
        };
        let data = MessageData { entry: message, input, summary: summary.as_ref() };
        let start = context.out.buffer.len();
        open_fetch(context.out.buffer, message, context.session.enabled);
        let mut given = WriteResult::nothing(None);
        let mut separator = "";
        let mut pacer = Pacer::new();
        for item in &self.plan.items {
            if reads_octets(item) {
                pacer.step().await;
            }
            // An item is rejected before any of it is sent, so the other items are still returned.
            let before = context.out.buffer.len();
            match self.write_item(context, item, separator, data).await {
                Ok(()) => {
                    separator = " ";
                    given.text |= self.plan.sets_seen && sets_seen(item);
                }
                Err(CommandError::Refused(status)) => {
                    context.out.buffer.truncate(before);
                    given.refused = Some(status);
                }
                Err(error) => return Err(error),
            }
        }
        match separator {
            // A response needs at least one item (RFC 9051 §9 `msg-att`), so a response without items is
            // dropped.
            "" => context.out.buffer.truncate(start),
            _ => context.out.buffer.extend_from_slice(b")\r\n"),
        }
        // The response is sent while the memory for the summary is still reserved.
        context.out.drain().await?;
        Ok(given)
    }

    async fn write_item(
        &self,
        context: &mut CommandContext<'_>,
        item: &FetchItem,
        separator: &str,
        data: MessageData<'_>,
    ) -> CommandResult<()> {
        if reads_octets(item) {
            return self.write_octets(context, item, separator, data).await;
        }
        let MessageData { entry: message, input, summary } = data;
        let is_recent = !context.session.enabled.rev2 && context.session.selected().is_recent(message.uid);
        let out = &mut *context.out.buffer;
        out.extend_from_slice(separator.as_bytes());
        match (item, &input.record, summary) {
            (FetchItem::InternalDate, Some(record), _) => {
                out.extend_from_slice(b"INTERNALDATE ");
                date::write_date_time(out, record.internal_date);
            }
            (FetchItem::Size, Some(record), _) => {
                out.extend_from_slice(b"RFC822.SIZE ");
                writer::number(out, record.size_octets);
            }
            (FetchItem::SaveDate, Some(record), _) => {
                out.extend_from_slice(b"SAVEDATE ");
                date::write_date_time(out, record.save_date);
            }
            (FetchItem::EmailId, Some(record), _) => {
                let local_header = context.imap.store.local_header(record).await?;
                let id = object_id::email(record, &local_header);
                writer::text(out, format_args!("EMAILID ({id})"));
            }
            (FetchItem::ThreadId, ..) => {
                let thread = self.threads.and_then(|threads| threads.get(&message.uid)).copied();
                writer::text(
                    out,
                    format_args!("THREADID ({})", object_id::thread(thread.unwrap_or_default())),
                );
            }
            (FetchItem::Preview, _, Some(summary)) => {
                out.extend_from_slice(b"PREVIEW ");
                writer::string(out, summary.preview.as_bytes());
            }
            (FetchItem::Envelope, _, Some(summary)) => {
                out.extend_from_slice(b"ENVELOPE ");
                message_data::envelope(out, &summary.envelope);
            }
            (FetchItem::Structure { extended }, _, Some(summary)) => {
                out.extend_from_slice(if *extended { b"BODYSTRUCTURE " } else { b"BODY " });
                message_data::structure(out, &summary.structure, *extended);
            }
            _ => from_message(out, item, message, is_recent),
        }
        Ok(())
    }

    /// Writes an item that is read from the message's octets.
    async fn write_octets(
        &self,
        context: &mut CommandContext<'_>,
        item: &FetchItem,
        separator: &str,
        data: MessageData<'_>,
    ) -> CommandResult<()> {
        let MessageData { input, summary, .. } = data;
        let (Some(record), Some(reader)) = (&input.record, &input.reader) else { return Ok(()) };
        let prefix = u64::from(record.local_header_octets);
        let structure = summary.map(|summary| &summary.structure);
        match item {
            FetchItem::Section { section, name, partial, .. } => {
                let needed = structure.filter(|_| section::needs_structure(section));
                let content = section::find(section, needed, reader, prefix, &context.imap.budget).await?;
                context.out.buffer.extend_from_slice(separator.as_bytes());
                write_section_name(context.out.buffer, item, *name);
                section::write(context, content, *partial, reader).await
            }
            FetchItem::Binary { part, partial, .. } => {
                let encoded =
                    structure.and_then(|structure| EncodedPart::find(structure, part, prefix, reader));
                if let Some(encoded) = &encoded {
                    encoded.decoder()?;
                }
                context.out.buffer.extend_from_slice(separator.as_bytes());
                write_binary_name(context.out.buffer, "BINARY", part);
                match encoded {
                    Some(encoded) => encoded.write(context, *partial, reader).await,
                    None => section::write(context, section::Content::Absent, *partial, reader).await,
                }
            }
            FetchItem::BinarySize { part } => {
                let encoded =
                    structure.and_then(|structure| EncodedPart::find(structure, part, prefix, reader));
                let octets = match encoded {
                    Some(encoded) => encoded.size(reader, &context.imap.budget).await?,
                    None => 0,
                };
                context.out.buffer.extend_from_slice(separator.as_bytes());
                write_binary_name(context.out.buffer, "BINARY.SIZE", part);
                writer::text(context.out.buffer, format_args!(" {octets}"));
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

fn write_section_name(out: &mut Vec<u8>, item: &FetchItem, name: SectionName) {
    match (name, item) {
        (SectionName::Rfc822, _) => out.extend_from_slice(b"RFC822"),
        (SectionName::Rfc822Header, _) => out.extend_from_slice(b"RFC822.HEADER"),
        (SectionName::Rfc822Text, _) => out.extend_from_slice(b"RFC822.TEXT"),
        (SectionName::Body, FetchItem::Section { section, .. }) => {
            out.extend_from_slice(b"BODY[");
            section.write(out);
            out.push(b']');
        }
        (SectionName::Body, _) => {}
    }
}

fn write_binary_name(out: &mut Vec<u8>, name: &str, part: &[u32]) {
    out.extend_from_slice(name.as_bytes());
    out.push(b'[');
    for (position, number) in part.iter().enumerate() {
        if position > 0 {
            out.push(b'.');
        }
        writer::number(out, u64::from(*number));
    }
    out.push(b']');
}
