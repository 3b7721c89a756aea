//! Limits, timeouts and intervals of the storage layer, with their units and reasons.

use std::time::Duration;

// Mail store.

/// Longest mailbox name, in octets. Far below the limit of a key, and short enough for a LIST line.
pub const MAILBOX_NAME_OCTETS: usize = 1_000;
/// Deepest mailbox hierarchy, in levels. Limits how many parents one CREATE makes.
pub const MAILBOX_NAME_LEVELS: usize = 32;
/// Maximum mailboxes of an account. One transaction can rename all of them.
pub const MAILBOXES_PER_ACCOUNT: usize = 5_000;
/// Maximum mailboxes of an account, including deleted ones whose messages are still retained.
pub const MAILBOXES_RETAINED: usize = 20_000;
/// Maximum subscriptions of an account, including names without a mailbox.
pub const SUBSCRIPTIONS_PER_ACCOUNT: usize = 10_000;
/// Memory for the bodies of one COPY to an account of another domain, in octets. Such a COPY encrypts the
/// bodies again. Bodies longer than `bodies.staging_octets` do not count towards this limit.
pub const RESEALED_COPY_OCTETS: usize = 32 << 20;
/// Maximum entries of an access control list. The list is stored as a single value.
pub const ACL_ENTRIES: usize = 1_000;
/// Maximum number of access control lists in which one user or domain can have an entry. LIST reads all of
/// them.
pub const GRANTS_PER_USER: usize = 10_000;
/// Maximum annotations of one mailbox, counted separately for each user and for the shared annotations.
/// RFC 5464 §4.1 requires at least ten.
pub const METADATA_ENTRIES: usize = 100;
/// Maximum total octets of a mailbox's shared annotations, and of each user's annotations. One transaction
/// reads the whole set.
pub const METADATA_OCTETS: usize = 1 << 20;
/// Maximum octets of one annotation. It is stored as a single value.
pub const METADATA_VALUE_OCTETS: usize = 16 << 10;
/// A mailbox with fewer unused UIDs than this gets a new UIDVALIDITY. A background task renumbers the
/// mailbox. This margin is far larger than the number of UIDs that the mailbox can use up before that task
/// has finished.
pub const UIDS_LEFT: u32 = 1 << 24;
/// Maximum keywords of a mailbox. The keyword table is stored as a single value.
pub const KEYWORDS_PER_MAILBOX: usize = 1_000;
/// Maximum keywords of one message. Whenever one keyword changes, the whole list is sent to clients.
pub const KEYWORDS_PER_MESSAGE: usize = 100;
/// Maximum total octets of a mailbox's keywords, so that their table fits one value.
pub const KEYWORDS_OCTETS: usize = 80_000;
/// Longest summary stored with a message, in octets. The store rejects a longer summary with `TooLarge`. The
/// gateway therefore omits such a summary, and derives it from the body when needed.
pub const SUMMARY_OCTETS: usize = 64 * 1024;
/// Longest local header of a delivered message, in octets. The local header holds one recipient's
/// Return-Path, Delivered-To and trace fields. It is stored in the same value as the summary.
pub const PREFIX_OCTETS: usize = 16 * 1024;
/// Maximum messages in one chunk of a snapshot. Loading a mailbox can create larger chunks, which are split
/// before their first change. Changing one message copies its chunk (16 octets per message).
pub const SNAPSHOT_CHUNK_MESSAGES: usize = 512;
/// Size at which no more changes are added to one stored value of the change log, in octets. The value stays
/// below [`VALUE_OCTETS`] even if its last change has the longest possible flags.
pub const CHANGE_ENTRY_OCTETS: usize = 64 * 1024;
/// Number of commits to a mailbox between two checks of whether its change log must be trimmed.
pub const CHANGE_LOG_CHECK_COMMITS: u64 = 1024;
/// Maximum commits in a mailbox's change log. If a client's state is older than the log, QRESYNC returns a
/// superset of the changes.
pub const CHANGE_LOG_COMMITS: usize = 16 * 1024;
/// A view that lags by more than this many commits reloads the whole mailbox.
pub const VIEW_CATCH_UP_COMMITS: usize = 4 * 1024;
/// A mailbox with at least this many messages gets a checkpoint. A smaller mailbox needs none, because
/// reading all its records takes only a millisecond.
pub const CHECKPOINT_MESSAGES: u32 = 1024;
/// UIDs per part of a checkpoint; a change rewrites one part. A part takes about 20 octets if its messages
/// never changed, and 16 KiB if each message has its own flags and MODSEQ. Smaller in unit tests, so that
/// small mailboxes have several parts.
pub const CHECKPOINT_PART_UIDS: u32 = if cfg!(test) { 8 } else { 4096 };
/// Longest part of a checkpoint, in octets: below [`VALUE_OCTETS`]. Outside unit tests, only a part with
/// thousands of different keyword sets exceeds this limit.
pub const CHECKPOINT_PART_OCTETS: usize = if cfg!(test) { 48 } else { 90_000 };
/// Maximum parts of a checkpoint written in one transaction: 1 MB if each part takes 16 KiB.
pub const CHECKPOINT_STEP_PARTS: usize = 64;
/// Number of commits to a mailbox between two checks of whether its checkpoint must be renewed.
pub const CHECKPOINT_CHECK_COMMITS: u64 = 256;
/// A mailbox's checkpoint is also checked each time the mailbox has received this many new messages.
pub const CHECKPOINT_CHECK_MESSAGES: u32 = 1024;
/// A checkpoint is renewed after at most this many commits, even in a very large mailbox. Replaying that
/// many commits takes some milliseconds. This limit is half of [`VIEW_CATCH_UP_COMMITS`].
pub const CHECKPOINT_BEHIND_COMMITS: u64 = 2 * 1024;
/// A checkpoint of n messages is renewed after n / `CHECKPOINT_MESSAGES_A_COMMIT` commits. Averaged over
/// those commits, a renewal writes at most about 1,300 octets per commit.
pub const CHECKPOINT_MESSAGES_A_COMMIT: u64 = 256;
/// Maximum reads that one transaction makes to fetch messages with scattered UIDs.
pub const PICK_READS: usize = 1_000;
/// Maximum concurrent reads of one transaction. Each may be a round trip to another node.
pub const CONCURRENT_READS: usize = 64;
/// Maximum octets of changes that a view replays. With more changes, the view reloads the whole mailbox.
pub const VIEW_CATCH_UP_OCTETS: usize = 4 << 20;
/// Maximum messages read in one transaction while loading a whole mailbox. A step takes a few milliseconds.
/// Fewer in unit tests, so that a test can change a mailbox between two steps.
pub const LOAD_STEP_MESSAGES: usize = if cfg!(test) { 64 } else { 8 * 1024 };
/// Memory of a view without its messages, in octets.
pub const VIEW_OCTETS: u64 = 2 * 1024;
/// Memory per message of a view, in octets: UID, MODSEQ and flag set id.
pub const VIEW_MESSAGE_OCTETS: u64 = 16;
/// Memory per keyword in each flag set of a view, in octets.
pub const VIEW_KEYWORD_OCTETS: u64 = 64;
/// Maximum commit deltas that a view buffers because they arrived before the delta of an earlier commit.
pub const VIEW_PENDING_PUSHES: usize = 64;
/// While sessions wait for changes from other nodes, the store is checked at least this often, in case a
/// watch does not fire.
pub const VIEW_WATCH_LONGEST: Duration = Duration::from_secs(60);
/// Delay before the next check after the store was unavailable.
pub const VIEW_WATCH_BACKOFF: Duration = Duration::from_secs(1);
/// Size at which a batch of changes to many messages is committed, in octets: a tenth of
/// [`TRANSACTION_OCTETS`].
pub const BATCH_OCTETS: usize = 1_000_000;
/// Maximum messages in one batch of changes; see [`BATCH_OCTETS`].
pub const BATCH_MESSAGES: usize = 10_000;
/// Maximum octets that APPEND and COPY write in one transaction. Larger commands use a bulk insert.
pub const SINGLE_COMMIT_OCTETS: usize = 4_000_000;
/// Maximum ids of imported messages that one call looks up.
pub const IMPORT_LOOKUPS: usize = 1_000;
/// Maximum messages that COPY copies in one transaction.
pub const SINGLE_COMMIT_MESSAGES: usize = 2_000;
/// Octets that an account may upload in a day, for attachments and the like. An upload counts towards the
/// quota only once a message contains it.
pub const UPLOAD_OCTETS_PER_DAY: u64 = if cfg!(test) { 1000 } else { 4 << 30 };
/// Maximum tokens that an account can have for the admin API.
pub const API_TOKENS: usize = 50;
/// Maximum length of the reason of a legal hold, in octets.
pub const HOLD_REASON_OCTETS: usize = 500;
/// Maximum messages in one step of a MOVE or a large COPY. Their summaries are held in memory.
pub const TRANSFER_STEP_MESSAGES: usize = 500;
/// UIDs (of 2^32) reserved for messages that arrive during a bulk insert, which takes seconds. If more
/// messages arrive, the bulk insert starts again at higher UIDs.
pub const BULK_INSERT_UID_GAP: u32 = 1 << 16;
/// MODSEQs (of 2^63) reserved for commits that happen during a bulk insert.
pub const BULK_INSERT_MODSEQ_GAP: u64 = 1 << 20;
/// UIDs (of 2^32) that a mailbox skips after a data loss. The lost commits cannot have assigned this many
/// UIDs, even though each very large COPY leaves a gap of [`BULK_INSERT_UID_GAP`].
pub const SKIPPED_UIDS: u32 = 1 << 24;
/// After a data loss, MODSEQs (of 2^63) continue at the next multiple of 2^`SKIPPED_MODSEQ_BITS`. In normal
/// use, no mailbox has enough commits to reach such a multiple. The quotient of a MODSEQ and
/// 2^`SKIPPED_MODSEQ_BITS` therefore changes only at a loss. It shows whether the MODSEQ was assigned before
/// the last loss.
pub const SKIPPED_MODSEQ_BITS: u32 = 40;
/// Mailbox ids and UIDVALIDITY values that an account skips after a data loss: more than the maximum number
/// of its mailboxes.
pub const SKIPPED_MAILBOXES: u32 = 1 << 13;
const _: () = assert!(SKIPPED_MAILBOXES as usize > MAILBOXES_PER_ACCOUNT);
/// Maximum mailbox and account records changed in one transaction that skips ids after a data loss. Fewer in
/// unit tests, which have few records.
pub const SKIPPED_STEP_RECORDS: usize = if cfg!(test) { 3 } else { 4_096 };
/// Maximum deliveries to one mailbox in one transaction.
pub const DELIVERY_BATCH_MESSAGES: usize = 128;
/// Size at which a batch of deliveries is closed, in octets.
pub const DELIVERY_BATCH_OCTETS: usize = 1_000_000;
/// Maximum deliveries queued for one mailbox. Further ones fail with `Overloaded`.
pub const DELIVERIES_WAITING: usize = 4_096;
/// Maximum octets of deliveries queued for one mailbox. Committing that much takes a few seconds.
pub const DELIVERIES_WAITING_OCTETS: usize = 64 << 20;
/// Number of new messages that makes a mailbox due for indexing. Below this number, searching the messages
/// without the index takes only a few milliseconds.
pub const INDEX_DUE_MESSAGES: u32 = 256;
/// Maximum messages in one part of the search index. A part that is open for searching uses about 300 octets
/// of memory per message.
pub const INDEX_PART_MESSAGES: u32 = 16 * 1024;
/// Size at which a part of the search index is closed, in octets of text.
pub const INDEX_PART_TEXT_OCTETS: u64 = 64 << 20;
/// Memory for the words of an index part that is being written, in octets. Once this memory is used up, no
/// more messages are added to the part.
pub const INDEX_WORDS_OCTETS: usize = 32 << 20;
/// Texts longer than this many octets are tokenized on the blocking pool, since that takes over a
/// millisecond.
pub const INDEX_OFFLOAD_OCTETS: usize = 64 * 1024;
/// Maximum parts of the search index that are opened concurrently. Further parts wait.
pub const INDEX_LOADS_CONCURRENCY: usize = 4;
/// Ranges of a part that are read in parallel, each of at most [`BODY_READ_AHEAD_OCTETS`].
pub const INDEX_READS_CONCURRENCY: usize = 8;
/// Two message texts in an index part are read in one request only if the gap between them is at most this
/// many octets.
pub const INDEX_TEXT_GAP_OCTETS: u64 = 64 * 1024;
/// A purged message's text must be removed from the search index within this many days.
pub const INDEX_EXPUNGED_DAYS: u32 = 30;
/// Maximum messages that a background worker handles in one transaction, writing about 400 octets for each.
pub const DEFERRED_STEP_MESSAGES: usize = 1_000;
/// Maximum mailboxes in which a node purges expunged messages at the same time. All purges of one day become
/// due at the same midnight.
pub const PURGES_CONCURRENCY: usize = 8;
/// Maximum deferred tasks that a worker reads at once.
pub const DEFERRED_ITEMS: usize = 256;
/// How long a delivery's result is kept under its operation id. The time counts from the delivery's commit,
/// not from the message's arrival. The result must be kept until the queue has recorded the recipient as
/// delivered, which normally takes seconds. A delivery that is repeated after this time stores a second copy.
pub const DELIVERY_RETENTION: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Age at which an unfinished bulk insert is rolled back.
pub const BULK_INSERT_LIFE: Duration = Duration::from_secs(15 * 60);
/// Maximum records read in one step of a listing. Reading in steps limits memory, and allows a slow reader to
/// take longer than a transaction's lifetime.
pub const LISTING_STEP_RECORDS: usize = 512;
/// Size at which one step of a listing ends, in octets.
pub const LISTING_STEP_OCTETS: usize = 512 * 1024;

