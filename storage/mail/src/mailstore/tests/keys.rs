//! The keys are a stored format.

use sterna_storage_kv::testing::tables::assert_keys;
use sterna_storage_types::{
    AccountId, BodyId, DomainId, ImportId, MailboxId, MailboxKey, ModSeq, QueueId, Timestamp,
};

use super::{named, uid};
use crate::mailstore::activity::BROWSER_LOGINS;
use crate::mailstore::checkpoint::{CHECKPOINT_HEADERS, CHECKPOINT_PARTS, CHECKPOINT_WRITERS};
use crate::mailstore::commands::{logins, maildrop_lock, push, recent, retain};
use crate::mailstore::email_records::keys::IndexId;
use crate::mailstore::email_records::tables as emails;
use crate::mailstore::records::deferred_task::{DeferredTask, OUTBOX};
use crate::mailstore::records::{
    at_loss, change_log, flag_ranges, hold, import, mailbox, message, metadata, own_seen, snooze,
};
use crate::mailstore::repacking::records::{PassKind, REPACK_CURSORS, REPACK_REQUEST, REPACK_SWEEPS};
use crate::mailstore::search_index::records::{self as search, Urgency};
use crate::mailstore::searches::records::{self as searches, Counted, ResultList};
use crate::mailstore::sharing::tables as shares;
use crate::mailstore::withheld::{
    arrival, by_account, invitations, listing, recall_marks, recalled, requests,
};
use crate::mailstore::{EmailKey, EmailList, INVITATION_NOTES, TABLES, WithheldKind, quota};

// The ids are legible in the expected keys.
const ANN: AccountId = AccountId(u64::from_be_bytes(*b"account1"));
const BOB: AccountId = AccountId(u64::from_be_bytes(*b"account2"));
const HOME: DomainId = DomainId(u64::from_be_bytes(*b"domain_1"));
const FOLDER: MailboxId = MailboxId(u64::from_be_bytes(*b"mailbox1"));
const INBOX: MailboxKey = MailboxKey { account: ANN, mailbox: FOLDER };
const LONG: u64 = u64::from_be_bytes(*b"number64");
const SHORT: u32 = u32::from_be_bytes(*b"nr32");
const BODY: BodyId = BodyId(*b"body____________");
const QUEUED: QueueId = QueueId(*b"queue_id__");

