//! `Email/get` (RFC 8621 §4.2).

use std::collections::HashSet;

use bytes::Bytes;
use futures::future::try_join_all;
use serde::Deserialize;
use serde_json::{Map, Value};
use sterna_node_mailbox::message_loader::{LoadedSummary, MessageLoader, MessageRecords};
use sterna_node_mailbox::read_ahead::ReadAhead;
use sterna_storage_bodies::ReadMemory as _;
use sterna_storage_mail::mailstore::{MessageMetadata, MessageReader};
use sterna_storage_types::{MailboxKey, Result};

use super::messages::Messages;
use super::properties::{EmailProperties, MessageView, PropertyArguments};
use super::results::{all_emails, ids_of};
use crate::mime::message_octets::MessageOctets;
use crate::objects::{JMAP_OBJECTS_IN_GET, object_of};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::json_size::SMALL_OBJECT_OCTETS;
use crate::protocol::request_budget::Output;
use crate::protocol::{dates, keywords};
use crate::request::{Request, arguments};
use crate::store::blobs::BlobId;
use crate::store::emails::{Email, JMAP_PARALLEL_READS, Mail};
use crate::store::folders::Folders;

#[derive(Deserialize)]
struct Arguments {
    ids: Option<Vec<String>>,
    #[serde(flatten)]
    properties: PropertyArguments,
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { ids, properties } = arguments(given)?;
    let properties = EmailProperties::new(properties, true)?;
    let seal = request.seal().await?;
    let mail = request.mail().await?;
    let state = mail.email_state(&seal);
    let Mail { folders, mut index } = mail;
    let wanted = match ids {
        Some(ids) => ids,
        None => {
            let all = Box::pin(all_emails(request, &mut index, false)).await?;
            ids_of(request, &mut index, &all).await?.iter().map(|(_, id)| id.to_string()).collect()
        }
    };
    if wanted.len() > JMAP_OBJECTS_IN_GET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let mut known = Vec::new();
    let mut not_found = Vec::new();
    let mut seen = HashSet::new();
    for id in wanted.iter().filter(|id| seen.insert(*id)) {
        match request.resolve(id).and_then(|id| id.parse::<EmailId>().ok()) {
            Some(id) => known.push(id),
            None => not_found.push(id.clone()),
        }
    }
    let mut finder = request.finder().in_index(index);
    let emails = finder.find(&known).await?;
    let missing =
        known.iter().zip(&emails).filter(|(_, email)| email.is_none()).map(|(id, _)| id.to_string());
    not_found.extend(missing);
    let emails = emails.into_iter().flatten().collect::<Vec<_>>();
    let output = request.budget.output();
    let writer = EmailWriter { request, properties: &properties, folders: &folders, output: &output };
    let list = Box::pin(writer.list(&emails)).await?;
    if let Some(index) = finder.into_index() {
        request.passed.leave(Mail { folders, index });
    }
    Ok(object_of([
        ("accountId", ids::account(request.id()).into()),
        ("state", state.into()),
        ("list", list.into()),
        ("notFound", not_found.into()),
    ]))
}

/// Writes the requested properties of Emails.
#[derive(Clone, Copy)]
pub(super) struct EmailWriter<'w, 'c> {
    pub(super) request: &'w Request<'c>,
    pub(super) properties: &'w EmailProperties,
    pub(super) folders: &'w Folders,
    /// Is charged for the values.
    pub(super) output: &'w Output,
}

/// What has become of an Email.
pub(super) enum Attempt {
    Written(Value),
    Damaged,
    /// Its message must be opened first. Has the stored form of its summary, if that was loaded.
    Unread(Option<Bytes>),
}

impl Attempt {
    fn take_summary(&mut self) -> Option<Bytes> {
        match self {
            Self::Unread(summary) => summary.take(),
            Self::Written(_) | Self::Damaged => None,
        }
    }
}

impl EmailWriter<'_, '_> {
    /// Returns the objects of these Emails. Whether a message must be read can depend on its summary, so all are
    /// first tried without it. The summaries are kept for the second attempt as far as memory is free.
    async fn list(&self, emails: &[Email]) -> MethodResult<Vec<Value>> {
        let mut attempts = Vec::with_capacity(emails.len());
        let mut memory = ReadAhead::new(self.request.context.mailboxes().budget);
        let mut kept_octets = 0;
        for step in emails.chunks(JMAP_PARALLEL_READS) {
            let summaries = self.first_summaries(step).await?;
            let writes: Vec<_> =
                step.iter().zip(summaries).map(|(email, stored)| self.attempt(email, None, stored)).collect();
            for mut attempt in try_join_all(writes).await? {
                if let Attempt::Unread(Some(summary)) = &attempt {
                    kept_octets += summary.len() as u64;
                    let has_room = memory.resize(kept_octets) >= kept_octets;
                    // A slice would keep its whole block in memory.
                    attempt = Attempt::Unread(has_room.then(|| Bytes::copy_from_slice(summary)));
                }
                attempts.push(attempt);
            }
        }
        let unread: Vec<_> =
            (0..emails.len()).filter(|at| matches!(attempts[*at], Attempt::Unread(_))).collect();
        let records: Vec<_> = unread.iter().map(|at| &emails[*at].record).collect();
        let mut messages = Messages::new(self.request, self.properties, &records).await;
        for step in unread.chunks(JMAP_PARALLEL_READS) {
            let (opened, _held) = messages.open(step.len(), &self.request.budget).await?;
            let writes: Vec<_> = step
                .iter()
                .zip(opened)
                .map(|(at, message)| self.attempt(&emails[*at], Some(message), attempts[*at].take_summary()))
                .collect();
            for (at, attempt) in step.iter().zip(try_join_all(writes).await?) {
                attempts[*at] = attempt;
            }
        }
        drop((messages, memory));
        // `/get` has no error for one object, and `notFound` would mean that it was deleted. The call still
        // fails if that withholds no intact Email, as when a client opens a draft in order to replace it.
        let has_intact = attempts.iter().any(|attempt| matches!(attempt, Attempt::Written(_)));
        let mut list = Vec::with_capacity(emails.len());
        for (email, mut attempt) in emails.iter().zip(attempts) {
            if has_intact && matches!(attempt, Attempt::Damaged) {
                let properties = &self.properties.for_damaged();
                attempt = EmailWriter { properties, ..*self }.attempt(email, None, None).await?;
            }
            let Attempt::Written(object) = attempt else {
                return Err(MethodError::new(ErrorType::ServerFail));
            };
            list.push(object);
        }
        Ok(list)
    }