// Transactions.

/// Longest key, in octets: FoundationDB's limit of 10,000, minus the prefix and suffix that the FoundationDB
/// engine adds.
pub const KEY_OCTETS: usize = 9_900;
/// Longest value, in octets. FoundationDB's own limit.
pub const VALUE_OCTETS: usize = 100_000;
/// Maximum size of a transaction (keys, values and conflict ranges), in octets. FoundationDB's own limit.
pub const TRANSACTION_OCTETS: usize = 10_000_000;
/// Maximum time from a transaction's read version to its commit. FoundationDB's own limit.
pub const TRANSACTION_LIFETIME: Duration = Duration::from_secs(5);
/// Interval at which each node syncs the store clock. If the last node stops, the store clock loses the time
/// since that node's last sync. Queued mail that arrived after that sync is then delayed by at most the lost
/// time.
pub const CLOCK_SYNC_INTERVAL: Duration = Duration::from_secs(5);
/// The store clock is written only if the stored time is at least this far behind. It is therefore written
/// once every few seconds, regardless of the number of nodes.
pub const CLOCK_WRITE_THRESHOLD: Duration = Duration::from_secs(3);
/// Maximum time by which a process extrapolates the store clock without a sync. After that, the clock stops.
/// The monotonic clock can jump, for example when the machine is migrated. This limit keeps such a jump from
/// making stored data expire early.
pub const CLOCK_MAX_EXTRAPOLATION: Duration = Duration::from_secs(60);
/// Maximum runs of one transaction closure, the first included. After that many conflicts the caller gets
/// `Overloaded`.
pub const TRANSACTION_ATTEMPTS: u32 = 64;
/// Retention of an operation's result under its id: longer than any caller keeps retrying. An operation
/// repeated later takes effect again.
pub const OPERATION_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
/// How long a commit's result is kept if only the caller knows its operation id. This time covers the
/// caller's retries, plus a margin of 23 hours. The margin is for a machine that has just resumed from
/// suspension. Its reading of the store clock lags by the length of the suspension, so the results that it
/// stores expire that much earlier. Each STORE, EXPUNGE, COPY or change of mailboxes stores a result of about
/// 45 octets, so a million commands per day take 45 MB.
pub const COMMIT_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
const _: () = assert!(COMMIT_RETENTION.as_secs() > 23 * 60 * 60 + 2 * COMMIT_UNKNOWN_TIMEOUT.as_secs());
/// Maximum pairs fetched in one step of a range read. Keeps a step short enough to run inline, and wastes
/// little if the caller stops early.
pub const RANGE_CHUNK_PAIRS: usize = 512;
/// Size at which a step of a range read ends, in octets of keys and values.
pub const RANGE_CHUNK_OCTETS: usize = 128 * 1024;
/// Maximum watched keys of one engine, about 200 octets each. Beyond it watching fails with `Overloaded`, and
/// the caller polls instead.
pub const WATCHED_KEYS: usize = 100_000;
/// Longest prefix of a cluster's keys in FoundationDB, in octets. Each write contains the prefix up to three
/// times: in its key and in both bounds of its conflict range.
pub const FOUNDATIONDB_PREFIX_OCTETS: usize = 32;
/// Timeout of a read from FoundationDB. Waiting longer is pointless: by then the read version has expired.
pub const FOUNDATIONDB_READ_TIMEOUT: Duration = TRANSACTION_LIFETIME;
/// Timeout of a commit to FoundationDB. Longer than a FoundationDB recovery (a few seconds), and shorter than
/// client timeouts. The timeout also exceeds a read version's lifetime. A transaction that has read anything
/// is therefore too old by then, and its commit can no longer take effect.
pub const FOUNDATIONDB_COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
const _: () = assert!(FOUNDATIONDB_COMMIT_TIMEOUT.as_secs() > TRANSACTION_LIFETIME.as_secs());
/// Maximum backoff after a conflict. The backoff is exponential, with jitter.
pub const CONFLICT_BACKOFF_MAX: Duration = Duration::from_millis(50);
/// How long a commit with an unknown result is retried in order to learn the result. Elections and recoveries
/// take less time than this, and SMTP clients wait several minutes for a reply (RFC 5321 §4.5.3.2.6). Shorter
/// in unit tests, which wait for this timeout.
pub const COMMIT_UNKNOWN_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 3 } else { 60 });
/// Maximum backoff after a commit with an unknown result. The backoff is exponential, with jitter.
pub const COMMIT_UNKNOWN_BACKOFF_MAX: Duration = Duration::from_secs(1);