type Samples = Vec<(bytes::Bytes, &'static [u8])>;

fn of_accounts() -> Samples {
    vec![
        (mailbox::MAIL_ACCOUNTS.key(ANN), b"Aaccount1\0"),
        (quota::USED_OCTETS.key(ANN), b"Aaccount1\x01"),
        (quota::USED_MESSAGES.key(ANN), b"Aaccount1\x02"),
        (mailbox::NAMES_REVISIONS.key(ANN), b"Aaccount1\x03"),
        (hold::LEGAL_HOLDS.key(ANN), b"Aaccount1\x04"),
        (hold::NAMED_HOLDS.key(ANN), b"Aaccount1\x18"),
        (hold::UNLISTED_ACCOUNTS.key(ANN), b"laaccount1"),
        (retain::DAILY_UPLOADS.key(ANN), b"Aaccount1\x05"),
        (logins::LOGIN_HISTORIES.key(ANN), b"Aaccount1\x06"),
        (push::PUSH_SUBSCRIPTIONS.key(ANN), b"Aaccount1\x07"),
        (maildrop_lock::MAILDROP_LOCKS.key(ANN), b"Aaccount1\x08"),
        (BROWSER_LOGINS.key(ANN), b"Aaccount1\x0c"),
        (quota::ACTIVITY_MARKS.key(ANN), b"zdaccount1"),
        (quota::DOMAIN_USAGES.key(HOME, 9), b"vdomain_1\x09"),
        (import::IMPORTS.key(ANN, ImportId(BODY.0)), b"Jaccount1body____________"),
        (push::FORMER_PUSH_LEASE.key(), b"P\0"),
        (push::PUSH_ACCOUNTS_REVISION.key(), b"P\x01"),
        (push::PUSH_ACCOUNTS.key(ANN), b"P\x02account1"),
        (shares::ACLS.key(ANN, FOLDER), b"Laccount1\0mailbox1"),
        (shares::ACL_REVISIONS.key(ANN), b"Laccount1\x01"),
        (shares::LAST_SHARE_NOTIFICATIONS.key(ANN), b"Laccount1\x02"),
        (shares::SHARE_NOTIFICATION_LOG.key(ANN, LONG), b"Laccount1\x03number64"),
        (shares::ACCOUNT_GRANTS.key(BOB, INBOX), b"h\0account2account1mailbox1"),
        (shares::DOMAIN_GRANTS.key(HOME, INBOX), b"h\x01domain_1account1mailbox1"),
        (shares::UNSUBSCRIBED.key(BOB, INBOX), b"h\x02account2account1mailbox1"),
        (shares::GROUP_GRANTS.key(HOME, INBOX, LONG), b"h\x03domain_1account1mailbox1number64"),
        (shares::GRANTS_REVISIONS.key(HOME), b"h\x04domain_1"),
        (shares::LAST_ACLS.key(BOB, INBOX), b"h\x05account2account1mailbox1"),
        (shares::MERGED_ACLS.key(BOB), b"h\x06account2"),
    ]
}

fn of_mailboxes() -> Samples {
    vec![
        (mailbox::MAILBOXES.key(INBOX), b"Faccount1mailbox1"),
        (mailbox::MAILBOX_NAMES.key(ANN, &named("a/b")), b"faccount1\0a/b\0"),
        (mailbox::SUBSCRIPTIONS.key(ANN, &named("a/b")), b"faccount1\x01a/b\0"),
        (mailbox::MAILBOX_COUNTERS.key(INBOX), b"Gaccount1mailbox1\0"),
        (change_log::TRIMMED_THROUGH.key(INBOX), b"Gaccount1mailbox1\x01"),
        (REPACK_CURSORS.key(INBOX), b"Gaccount1mailbox1R"),
        (REPACK_REQUEST.key(), b"bRq"),
        (REPACK_SWEEPS.key(PassKind::Automatic, 9), b"bRs\x01\x09"),
        (recent::FIRST_RECENT_UIDS.key(INBOX), b"Gaccount1mailbox1\x02"),
        (own_seen::OWN_SEEN_STATES.key(INBOX, BOB), b"Gaccount1mailbox1\x03account2"),
        (own_seen::OWN_SEEN_BLOCKS.key(INBOX, BOB, SHORT), b"Gaccount1mailbox1\x03account2nr32"),
        (metadata::entries(INBOX, None).and("x").key(), b"Gaccount1mailbox1\x04\0\0\0\0\0\0\0\0x\0"),
        (flag_ranges::KEYWORD_TABLES.key(INBOX), b"Kaccount1mailbox1"),
        (flag_ranges::FLAG_RANGES.key(INBOX), b"Kaccount1mailbox1\0"),
        (message::MESSAGES.key(INBOX, SHORT), b"Maccount1mailbox1nr32"),
        (message::SUMMARIES.key(INBOX, SHORT), b"Eaccount1mailbox1nr32"),
        (message::EXPUNGED_MESSAGES.key(INBOX, SHORT), b"Yaccount1mailbox1nr32"),
        (change_log::CHANGE_LOG.key(INBOX, ModSeq(LONG), 0x102), b"Caccount1mailbox1number64\x01\x02"),
        (CHECKPOINT_HEADERS.key(INBOX), b"gaccount1mailbox1\0"),
        (CHECKPOINT_PARTS.key(INBOX, SHORT), b"gaccount1mailbox1\x01nr32"),
        (CHECKPOINT_WRITERS.key(INBOX), b"gaccount1mailbox1\x02"),
        (search::INDEX_PARTS.key(INBOX, uid(SHORT)), b"xpaccount1mailbox1nr32"),
        (search::DUE_INDEXES.key(SHORT, INBOX), b"xdnr32account1mailbox1"),
        (search::DUE_DOCUMENTS.key(Urgency::Now, INBOX), b"xn\0account1mailbox1"),
        (search::DUE_DOCUMENTS.key(Urgency::Later, INBOX), b"xn\x01account1mailbox1"),
        (search::COPY_ORIGINS.key(INBOX, BODY), b"xoaccount1mailbox1body____________"),
        (search::INDEX_SCHEDULE.key(), b"xs"),
        (search::FORMER_INDEX_LEASE.key(), b"xl"),
        (searches::SEARCHES.key(QUEUED), b"xjqueue_id__"),
        (searches::SEARCH_TASKS.key(QUEUED, ANN), b"xtqueue_id__account1"),
        (
            searches::SEARCH_RESULTS.key(QUEUED, ResultList::Unsearched, INBOX, uid(SHORT)),
            b"xrqueue_id__\x01account1mailbox1nr32",
        ),
        (searches::SEARCH_COUNTERS.key(QUEUED, Counted::Hits), b"xcqueue_id__\x02"),
        (searches::SEARCHES_REVISION.key(), b"xw"),
    ]
}

fn of_emails() -> Samples {
    let index = IndexId::owners(ANN);
    let email = EmailKey::at_end(b"email___________").expect("is long enough");
    let listed = |list| emails::listed(index, list, email).key();
    let seen = emails::OWN_SEEN_CHANGES.of(index).and(FOLDER).and(ModSeq(LONG)).and(BOB).and(SHORT);
    vec![
        (emails::INDEX_HEADS.key(index), b"jaccount1\0"),
        (emails::INDEX_CURSORS.key(index, FOLDER), b"jaccount1\x01mailbox1"),
        (emails::EMAILS.key(index, email), b"jaccount1\x02email___________"),
        (emails::EMAIL_IDS.key(index, LONG), b"jaccount1\x03number64"),
        (emails::EMAIL_COPIES.key(index, FOLDER, SHORT), b"jaccount1\x04mailbox1nr32"),
        (
            emails::FURTHER_COPIES.key(index, email, FOLDER, uid(SHORT)),
            b"jaccount1\x05email___________mailbox1nr32",
        ),
        (listed(EmailList::Mailbox(FOLDER)), b"jaccount1\x06mailbox1email___________"),
        (listed(EmailList::Flag(LONG)), b"jaccount1\x07number64email___________"),
        (listed(EmailList::Unseen), b"jaccount1\x08email___________"),
        (emails::THREADS.key(index, LONG), b"jaccount1\x09number64"),
        (emails::FURTHER_MEMBERS.key(index, LONG, email), b"jaccount1\x0anumber64email___________"),
        (emails::THREAD_HASHES.key(index, LONG), b"jaccount1\x0bnumber64"),
        (emails::EMAIL_LOG.key(index, LONG), b"jaccount1\x0cnumber64"),
        (seen.key(), b"jaccount1\x0dmailbox1number64account2nr32"),
        (emails::THREADS.key(IndexId::shared(ANN), LONG), b"jaccount1\x0e\x09number64"),
        (emails::EMAIL_INDEX_PROGRESS.key(), b"j\0\0\0\0\0\0\0\0\0"),
        (emails::DUE_EMAIL_INDEXES.key(ANN), b"j\0\0\0\0\0\0\0\0\x01account1"),
    ]
}

fn of_tasks_and_recalls() -> Samples {
    let since = Timestamp::from_millis(LONG.cast_signed());
    let other = BodyId(*b"other___________");
    vec![
        (DeferredTask::Purge { day: SHORT, mailbox: INBOX }.key(), b"Z\x01nr32account1mailbox1"),
        (DeferredTask::Drain { mailbox: INBOX }.key(), b"Z\x02account1mailbox1"),
        (DeferredTask::Erase { account: ANN }.key(), b"Z\x03account1"),
        (DeferredTask::BulkInsert { mailbox: INBOX }.key(), b"Z\x04account1mailbox1"),
        (DeferredTask::Trim { mailbox: INBOX }.key(), b"Z\x05account1mailbox1"),
        (DeferredTask::Checkpoint { mailbox: INBOX }.key(), b"Z\x06account1mailbox1"),
        (DeferredTask::Renumber { mailbox: INBOX }.key(), b"Z\x07account1mailbox1"),
        (snooze::SNOOZE_TIMERS.key(since, INBOX), b"Z\0number64account1mailbox1"),
        (OUTBOX.key(b"any"), b"Xany"),
        (arrival::ARRIVALS.key(QUEUED, HOME, BODY), b"qbqueue_id__domain_1body____________"),
        (arrival::NEW_BODIES.key(BODY, HOME, other), b"qcbody____________domain_1other___________"),
        (listing::WITHHELD_MESSAGES.key(HOME, WithheldKind::Recalled, QUEUED), b"qwdomain_1\x01queue_id__"),
        (
            listing::WITHHELD_MESSAGES.key(HOME, WithheldKind::Quarantined, QUEUED),
            b"qwdomain_1\x02queue_id__",
        ),
        (listing::WITHHELD_EXPIRIES.key(SHORT, b"qw"), b"qenr32qw"),
        (by_account::ACCOUNT_QUARANTINES.key(ANN, QUEUED), b"qaaccount1queue_id__"),
        (by_account::DUE_DIGESTS.key(ANN), b"qdaccount1"),
        (requests::RELEASE_REQUESTS.key(HOME, QUEUED, ANN), b"qqdomain_1queue_id__account1"),
        (recalled::RECALLED_BODIES.key(BODY), b"qrbody____________"),
        (recalled::RECALLED_COPIES.key(BODY, ANN), b"qmbody____________account1"),
        (invitations::INVITED_ACCOUNTS.key(QUEUED, HOME, ANN, LONG), b"qiqueue_id__domain_1account1number64"),
        (recall_marks::RECALLED_INVITATIONS.key(QUEUED, HOME), b"qjqueue_id__domain_1"),
        (recall_marks::RECALL_MARKS.key(QUEUED, HOME, ANN), b"qkqueue_id__domain_1account1"),
        (INVITATION_NOTES.key(ANN, since, FOLDER, uid(SHORT)), b"@iaccount1number64mailbox1nr32"),
        (at_loss::RECORDED_LOSSES.key(LONG), b"lunumber64"),
        (at_loss::STATES_AT_LOSS.key(LONG, INBOX), b"lunumber64account1mailbox1"),
        (at_loss::LOSS_TIMES.key(LONG), b"ltnumber64"),
        (at_loss::KNOWN_RECALLS.key(HOME, QUEUED, since), b"lrdomain_1queue_id__number64"),
    ]
}

#[test]
fn keys_are_those_of_released_versions() {
    assert_keys(&TABLES, &[of_accounts(), of_mailboxes(), of_emails(), of_tasks_and_recalls()].concat());
}
