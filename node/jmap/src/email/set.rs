//! `Email/set` (RFC 8621 §4.6): drafts, keywords, moves between mailboxes, deletion.
//!
//! Identical changes to many Emails are batched. For example, marking a thousand Emails as read takes only
//! one commit per mailbox.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::{Map, Value};
use sterna_gateway_checks::filters::learning::Moved;
use sterna_storage_stores::mailstore::{CopyTarget, FlagChange, KEYWORDS_PER_MESSAGE};
use sterna_storage_types::{FlagMask, Flags, MailboxId, MailboxKey, SystemFlag, Timestamp, UidSet};

use super::builder::EmailBuilder;
use super::new_email::{NewEmail, mailboxes, store};
use crate::objects::{SetArguments, SetResults};
use crate::protocol::dates;
use crate::protocol::error::{MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::keywords::{self, Flag};
use crate::request::{Request, arguments};
use crate::store::emails::Email;
use crate::store::folders::Folders;

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: SetArguments = arguments(given)?;
    let mail = request.mail().await?;
    let old = mail.email_state();
    let folders = mail.folders;
    given.check(&old)?;
    let mut results = SetResults::default();
    for (key, email) in given.create.unwrap_or_default() {
        match Box::pin(create(request, &folders, email)).await {
            Ok(created) => {
                let id = created["id"].as_str().unwrap_or_default().to_owned();
                request.created.insert(key.clone(), id);
                results.created.insert(key, created);
            }
            Err(error) => drop(results.not_created.insert(key, error.into_value())),
        }
    }
    let update = given.update.unwrap_or_default();
    if !update.is_empty() {
        Box::pin(update_all(request, &folders, update, &mut results)).await?;
    }
    let destroy = given.destroy.unwrap_or_default();
    if !destroy.is_empty() {
        Box::pin(destroy_all(request, destroy, &mut results)).await?;
    }
    let new = request.recent_mail().await?.email_state();
    Ok(results.into_value(&ids::account(request.id()), &old, &new))
}

async fn create(request: &Request<'_>, folders: &Folders, email: Value) -> Result<Value, SetError> {
    let Value::Object(mut email) = email else { return Err(SetError::invalid::<&str>([], "not an object")) };
    let mailboxes = mailboxes(request, folders, email.remove("mailboxIds").as_ref())?;
    let flags = match email.remove("keywords").filter(|value| !value.is_null()) {
        Some(value) => keywords::from_value(&value).ok_or_else(|| invalid_keywords("keywords"))?,
        None => Flags::default(),
    };
    let received = match email.remove("receivedAt").filter(|value| !value.is_null()) {
        Some(value) => {
            let date = value.as_str().and_then(dates::parse);
            date.ok_or_else(|| SetError::invalid(["receivedAt"], "not a date"))?
        }
        None => Timestamp::now(),
    };
    let context = request.context;
    let blobs = request.blobs();
    let builder = EmailBuilder::new(blobs, context.message_octets());
    let host = request.account.address.domain().to_string();
    let message = builder.build(email, &host).await?;
    let new = NewEmail { message, stored: None, mailboxes, flags, received };
    store(request, new).await
}

fn invalid_keywords(property: &str) -> SetError {
    SetError::invalid([property], "a keyword is not valid")
}

/// The keywords and mailboxes that an Email should have after an update.
struct Target {
    flags: Flags,
    mailboxes: BTreeSet<MailboxId>,
}