// Directory.
/// Memory of a node's directory cache, in octets: about 100,000 accounts with their addresses.
pub const DIRECTORY_CACHE_OCTETS: u64 = 64 << 20;
/// Channels that notify sessions of changes to their account, about 600 octets each. Several accounts share
/// each channel, so a change also wakes sessions of other accounts on the same channel.
pub const ACCOUNT_NOTIFIER_SHARDS: usize = 256;
/// Interval at which a node polls for directory changes. Polling is needed because a watch is only a hint.
pub const DIRECTORY_FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node trusts its cache after the last successful poll for directory changes. After that, the
/// node bypasses the cache and reads the store. This can happen if the node was suspended or the store is
/// slow. Clients' timeouts are longer than this time.
pub const DIRECTORY_CACHE_TRUSTED: Duration = Duration::from_secs(10);
/// Delay before the directory's change log is read again after a failure.
pub const DIRECTORY_FOLLOW_RETRY: Duration = Duration::from_millis(200);
/// Retention of the directory's change log: longer than any node should lag. A node that lags further clears
/// its cache.
pub const DIRECTORY_LOG_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
/// Interval at which expired entries of the directory's change log are deleted.
pub const DIRECTORY_TRIM_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Maximum entries of the directory's change log deleted in one step.
pub const DIRECTORY_TRIM_ENTRIES: usize = 1000;
/// Ids that a node reserves at once, so that concurrent account creations do not wait for each other.
pub const DIRECTORY_IDS_TAKEN: u64 = 64;
/// Ids that the directory skips after a data loss: more than the lost commits can have assigned.
pub const SKIPPED_IDS: u64 = 1 << 20;
/// Maximum accounts created in one transaction. With their mailboxes, that is about 6,000 keys, or 0.5 MB.
pub const ACCOUNTS_BATCH: usize = 256;
/// Maximum reports from other mail systems that are read at once.
pub const REPORTS_LISTED: usize = 100;
/// How long reports of other mail systems are kept.
pub const REPORTS_RETENTION: Duration = Duration::from_secs(90 * 24 * 60 * 60);
/// Days after which the data collected for reports to other domains is deleted if no report could be sent.
pub const OBSERVATION_DAYS: u32 = 2;
/// Maximum recipients of a relay domain that one transaction adds or removes. They all go into one entry of
/// the change log.
pub const RELAY_RECIPIENTS_BATCH: usize = 500;
/// Maximum targets of one alias, and maximum forward addresses of one account. Longer lists need mailing list
/// software.
pub const ALIAS_TARGETS: usize = 500;
/// Maximum members of a group. A message to the group is sent to a few dozen members at a time.
pub const GROUP_MEMBERS: usize = 50_000;
/// Maximum members of a group that one transaction adds or removes.
pub const GROUP_MEMBERS_BATCH: usize = 500;
/// Days after which messages in Junk and Trash are deleted. This is the initial setting of a new domain.
pub const NEW_DOMAIN_TRASH_DAYS: u32 = 30;
/// Longest time that can be configured for keeping messages in Junk and Trash, in days.
pub const TRASH_DAYS: u32 = 3650;
/// A member of a mailing list is suspended after permanent delivery failures on this many different days.
pub const LIST_BOUNCE_DAYS: u32 = 5;
/// The failure days counted for [`LIST_BOUNCE_DAYS`] are reset after this much time without a delivery
/// failure.
pub const LIST_BOUNCE_MEMORY: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Longest local part of a mailing list's address, in octets. The limit leaves room for the token that is
/// added to the local part in the list's return paths.
pub const LIST_NAME_OCTETS: usize = 40;
/// Maximum mail filter scripts of one account or domain.
pub const ACCOUNT_SCRIPTS: usize = 32;
/// Maximum length of a mail filter script's name, in characters (RFC 5804 §1.6).
pub const SCRIPT_NAME_CHARACTERS: usize = 128;
/// Highest limit that a domain can set for the number of personal aliases per account. One transaction reads
/// all aliases of an account.
pub const PERSONAL_ALIASES: u32 = 200;
/// Maximum domains that one account administers. An account that must administer more can be made an
/// administrator of the whole server.
pub const ROLE_DOMAINS: usize = 1000;
/// Maximum app passwords of an account: enough for one per device.
pub const APP_PASSWORDS: usize = 50;
/// After this many consecutive wrong codes of a second factor, no code is accepted for
/// [`SECOND_FACTOR_LOCK`].
pub const SECOND_FACTOR_FAILURES: u32 = 5;
/// Duration of the lockout after [`SECOND_FACTOR_FAILURES`] wrong codes. At this rate, guessing a code takes
/// years.
pub const SECOND_FACTOR_LOCK: Duration = Duration::from_secs(15 * 60);
/// Maximum concurrent browser sessions of an account. A further login ends the oldest session.
pub const WEB_SESSIONS: usize = 32;
/// Maximum entries in an account's list of recent logins by mail programs. One login is kept for each
/// combination of protocol, address and credential.
pub const RECENT_LOGINS: usize = 50;
/// How long a login stays in the list of recent logins.
pub const RECENT_LOGIN_RETENTION: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Maximum size of one directory record, in octets: well below [`VALUE_OCTETS`].
pub const DIRECTORY_RECORD_OCTETS: usize = 64 << 10;
/// Maximum addresses in the expansion of one address, including nested aliases and their targets.
pub const EXPANSION_RECIPIENTS: usize = 2000;
/// Maximum nesting of aliases and forwards.
pub const EXPANSION_DEPTH: usize = 16;
/// Maximum items on one page of a directory listing.
pub const DIRECTORY_PAGE_ITEMS: usize = 1000;
/// Longest display name of an account or group, and longest name of an app password or API token, in octets.
pub const ACCOUNT_NAME_OCTETS: usize = 1000;
/// Maximum DKIM keys of a domain: current and previous ones for two algorithms, and spare ones for a
/// rotation.
pub const DKIM_KEYS: usize = 8;
/// Maximum rules of a domain for incoming mail. The rules and the domain's DKIM keys together fit into
/// [`DIRECTORY_RECORD_OCTETS`].
pub const MAIL_RULES: usize = 100;
/// Maximum length of a rule for incoming mail, in octets.
pub const MAIL_RULE_OCTETS: usize = 400;
/// Maximum alias domains of a domain. They are all deleted with it in one transaction.
pub const ALIAS_DOMAINS: usize = 1000;
// Bodies.
/// Longest body, in octets. Its frame table must fit one value (3 octets for each frame of 64 KiB).
pub const BODY_OCTETS: u64 = 1 << 30;
/// Size of one value of a staged body, in octets. Together with its record, the value stays below
/// [`VALUE_OCTETS`].
pub const BODY_PIECE_OCTETS: usize = 90_000;
/// Maximum owners of one body listed in a segment's footer. Recovery from the bucket needs only one owner.
pub const BODY_OWNERS_LISTED: usize = 1000;
/// Maximum bodies in one segment. Limits the footer's size, and the transactions that update body locations.
pub const SEGMENT_ENTRIES: usize = 8192;
/// Longest segment footer that is read, in octets: far above what is ever written. A longer one is reported
/// as `Corrupt`.
pub const SEGMENT_FOOTER_OCTETS: usize = 64 << 20;
/// Maximum pieces of a long body written in one transaction, to keep it below 1 MB.
pub const BODY_PIECES_BATCH: usize = 10;
/// How long the deletion of an abandoned upload's object is repeated. One deletion is not enough, because an
/// upload request that timed out may still create the object afterwards.
pub const ABANDONED_OBJECT_CLEANUP: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum domain keys in the cache, about 100 octets each.
pub const DOMAIN_KEYS_CACHED: u64 = 10_000;
/// Maximum octets that a body reader fetches in one request. The limit applies to both the compressed and the
/// decompressed size. A stalled reader holds this much memory.
pub const BODY_READ_AHEAD_OCTETS: u64 = 512 * 1024;
/// Maximum bodies opened together. Their records are read in one transaction.
pub const BODIES_BATCH: usize = 256;
/// Maximum bodies that are opened together for reading from the local disk. Requests are cheap there, and
/// with small batches the first one is sent while another thread decodes the second.
pub const BODIES_LOCAL_BATCH: usize = 64;
/// A read of at least this many bodies counts as a scan. If the bodies are on the local disk, a scan adds a
/// body to the cache only if that body was also read a short time ago.
pub const BODIES_SCAN: usize = 32;
/// Time after which packing and garbage collection commit their current transaction and begin a new one. The
/// limit matters on a node far from the voters, where a full batch of [`BODIES_BATCH`] reads would take
/// longer than [`TRANSACTION_LIFETIME`].
pub const BODIES_BATCH_TIME: Duration = Duration::from_millis(if cfg!(test) { 20 } else { 2_000 });
/// Staged bodies read in parallel while packing. This costs no extra memory, since all bodies of a segment
/// are held in memory anyway.
pub const PACKED_CONCURRENCY: usize = 16;
/// Longest body that is loaded together with others, in octets. Longer ones are streamed one by one.
pub const BODY_LOADED_OCTETS: u64 = 128 * 1024;
/// Two bodies of a segment are read in one request if the gap between them is at most this many octets. The
/// value is one page, because the disk reads whole pages anyway.
pub const SEGMENT_GAP_OCTETS: u64 = 4 * 1024;
/// Like [`SEGMENT_GAP_OCTETS`], but for a bucket, where requests cost more than octets. The octets in the
/// gaps are read too, and are held in memory together with the bodies.
pub const REMOTE_GAP_OCTETS: u64 = 32 * 1024;
/// Longest read from the page cache that runs on a thread of the runtime, in octets.
pub const PAGE_CACHE_READ_OCTETS: u64 = 1024 * 1024;
/// Segments read in parallel for one batch of bodies.
pub const SEGMENTS_CONCURRENCY: usize = 8;
/// Number of local headers that a reader of many messages fetches at once. Each header has at most
/// [`PREFIX_OCTETS`].
pub const PREFIXES_BATCH: usize = 64;
/// Bodies that a verification checks in parallel. Each body that is read needs up to
/// [`BODY_READ_AHEAD_OCTETS`] of memory.
pub const VERIFIED_CONCURRENCY: usize = 16;
/// Maximum problems that a verification lists. Further problems are only counted.
pub const VERIFY_PROBLEMS_LISTED: usize = 1000;
// Mail queue.
/// Longest payload of a queue entry, in octets: about 10,000 recipients with their state.
pub const QUEUE_PAYLOAD_OCTETS: usize = 2 << 20;
/// Size of one value of a queue payload, in octets.
pub const QUEUE_PIECE_OCTETS: usize = 90_000;
/// Maximum queue entries claimed or released in one transaction. Their payloads are read, not written.
pub const QUEUE_CLAIMED_BATCH: usize = 16;
/// Maximum queue entries on one page of a listing.
pub const QUEUE_LISTED_BATCH: usize = 1000;
/// Size at which a page of a listing ends, in octets of payloads.
pub const QUEUE_LISTED_OCTETS: usize = 4 << 20;
/// Maximum unreadable queue entries that a node remembers, so that it skips them.
pub const QUEUE_UNREADABLE: usize = 10_000;
/// A node can add a queue entry and claim it in the same commit. If the result of that commit is unknown, the
/// entry may still appear later, when the leader regains its quorum. The node therefore keeps looking for the
/// entry for this long. After this timeout, the commit can no longer take effect.
pub const LATE_ENTRY_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Interval at which a node looks for queue entries that it added in a commit with an unknown result; see
/// [`LATE_ENTRY_TIMEOUT`]. In unit tests it looks whenever it searches for due entries.
pub const LATE_ENTRY_INTERVAL: Duration = Duration::from_nanos(if cfg!(test) { 1 } else { 10_000_000_000 });
/// Longest time that a queue worker sleeps before it checks the queue, even if no watch fired.
pub const QUEUE_WAIT_MAX: Duration = Duration::from_secs(30);
// Message trace.
/// In-memory size of a batch of trace steps that is written in one transaction, in octets. The stored form is
/// smaller.
pub const TRACE_BATCH_OCTETS: usize = 1 << 20;
/// Maximum search terms of a message in one batch: sender, Message-ID, and the first recipients.
pub const TRACE_TERMS: usize = 200;
/// Maximum trace records that are read for one message. A message that is retried for five days has about 40
/// records.
pub const TRACE_RECORDS_PER_MESSAGE: usize = 1000;
/// Maximum keys that one page of a search reads. That takes a few tenths of a second.
pub const TRACE_SEARCH_KEYS: usize = 20_000;
/// Keys that a search reads at once.
pub const TRACE_SEARCH_BATCH: usize = 200;
// Write-ahead log and LSM tree.
/// Preallocated size of a log segment, in octets. Small enough that purging soon frees space, large enough
/// that preallocation is rare. A larger entry gets a segment of its own size.
pub const LOG_SEGMENT_OCTETS: u64 = 32 * 1024 * 1024;
/// Maximum octets of entries queued for the log's writer thread. Beyond it appends fail with `Overloaded`.
pub const LOG_QUEUE_OCTETS: usize = 32 * 1024 * 1024;
/// Longest log entry, in octets: a full transaction with its framing. On opening, a record that claims to be
/// longer is treated as the end of the log.
pub const LOG_ENTRY_OCTETS: usize = 2 * TRANSACTION_OCTETS;
/// Values of at least this many octets are stored only in the log; the tree holds a pointer. Smaller values
/// are stored in the tree, where a range read fetches them together with their neighbours.
pub const VALUE_SEPARATION_OCTETS: usize = 2048;
/// The memtable is rotated once the log has grown by this many octets since the last rotation. A restart
/// replays about three times as much, because it also replays the memtables that were being flushed.
pub const MEMTABLE_LOG_OCTETS: u64 = 64 * 1024 * 1024;
/// Maximum keys that one `clear_range` deletes. The keys are deleted while the commit is applied, which must
/// not delay other commits. The limit exceeds the number of pieces of the longest body, because all pieces of
/// a body are cleared at once. Callers clear larger ranges in several transactions.
pub const CLEAR_RANGE_KEYS: usize = 16_384;
const _: () = assert!(BODY_OCTETS as usize / BODY_PIECE_OCTETS + 64 < CLEAR_RANGE_KEYS);
/// Maximum transactions in one write batch, so that the first does not wait long for the last.
pub const WRITE_BATCH_TRANSACTIONS: usize = 128;
/// Size at which a write batch is closed, in octets.
pub const WRITE_BATCH_OCTETS: usize = 1024 * 1024;
/// Maximum octets of commits queued for the resolver. Beyond it commits fail with `Overloaded`.
pub const COMMIT_QUEUE_OCTETS: usize = 32 * 1024 * 1024;
/// Maximum writes in the conflict window, about 150 octets each. Beyond it the oldest versions are dropped
/// early, and transactions that read at them fail with `TooOld`.
pub const CONFLICT_WINDOW_KEYS: usize = 150_000;
/// Maximum pairs in the cache of frequently read keys.
pub const VALUE_CACHE_PAIRS: usize = 8192;
/// Maximum octets of a key and its value in that cache.
pub const VALUE_CACHE_PAIR_OCTETS: usize = 256;
/// Maximum octets of memtables kept for readers of old versions. Beyond it old versions expire early.
pub const RETAINED_MEMTABLE_OCTETS: u64 = 48 * 1024 * 1024;