    /// Reads the summaries together, if the first attempts need them.
    async fn first_summaries(&self, emails: &[Email]) -> Result<Vec<Option<Bytes>>> {
        if !self.properties.needs_summary() || self.properties.always_needs_octets() {
            return Ok(vec![None; emails.len()]);
        }
        let account = self.request.id();
        let places: Vec<_> = emails
            .iter()
            .map(|email| (MailboxKey { account, mailbox: email.record.mailbox }, email.record.uid))
            .collect();
        self.request.store().intact_summaries_with_expunged(&places).await
    }

    /// Writes an Email. `message` is the result of opening it, if that was done. `stored` is its summary,
    /// if that was read already.
    pub(super) async fn attempt(
        &self,
        email: &Email,
        message: Option<Result<MessageReader>>,
        stored: Option<Bytes>,
    ) -> MethodResult<Attempt> {
        match Box::pin(self.write(email, message, stored)).await {
            Err(error) if error.is_damage() => {
                let MessageMetadata { account, mailbox, uid, .. } = email.record;
                // Meaning: the client did not get the text of this message.
                // Remedy: run `sterna bodies verify --read`.
                tracing::error!(%account, %mailbox, %uid, "JMAP cannot read a damaged message");
                Ok(Attempt::Damaged)
            }
            written => written,
        }
    }

    async fn write(
        &self,
        email: &Email,
        message: Option<Result<MessageReader>>,
        mut stored: Option<Bytes>,
    ) -> MethodResult<Attempt> {
        let Self { request, properties, folders, output } = *self;
        let reader = message.transpose()?;
        if reader.is_none() && properties.always_needs_octets() {
            return Ok(Attempt::Unread(None));
        }
        let mut out = Map::new();
        out.insert("id".to_owned(), email.id.to_string().into());
        if properties.needs_summary() {
            // A summary that is too large to be stored is computed from the body.
            let loaded;
            let summary = match load_summary(request, email, stored.take()).await {
                Ok(summary) => {
                    loaded = summary;
                    stored = Some(loaded.stored().clone());
                    loaded.get().or_else(|error| properties.summary_after(error.into()))?
                }
                Err(error) => properties.summary_after(error)?,
            };
            if reader.is_none() && properties.needs_octets(&summary) {
                return Ok(Attempt::Unread(stored));
            }
            output.add(properties.names_octets()).await?;
            let added = u64::from(email.record.local_header_octets);
            let octets =
                reader.as_ref().map_or(MessageOctets::None, |reader| MessageOctets::Stored(reader, added));
            let blob = BlobId::message(email.id).to_string();
            MessageView { summary: &summary, octets, blob: &blob, output }
                .write(properties, &mut out)
                .await?;
        } else {
            output.add(properties.names_octets()).await?;
        }
        for name in &properties.metadata {
            let value = match &**name {
                "blobId" => BlobId::message(email.id).to_string().into(),
                "threadId" => email.thread.to_string().into(),
                "mailboxIds" => {
                    output
                        .build(email.copies.len() * SMALL_OBJECT_OCTETS, || mailbox_ids(folders, email))
                        .await?
                }
                "keywords" => {
                    let flags = email.flags();
                    output
                        .build((flags.keywords.len() + 1) * SMALL_OBJECT_OCTETS, || {
                            keywords::to_value(&flags)
                        })
                        .await?
                }
                "size" => email.record.size_octets.into(),
                "receivedAt" => dates::utc(email.record.internal_date).into(),
                _ => continue,
            };
            out.insert(name.clone(), value);
        }
        Ok(Attempt::Written(Value::Object(out)))
    }
}

async fn load_summary(
    request: &Request<'_>,
    email: &Email,
    stored: Option<Bytes>,
) -> MethodResult<LoadedSummary> {
    let mailbox = email.record.mailbox;
    let uid = email.record.uid;
    let loader = MessageLoader { context: request.context.mailboxes(), account: request.id(), mailbox };
    let message = MessageRecords { uid, record: Some(email.record.clone()), summary: stored };
    loader.summary(&message).await?.ok_or_else(|| MethodError::new(ErrorType::ServerUnavailable))
}

fn mailbox_ids(folders: &Folders, email: &Email) -> Value {
    let ids = email.copies.iter().filter_map(|copy| folders.of(copy.mailbox)).map(|folder| folder.id.clone());
    let ids: Map<String, Value> = ids.map(|id| (id, true.into())).collect();
    ids.into()
}
