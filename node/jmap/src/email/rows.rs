//! The Emails of an account, or of one mailbox, as rows for queries. Each row takes about 150 octets from the
//! node's memory budget.

use std::collections::HashMap;
use std::sync::Arc;

use sterna_storage_stores::mailstore::Snapshot;
use sterna_storage_types::{Flags, MailboxId, MailboxKey, SystemFlag, Uid};

use crate::protocol::error::MethodResult;
use crate::protocol::ids::{EmailId, ThreadId};
use crate::protocol::request_budget::Held;
use crate::request::Request;

/// The values of one Email by which queries filter and sort.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) id: EmailId,
    pub(crate) thread: ThreadId,
    pub(crate) has_attachment: bool,
    pub(crate) received_ms: i64,
    pub(crate) sent_s: i64,
    pub(crate) size_octets: u64,
    /// The union of the flags of all copies.
    pub(crate) flags: Arc<Flags>,
    /// One copy of the Email: the position of its mailbox in [`EmailRows::mailboxes`], and its UID.
    pub(crate) copy: (usize, Uid),
    /// The other copies of the Email.
    pub(crate) more_copies: Vec<(usize, Uid)>,
}

impl Row {
    /// Returns the positions of the mailboxes that contain the Email.
    pub(crate) fn mailboxes(&self) -> impl Iterator<Item = usize> + '_ {
        std::iter::once(self.copy.0).chain(self.more_copies.iter().map(|(mailbox, _)| *mailbox))
    }
}

/// The rows of a query, and snapshots of the mailboxes that contain their Emails.
pub(crate) struct EmailRows {
    pub(crate) list: Vec<Row>,
    pub(crate) mailboxes: Vec<(MailboxId, Arc<Snapshot>)>,
    _held: Held,
}

/// Memory for one row, including its entry in the table that maps identifiers to rows.
const ROW_OCTETS: usize = size_of::<Row>() + 48;

impl EmailRows {
    /// Reads the Emails of all mailboxes, or of a single one.
    pub(crate) async fn read(request: &Request<'_>, only: Option<MailboxId>) -> MethodResult<Self> {
        let context = request.context;
        let account = request.id();
        let mut finder = request.finder();
        let mut mailboxes = Vec::new();
        let wanted = match only {
            Some(mailbox) => vec![mailbox],
            None => request.store().mailboxes(account).await?.into_iter().map(|mailbox| mailbox.id).collect(),
        };
        for mailbox in wanted {
            mailboxes.extend(finder.snapshot(mailbox).await?.map(|snapshot| (mailbox, snapshot)));
        }
        let messages: usize = mailboxes.iter().map(|(_, snapshot)| snapshot.len() as usize).sum();
        let held = request.budget.hold(messages * ROW_OCTETS).await?;
        let mut list = Vec::<Row>::with_capacity(messages);
        let mut known = HashMap::with_capacity(messages);
        for (position, (mailbox, snapshot)) in mailboxes.iter().enumerate() {
            let key = MailboxKey { account, mailbox: *mailbox };
            let messages = context.lists.read(context.mailboxes(), key, snapshot, &request.budget).await?;
            for message in snapshot.messages() {
                request.budget.pause().await;
                let Some(listed) = messages.get(message.uid) else { continue };
                if message.flags.contains(SystemFlag::Deleted) {
                    continue;
                }
                let copy = (position, message.uid);
                if let Some(at) = known.get(&listed.id) {
                    let row: &mut Row = &mut list[*at];
                    row.more_copies.push(copy);
                    add_flags(&mut row.flags, message.flags);
                    continue;
                }
                known.insert(listed.id, list.len());
                list.push(Row {
                    id: listed.id,
                    thread: listed.thread,
                    has_attachment: listed.has_attachment,
                    received_ms: listed.received_ms,
                    sent_s: listed.sent_s,
                    size_octets: listed.size_octets,
                    flags: Arc::clone(message.flags),
                    copy,
                    more_copies: Vec::new(),
                });
            }
        }
        Ok(Self { list, mailboxes, _held: held })
    }
}

fn add_flags(flags: &mut Arc<Flags>, more: &Arc<Flags>) {
    if **flags != **more {
        let all = Arc::make_mut(flags);
        all.system = all.system.union(more.system);
        all.keywords.extend(more.keywords.iter().cloned());
    }
}