// Raft groups and calls between nodes.
/// Longest request or response between nodes, in octets. A longer request is not sent and fails with
/// `Unavailable`.
pub const CALL_OCTETS: usize = 32 << 20;
/// Size of a voter's cache of recent log entries, in octets. Followers are served from this cache. Entries
/// that are not on disk yet are always cached; [`LOG_QUEUE_OCTETS`] limits their size.
pub const RAFT_ENTRY_CACHE_OCTETS: usize = 16 << 20;
/// Size at which no more entries are added to an AppendEntries request, in octets of entries.
pub const RAFT_REQUEST_OCTETS: usize = 2 << 20;
/// Maximum entries in an AppendEntries request.
pub const RAFT_REQUEST_ENTRIES: u64 = 256;
/// Maximum entries appended to the write-ahead log at once.
pub const RAFT_WAL_BATCH_ENTRIES: u64 = 16;
/// Default size of the log kept for lagging voters, in octets.
pub const RAFT_LOG_RETENTION_OCTETS: u64 = 256 << 20;
/// The retained log may grow by this factor while a voter receives a snapshot or catches up after one.
pub const RAFT_LOG_RETENTION_FACTOR: u64 = 8;
/// Free space needed to reopen a group after its disk was full, in log segments.
pub const REOPEN_FREE_SEGMENTS: u64 = 4;
/// Interval at which a group's log is purged.
pub const RAFT_PURGE_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which a leader checks its own health.
pub const RAFT_HEALTH_INTERVAL: Duration = Duration::from_secs(1);
/// A leader transfers leadership if its disk confirms no write for this long. Longer than a usual disk stall.
pub const RAFT_DISK_TIMEOUT: Duration = Duration::from_secs(4);
/// Timeout of an AppendEntries request, not counting the time allowed for transferring its entries. It is
/// longer than a usual disk stall. After the timeout, the entries are sent again.
pub const RAFT_APPEND_TIMEOUT: Duration = Duration::from_secs(2);
/// Lowest assumed bandwidth between voters, in octets per second. It determines the time allowed for
/// transferring entries.
pub const RAFT_MIN_OCTETS_PER_SECOND: u64 = 256 * 1024;
/// After the leader is lost, the voters become candidates one after another, separated by this delay.
pub const RAFT_ELECTION_STAGGER: Duration = Duration::from_millis(100);
/// Delay before an unreachable voter is contacted again.
pub const RAFT_BACKOFF: Duration = Duration::from_millis(100);
/// Size at which a snapshot part is sent, in octets of pairs.
pub const SNAPSHOT_PART_OCTETS: usize = 2 << 20;
/// Timeout of a snapshot part. For the last part, this time includes the flush of a whole tree.
pub const SNAPSHOT_PART_TIMEOUT: Duration = Duration::from_secs(30);
/// How long an unanswered snapshot part is retried. After that, the transfer restarts with a new snapshot.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(100);
const _: () = assert!(SNAPSHOT_TIMEOUT.as_secs() >= 3 * SNAPSHOT_PART_TIMEOUT.as_secs());
/// Maximum of the exponential backoff between retries of a snapshot part.
pub const SNAPSHOT_BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Maximum of the exponential backoff after a failed snapshot transfer, as when the receiver's disk is full.
pub const SNAPSHOT_RETRY_MAX: Duration = Duration::from_secs(5 * 60);
/// Maximum reads that wait for one ReadIndex response of the leader.
pub const QUEUED_READS: usize = 65_536;
/// How long a read waits for a leader or another voter.
pub const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a read waits for the local voter to catch up before it goes to other voters.
pub const LAG_TIMEOUT: Duration = Duration::from_secs(1);
/// After [`LAG_TIMEOUT`] has expired, further reads go directly to other voters for this long.
pub const LAG_REDIRECT_TIME: Duration = Duration::from_secs(5);
/// How long a commit waits for a leader and its majority. If the commit was already submitted when this
/// timeout expires, it fails with `CommitUnknown`.
pub const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a call to one node when another node could also answer it.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of a membership change.
pub const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a membership change waits for a new voter to catch up, or for a concurrent change to end. The
/// wait counts towards [`MEMBERSHIP_TIMEOUT`]. If the wait times out, the caller has to repeat its request.
pub const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 3 } else { 20 });
/// Maximum entries that a learner may lag when it is promoted to a voter.
pub const PROMOTION_LAG_ENTRIES: u64 = 64;
/// Versions (of 2^56) that a group skips when it continues with a single surviving node. None of the lost
/// nodes can have been this many versions ahead of that node.
pub const SKIPPED_VERSIONS: u64 = 1 << 40;
/// How long a closing group waits for commits that have no majority. Afterwards those commits end with
/// `CommitUnknown`.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a voter keeps another node's watch request open before it responds that nothing changed.
pub const WATCH_POLL_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum concurrent reads and commits handled for other nodes.
pub const CONCURRENT_CALLS: usize = 4096;
/// Maximum total octets held for concurrent requests from other nodes. This counts requests longer than
/// 4 KiB, and the responses to range reads.
pub const CONCURRENT_CALLS_OCTETS: usize = 256 << 20;
const _: () = assert!(CONCURRENT_CALLS_OCTETS >= CALL_OCTETS);
/// Maximum concurrent watches held for other nodes.
pub const CONCURRENT_WATCHES: usize = 65_536;