/// Applies a patch to the keywords and mailboxes of an Email.
fn patched(
    request: &Request<'_>,
    folders: &Folders,
    email: &Email,
    patch: Map<String, Value>,
) -> Result<Target, SetError> {
    let mut target =
        Target { flags: email.flags(), mailboxes: email.copies.iter().map(|copy| copy.mailbox).collect() };
    for (path, value) in patch {
        let invalid_patch = || SetError::new(ErrorType::InvalidPatch, format!("{path} must be true or null"));
        // The path is a JSON pointer, and is split into its tokens.
        let (property, key) = path.split_once('/').unwrap_or((&path, ""));
        let key = key.replace("~1", "/").replace("~0", "~");
        match (property, key.as_str()) {
            ("keywords", "") if value.is_null() => target.flags = Flags::default(),
            ("keywords", "") => {
                target.flags = keywords::from_value(&value).ok_or_else(|| invalid_keywords("keywords"))?;
            }
            ("keywords", keyword) => {
                let flag = Flag::parse(keyword).ok_or_else(|| invalid_keywords(&path))?;
                match (value == true, value.is_null()) {
                    (true, _) => flag.insert(&mut target.flags),
                    (_, true) => flag.remove(&mut target.flags),
                    _ => return Err(invalid_patch()),
                }
            }
            ("mailboxIds", "") => target.mailboxes = mailboxes(request, folders, Some(&value))?,
            ("mailboxIds", id) => {
                let folder = request.resolve(id).and_then(|id| folders.find(id));
                match (folder, value == true, value.is_null()) {
                    (Some(folder), true, _) => drop(target.mailboxes.insert(folder.mailbox.id)),
                    (Some(folder), _, true) => drop(target.mailboxes.remove(&folder.mailbox.id)),
                    (None, _, true) => {}
                    _ => return Err(SetError::invalid([path.as_str()], "there is no such mailbox")),
                }
            }
            ("id", "") if value == *email.id.to_string() => {}
            _ => return Err(SetError::invalid([path.as_str()], "the property cannot be changed")),
        }
    }
    if target.flags.keywords.len() > KEYWORDS_PER_MESSAGE {
        return Err(SetError::new(
            ErrorType::TooManyKeywords,
            format!("more than {KEYWORDS_PER_MESSAGE} keywords"),
        ));
    }
    match target.mailboxes.is_empty() {
        true => Err(SetError::invalid(["mailboxIds"], "an Email must be in at least one mailbox")),
        false => Ok(target),
    }
}

/// The UIDs of messages that get the same change, and the Emails that these messages belong to.
#[derive(Default)]
struct Group {
    uids: UidSet,
    emails: BTreeSet<EmailId>,
}

impl Group {
    fn add(&mut self, email: &Email, uid: sterna_storage_types::Uid) {
        self.uids.insert(uid);
        self.emails.insert(email.id);
    }
}

/// Pending changes, grouped so that each group takes one operation of the store.
#[derive(Default)]
struct Changes {
    /// Changes to flags, keyed by mailbox, operation (`true` adds, `false` removes) and flags.
    flags: BTreeMap<(MailboxId, bool, Flags), Group>,
    /// Copies to make, keyed by source and target mailbox.
    copies: BTreeMap<(MailboxId, MailboxId), Group>,
    moves: BTreeMap<(MailboxId, MailboxId), Group>,
    removals: BTreeMap<MailboxId, Group>,
}

impl Changes {
    /// Returns the most memory that [`Self::add`] takes.
    fn max_octets(email: &Email, target: &Target) -> usize {
        const GROUP_OCTETS: usize = 1024;
        let keywords =
            |flags: &Flags| flags.keywords.iter().map(|one| 64 + one.as_str().len()).sum::<usize>();
        let added = keywords(&target.flags);
        let flags: usize = email.copies.iter().map(|copy| added + keywords(&copy.flags)).sum();
        flags + (2 * email.copies.len() + target.mailboxes.len()) * GROUP_OCTETS
    }

    fn add(&mut self, email: &Email, target: &Target) {
        for copy in &email.copies {
            let added = Flags {
                system: target.flags.system.minus(copy.flags.system),
                keywords: target.flags.keywords.difference(&copy.flags.keywords).cloned().collect(),
            };
            let removed = Flags {
                system: copy.flags.system.minus(target.flags.system),
                keywords: copy.flags.keywords.difference(&target.flags.keywords).cloned().collect(),
            };
            for (is_added, flags) in [(true, added), (false, removed)] {
                if flags != Flags::default() {
                    self.flags.entry((copy.mailbox, is_added, flags)).or_default().add(email, copy.uid);
                }
            }
        }
        let present: BTreeSet<MailboxId> = email.copies.iter().map(|copy| copy.mailbox).collect();
        let mut leaving = email.copies.iter().filter(|copy| !target.mailboxes.contains(&copy.mailbox));
        for new in target.mailboxes.difference(&present) {
            // A move is better than a copy followed by a removal: with a move, the message is in exactly
            // one mailbox at any moment.
            match leaving.next() {
                Some(copy) => self.moves.entry((copy.mailbox, *new)).or_default().add(email, copy.uid),
                None => {
                    let copy = &email.copies[0];
                    self.copies.entry((copy.mailbox, *new)).or_default().add(email, copy.uid);
                }
            }
        }
        for copy in leaving {
            self.removals.entry(copy.mailbox).or_default().add(email, copy.uid);
        }
    }