// Cluster members.

/// Longest node address, in octets: a domain name and a port.
pub const NODE_ADDRESS_OCTETS: usize = 260;
/// Longest name of a region, in octets.
pub const REGION_NAME_OCTETS: usize = 32;
/// Node ids skipped after a data loss: more nodes than the lost commits can have added.
pub const SKIPPED_NODES: u64 = 16;
/// Maximum unused join tokens, so that a runaway script cannot bloat the member list.
pub const CLUSTER_TOKENS: usize = 100;

// Certificates.

/// Longest token or server name of a challenge, in octets: a host name, or a token of at least 128 bits.
pub const CHALLENGE_OCTETS: usize = 255;

// Migration of an installation's metadata and bodies.

/// Maximum pairs on a page that a migration compares. Together with [`MIGRATION_PAGE_OCTETS`], this limits
/// the memory for one page of the source and one page of the target. Fewer in unit tests, which have small
/// installations.
pub const MIGRATION_PAGE_PAIRS: usize = if cfg!(test) { 8 } else { 4096 };
/// Size at which a page of a migration ends, in octets. The writes for two pages add up to less than a third
/// of [`TRANSACTION_OCTETS`].
pub const MIGRATION_PAGE_OCTETS: usize = 1_000_000;
const _: () = assert!(
    3 * (2 * (MIGRATION_PAGE_OCTETS + VALUE_OCTETS) + 64 * MIGRATION_PAGE_PAIRS) < TRANSACTION_OCTETS
);
/// Maximum passes of a migration. The migration gives up if the source is still changing in the last pass. If
/// the source is idle, the second pass finds no differences.
pub const MIGRATION_PASSES: u32 = 5;
/// How long a migration retries an unavailable database before it gives up. This is longer than an election
/// or a recovery takes.
pub const MIGRATION_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 2 } else { 60 });
/// Objects that a migration copies in parallel, to hide the bucket's latency.
pub const MIGRATION_OBJECTS_CONCURRENCY: usize = 8;
/// Size of the parts in which a migration reads and uploads objects, in octets. S3 requires at least 5 MiB.
/// Each running copy holds two parts in memory.
pub const MIGRATION_PART_OCTETS: u64 = 5 << 20;

// Backup.

/// Mean size of the pieces into which a backup cuts the metadata, in octets. A change of one key rewrites one
/// piece.
pub const BACKUP_CHUNK_OCTETS: u32 = if cfg!(test) { 2_000 } else { 256 << 10 };
/// Minimum size of a piece of metadata, in octets. The last piece may be shorter.
pub const BACKUP_CHUNK_OCTETS_MIN: usize = BACKUP_CHUNK_OCTETS as usize / 4;
/// Size at which a piece of metadata always ends, in octets.
pub const BACKUP_CHUNK_OCTETS_MAX: usize = BACKUP_CHUNK_OCTETS as usize * 4;
/// Largest object with metadata that is read from a backup, in octets. It is enough for the object that lists
/// all pieces, even if the database has a terabyte of metadata.
pub const BACKUP_BLOB_OCTETS: usize = 512 << 20;
/// Octets of metadata that a backup reads at once.
pub const BACKUP_PAGE_OCTETS: usize = 4 << 20;
/// Pairs that a backup reads at once.
pub const BACKUP_PAGE_PAIRS: usize = 16 * 1024;
/// Maximum concurrent requests of a backup. The limit applies both to metadata and to body objects.
pub const BACKUP_CONCURRENCY: usize = 4;
/// Longest object that a backup copies with one request, in octets: longer than a segment.
pub const BACKUP_WHOLE_OCTETS: u64 = 16 << 20;
/// A running backup saves its progress each time it has copied this many objects.
pub const BACKUP_PROGRESS_OBJECTS: usize = if cfg!(test) { 2 } else { 64 };
/// Number of snapshots that a backup tries before it accepts that an object is missing. Garbage collection
/// may have deleted the object after the snapshot was taken. In that case a newer snapshot no longer refers
/// to the object.
pub const BACKUP_SNAPSHOTS: u32 = 4;
/// Pieces of metadata that an open backup keeps in memory.
pub const BACKUP_CHUNKS_CACHED: u64 = 64;
/// Maximum problems that a verification of backups lists.
pub const BACKUP_PROBLEMS_LISTED: usize = 1000;
/// Messages that a restore adds to a mailbox in one commit.
pub const RESTORED_MESSAGES_BATCH: usize = 50;
/// Size at which a batch of restored messages ends, in octets of bodies.
pub const RESTORED_OCTETS_BATCH: u64 = 2 << 20;