    /// Applies the changes. Returns the Emails for which a change failed.
    async fn apply(self, request: &Request<'_>) -> MethodResult<HashMap<EmailId, SetError>> {
        let store = request.store();
        let account = request.id();
        let mut failed = HashMap::new();
        let mut note = |group: &Group, result: sterna_storage_types::Result<()>| {
            if let Err(error) = result {
                let error = match error {
                    sterna_storage_types::Error::TooLarge(why) => {
                        SetError::new(ErrorType::TooManyKeywords, why.to_string())
                    }
                    error => error.into(),
                };
                failed.extend(group.emails.iter().map(|id| (*id, error.clone())));
            }
        };
        for ((mailbox, is_added, flags), group) in &self.flags {
            let change =
                if *is_added { FlagChange::Add(flags.clone()) } else { FlagChange::Remove(flags.clone()) };
            let stored = store.store_flags(account, *mailbox, &group.uids, &change, None).await;
            note(group, stored.map(|_| ()));
        }
        let target = |mailbox, limits| CopyTarget {
            mailbox: MailboxKey { account, mailbox },
            flags: FlagMask::ALL,
            limits,
        };
        let quota = request.quota().await?;
        for ((from, to), group) in &self.copies {
            let from = MailboxKey { account, mailbox: *from };
            let copied = store.copy_to(from, target(*to, quota), &group.uids).await;
            note(group, copied.map(|_| ()));
        }
        for ((from, to), group) in &self.moves {
            let source = MailboxKey { account, mailbox: *from };
            let moved = store.move_to(source, target(*to, quota), &group.uids).await;
            let moved = moved.map(|moved| {
                if let Some(trainer) = &request.context.services.trainer {
                    trainer.moved(Moved { account, from: *from, to: *to, uids: moved.target });
                }
            });
            note(group, moved);
        }
        let deleted = FlagChange::Add(Flags::system(&[SystemFlag::Deleted]));
        for (mailbox, group) in &self.removals {
            let removed = async {
                store.store_flags(account, *mailbox, &group.uids, &deleted, None).await?;
                store.expunge(account, *mailbox, Some(&group.uids)).await.map(|_| ())
            };
            note(group, removed.await);
        }
        Ok(failed)
    }
}

async fn update_all(
    request: &Request<'_>,
    folders: &Folders,
    update: Map<String, Value>,
    results: &mut SetResults,
) -> MethodResult<()> {
    let mut known = Vec::new();
    let mut patches = Vec::new();
    for (key, patch) in update {
        match request.resolve(&key).and_then(|id| id.parse::<EmailId>().ok()) {
            Some(id) => {
                known.push(id);
                patches.push((key, patch));
            }
            None => results.update(key, Err(SetError::not_found())),
        }
    }
    let emails = request.finder().find(&known).await?;
    let mut changes = Changes::default();
    let mut accepted = Vec::new();
    let mut held = request.budget.hold(0).await?;
    for ((key, patch), email) in patches.into_iter().zip(emails) {
        let Some(email) = email else {
            results.update(key, Err(SetError::not_found()));
            continue;
        };
        let Value::Object(patch) = patch else {
            results.update(key, Err(SetError::new(ErrorType::InvalidPatch, "not an object")));
            continue;
        };
        match patched(request, folders, &email, patch) {
            Ok(target) => {
                held.add(Changes::max_octets(&email, &target)).await?;
                changes.add(&email, &target);
                accepted.push((key, email.id));
            }
            Err(error) => results.update(key, Err(error)),
        }
    }
    let failed = changes.apply(request).await?;
    for (key, id) in accepted {
        results.update(key, failed.get(&id).map_or(Ok(Value::Null), |error| Err(error.clone())));
    }
    Ok(())
}

async fn destroy_all(
    request: &Request<'_>,
    destroy: Vec<String>,
    results: &mut SetResults,
) -> MethodResult<()> {
    let mut known = Vec::new();
    let mut keys = Vec::new();
    for key in destroy {
        match request.resolve(&key).and_then(|id| id.parse::<EmailId>().ok()) {
            Some(id) => {
                known.push(id);
                keys.push(id.to_string());
            }
            None => results.destroy(key, Err(SetError::not_found())),
        }
    }
    let emails = request.finder().find(&known).await?;
    let mut changes = Changes::default();
    let mut accepted = Vec::new();
    for (key, email) in keys.into_iter().zip(emails) {
        let Some(email) = email else {
            results.destroy(key, Err(SetError::not_found()));
            continue;
        };
        request.budget.pause().await;
        for copy in &email.copies {
            changes.removals.entry(copy.mailbox).or_default().add(&email, copy.uid);
        }
        accepted.push((key, email.id));
    }
    let failed = changes.apply(request).await?;
    for (key, id) in accepted {
        results.destroy(key, failed.get(&id).map_or(Ok(()), |error| Err(error.clone())));
    }
    Ok(())
}