// Standby.

/// Maximum objects queued for copying to a standby's own bucket. If the queue overflows, the standby compares
/// all objects again.
pub const STANDBY_QUEUE_OBJECTS: usize = if cfg!(test) { 8 } else { 10_000 };
/// A standby's comparison pauses once it has queued this many objects for copying. It resumes when some of
/// the objects have been copied.
pub const STANDBY_BACKLOG_OBJECTS: usize = if cfg!(test) { 2 } else { 256 };
/// Objects that a standby copies in parallel. Each takes up to [`BACKUP_WHOLE_OCTETS`] of memory.
pub const STANDBY_CONCURRENCY: usize = 4;
/// Interval at which a standby compares all objects.
pub const STANDBY_COMPARE_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// Interval at which a standby deletes the copies of objects that the primary region has deleted.
pub const STANDBY_DELETE_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 50 } else { 10_000 });
/// How long a standby waits before it repeats a failed comparison.
pub const STANDBY_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Interval at which a standby announces itself to the node that packs bodies.
pub const STANDBY_ANNOUNCE_INTERVAL: Duration = Duration::from_secs(5);
/// Number of randomly chosen bodies that are read when the promotion of a standby is rehearsed.
pub const REHEARSED_BODIES: usize = 50;
/// Octets of decrypted bodies that a rehearsal keeps in memory.
pub const REHEARSED_CACHE_OCTETS: u64 = 1 << 20;
/// Maximum references to one body that are read when mail from the former primary region is merged. The
/// references show whether the message was moved or copied.
pub const MERGED_BODY_OWNERS: usize = 100;
/// Maximum copies that are listed for one message. A copy is a message in the same account with the same
/// body.
pub const COPIES_LISTED: usize = 1_000;
/// Minimum retention of an uploaded file that is not part of any message (RFC 8620 §6 asks for an hour).
pub const UPLOAD_RETENTION: Duration = Duration::from_secs(2 * 60 * 60);

/// Maximum number of accepted findings of `sterna doctor`. One transaction reads all of them.
pub const ACCEPTED_FINDINGS: usize = 5_000;
