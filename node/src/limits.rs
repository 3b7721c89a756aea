//! Limits, timeouts and intervals of this package, with units and reasons. `docs/reference/limits.md` lists the limits
//! that a client or an operator can run into.

use std::time::Duration;

/// Maximum length of a POP3 line in octets, without its line ending. RFC 2449 §4 requires only 255. The limit
/// is higher because a response to AUTH, in base64, may be 4/3 as long as the gateway's
/// `SASL_RESPONSE_OCTETS`.
pub const POP3_LINE_OCTETS: usize = 12 * 1024;

/// Number of invalid commands after which a POP3 session is closed. A real client makes few mistakes, whereas
/// a scanner makes thousands.
pub const POP3_ERRORS: u32 = 50;

/// Number of failed logins after which a POP3 session is closed. A few failures are allowed because users
/// mistype. Password guessers have to reconnect, and are throttled.
pub const POP3_FAILED_LOGINS: u32 = 5;

/// Maximum length of a ManageSieve line without its literals, in octets. The limit is the same as in POP3,
/// because a base64 response to AUTHENTICATE may be equally long.
pub const MANAGESIEVE_LINE_OCTETS: usize = 12 * 1024;

/// Maximum number of arguments of a ManageSieve command. No command needs more than three.
pub const MANAGESIEVE_ARGUMENTS: usize = 8;

/// Number of invalid commands after which a ManageSieve session is closed.
pub const MANAGESIEVE_ERRORS: u32 = 50;

/// Number of failed logins after which a ManageSieve session is closed.
pub const MANAGESIEVE_FAILED_LOGINS: u32 = 5;

/// Maximum number of messages in one POP3 session; at 16 octets each they need 8 MB. A client that downloads
/// and deletes gets the remaining messages in its next session.
pub const POP3_MESSAGES: usize = 500_000;

/// Output buffer of a POP3 session, in octets. A client that does not read blocks only its own session.
pub const POP3_OUTPUT_OCTETS: usize = 16 * 1024;
// --- IMAP ---

/// Maximum length of an IMAP command after login, in octets, including literals. RFC 2683 §3.2.1.5 requires
/// at least 8,000 per line; clients with large mailboxes send UID sets of tens of thousands of octets.
pub const IMAP_COMMAND_OCTETS: usize = 65_536;
/// Maximum length of an IMAP command before login, in octets. At that point the longest legitimate command is
/// ID: 30 fields of 1,024 octets (RFC 2971 §3.3).
pub const IMAP_COMMAND_OCTETS_BEFORE_LOGIN: usize = 32_768;
/// Maximum number of octets that are read and dropped from the rest of an overlong line. If the rest is
/// longer, the connection is closed.
pub const IMAP_DROPPED_OCTETS: usize = 1 << 20;
/// Maximum size of a literal, in octets. It applies to mailbox names, passwords and search strings, but not
/// to the message of APPEND.
pub const IMAP_LITERAL_OCTETS: u64 = 32_768;
/// Maximum length of a tag in octets. Clients use tags of up to a dozen octets.
pub const IMAP_TAG_OCTETS: usize = 128;
/// Maximum number of data items in one FETCH. Each item may cause one read of the message.
pub const IMAP_FETCH_ITEMS: usize = 128;
/// Maximum depth of a part number in a section. It equals the maximum depth to which the message parser nests
/// parts.
pub const IMAP_PART_DEPTH: usize = 64;
/// Maximum nesting of search keys. The limit is needed because the parser and the matcher are recursive.
/// Clients that search for one of many addresses or Message-IDs nest one OR per value.
pub const IMAP_SEARCH_DEPTH: usize = 128;
/// Maximum number of keys in one SEARCH, including nested keys. Each key is matched against every message.
pub const IMAP_SEARCH_KEYS: usize = 1_000;
/// Maximum number of body search strings in one SEARCH. Each string costs a pass over all bodies.
pub const IMAP_SEARCH_TEXTS: usize = 64;
/// Maximum number of HEADER keys in one SEARCH. Each key decodes the header again. Programs that look for
/// many Message-IDs use a few dozen keys.
pub const IMAP_SEARCH_HEADERS: usize = 256;
/// Maximum messages in one APPEND (RFC 3502). The limit is needed because some data of each message stays in
/// memory until the last message has arrived.
pub const IMAP_APPEND_MESSAGES: usize = 1_000;
/// Interval at which a long command reports its progress. RFC 9585 §4 recommends 10 to 15 seconds.
pub const IMAP_PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum criteria of one SORT. This is more than the number of distinct sort keys.
pub const IMAP_SORT_CRITERIA: usize = 16;
/// With at least this many messages, SORT and THREAD compute their result on a separate thread, so that they
/// do not delay other sessions. SORT compares precomputed ranks, which is faster, so it needs more messages
/// to reach this threshold.
pub const IMAP_OFFLOAD_MESSAGES: usize = 2_000;
/// Size of a node's cache of columns (the values by which SEARCH, SORT and THREAD compare messages), in
/// octets.
pub const IMAP_COLUMN_CACHE_OCTETS: u64 = 64 << 20;
/// Maximum memory for one column of one mailbox: enough for the subjects of about half a million messages.
pub const IMAP_COLUMN_OCTETS: usize = 32 << 20;
/// Columns that no command has used for this long are evicted.
pub const IMAP_COLUMN_IDLE: Duration = Duration::from_secs(3_600);
/// Before THREAD links two threads, it checks at most this many ancestors for a loop. If the chain of
/// ancestors is longer, the threads stay separate.
pub const IMAP_THREAD_DEPTH: usize = 1_000;
/// Maximum number of patterns in one LIST. Each pattern is matched against every mailbox.
pub const IMAP_LIST_PATTERNS: usize = 64;
/// Maximum number of annotations in one command. It equals the number of annotations, private and shared
/// together, that a mailbox can store for one user.
pub const IMAP_METADATA_ENTRIES: usize = 200;
/// Maximum length of an annotation's name, in octets. The name is part of a database key.
pub const IMAP_METADATA_NAME_OCTETS: usize = 512;
/// Maximum number of URLs between two TEXT parts in a CATENATE list.
pub const IMAP_CATENATE_URLS: usize = 1_000;
/// Minimum number of messages per batch in UIDBATCHES. The minimum prevents a client from using tiny batches
/// as a substitute for sequence numbers (RFC 10022 §3.1.3.2).
pub const IMAP_UID_BATCH_MIN: u32 = 500;
/// Maximum groups of events in one NOTIFY.
pub const IMAP_NOTIFY_GROUPS: usize = 32;
/// Maximum mailboxes for which one connection can request notifications. Each mailbox needs a watch in the
/// store.
pub const IMAP_NOTIFY_MAILBOXES: usize = 1_000;
/// Interval at which all mailboxes with notifications are read again, in case a watch was lost.
pub const IMAP_NOTIFY_RECHECK: Duration = Duration::from_secs(300);
/// Maximum fields in ID (RFC 2971 §3.3).
pub const IMAP_ID_FIELDS: usize = 30;
/// Maximum length of a quoted string in responses, in octets. Longer strings are sent as literals, because
/// some clients limit quoted strings (RFC 2683 §3.4.1).
pub const IMAP_QUOTED_OCTETS: usize = 1_000;
/// Maximum number of mailboxes for which the `\Recent` state is cached. Each entry takes about 30 octets.
pub const IMAP_RECENT_MARKS: usize = 100_000;
/// Output buffer of an IMAP command, in octets: one TLS record.
pub const IMAP_OUTPUT_OCTETS: usize = 16 * 1024;
/// Output buffer of a FETCH that reads bodies ahead, in octets. It is larger than usual, because one write to
/// the socket costs about as much as opening one body.
pub const IMAP_BULK_OUTPUT_OCTETS: usize = 64 * 1024;
/// Maximum number of messages that one FETCH or SEARCH holds at a time, with their records and summaries.
pub const IMAP_BATCH_MESSAGES: usize = 256;
/// Limit for the total size of the summaries that one FETCH holds at a time, in octets.
pub const IMAP_BATCH_OCTETS: usize = 1 << 20;
/// Size of the read-ahead for bodies in one FETCH or SEARCH of several messages, in octets. The memory comes
/// from the node's budget. When the budget runs low, bodies are read one by one.
pub const IMAP_READ_AHEAD_OCTETS: usize = 1024 * 1024;
/// Two requested messages are fetched from the store in one range read if their sequence numbers differ by at
/// most this much.
pub const IMAP_RANGE_GAP: u32 = 8;
/// Maximum header size that HEADER.FIELDS and SEARCH read, in octets.
pub const IMAP_HEADER_OCTETS: u64 = 1 << 20;
/// Maximum size of a decoded part that BINARY holds in memory, in octets. A larger part is decoded twice:
/// first to get its size, then to send it.
pub const IMAP_BINARY_OCTETS: u64 = 1 << 20;
/// Default time limit for logging in, counted from the start of the connection.
pub const IMAP_LOGIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for one command, from its first octet to its last, without literals.
pub const IMAP_COMMAND_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum pause within the message of an APPEND.
pub const IMAP_LITERAL_IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Minimum rate of an APPEND in octets per second. The time limit for a literal is the time that its transfer
/// would take at this rate, plus [`IMAP_LITERAL_IDLE_TIMEOUT`]. Without this limit, a client that sends an
/// octet a minute would hold a connection and memory for days.
pub const IMAP_LITERAL_RATE: u64 = 256;
/// How long an APPEND waits for memory from the node's budget.
pub const IMAP_BUDGET_TIMEOUT: Duration = Duration::from_secs(20);
/// First allocation for the message of an APPEND, in octets. It doubles as octets arrive.
pub const IMAP_APPEND_STEP_OCTETS: usize = 64 * 1024;
/// Maximum size of a rejected literal that is read and discarded, in octets. If the literal is larger, the
/// connection is closed (RFC 7888 §4).
pub const IMAP_DISCARD_OCTETS: u64 = 256 << 20;
/// Number of invalid commands after which a session is closed.
pub const IMAP_ERRORS: u32 = 100;
/// Before login, a session is closed after this many invalid commands. Legitimate clients make hardly any
/// mistakes before login.
pub const IMAP_ERRORS_BEFORE_LOGIN: u32 = 10;
/// Number of failed logins after which a session is closed.
pub const IMAP_FAILED_LOGINS: u32 = 5;
/// Interval of `* OK Still here` to clients in IDLE. It is shorter than [`KEEPALIVE_IDLE`], because TCP
/// keepalive probes are invisible to the client program.
///
/// [`KEEPALIVE_IDLE`]: sterna_gateway::limits::KEEPALIVE_IDLE
pub const IMAP_IDLE_KEEPALIVE: Duration = Duration::from_secs(180);
/// Timeout for sending BYE to a client whose connection is being closed.
pub const IMAP_BYE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum length of a LIST pattern with its reference, in octets. A longer pattern matches nothing.
pub const IMAP_PATTERN_OCTETS: usize = 4_096;

/// Interval at which the certificate files are read. A renewed certificate is in use after this time at the
/// latest.
pub const CERTIFICATES_INTERVAL: Duration = Duration::from_secs(60);

// --- Certificate orders ---

/// Timeout for a request to the certificate authority.
pub const ACME_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response from the authority, in octets. A certificate chain with a hundred names takes
/// on the order of ten thousand octets.
pub const ACME_RESPONSE_OCTETS: usize = 1 << 20;
/// Timeout for a request to an OpenTelemetry collector.
pub const OTLP_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response from the collector, in octets. The response states how many spans the collector
/// has refused, and why.
pub const OTLP_RESPONSE_OCTETS: usize = 64 << 10;
/// Timeout for sending the remaining spans at shutdown.
pub const OTLP_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the authority may take to check the names, and then to issue the certificate.
pub const ACME_VALIDATION_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Delay before the first retry of a failed order. It doubles with each further failure, so that there are
/// five attempts in the first hour. Let's Encrypt allows five failed validations of a name in an hour.
pub const ACME_RETRY_MIN: Duration = Duration::from_secs(4 * 60);
/// Maximum delay before a failed order is retried. It must be short, because a six-day certificate is renewed
/// only two days before it expires.
pub const ACME_RETRY_MAX: Duration = Duration::from_secs(6 * 60 * 60);
/// If the authority asks this server to retry later, the requested delay is capped at this value.
pub const ACME_PAUSE_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Retry interval when the store does not answer.
pub const ACME_STORE_RETRY: Duration = Duration::from_secs(5);

// --- Client set-up ---

/// Maximum size of the request body when a mail program asks for its settings, in octets. Outlook sends a few
/// hundred octets.
pub const PUBLIC_REQUEST_OCTETS: usize = 16 * 1024;
/// Timeout for reading the request body when a mail program asks for its settings.
pub const PUBLIC_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum lifetime of a connection to the public HTTP ports, unless the client logs in.
pub const PUBLIC_CONNECTION_TIMEOUT: Duration = Duration::from_secs(120);

/// Write timeout of all HTTP ports: how long a client may stop reading a response.
pub const HTTP_WRITE_TIMEOUT: Duration = Duration::from_secs(120);

// --- Admin API ---

/// Maximum size of an admin request's body, in octets: enough for the longest alias, with a margin.
pub const ADMIN_REQUEST_OCTETS: usize = 256 * 1024;
/// Maximum size of an admin request's header section, in octets.
pub const ADMIN_HEADER_OCTETS: usize = 16 * 1024;
/// Timeout for the header section of an admin request, and idle timeout of the connection.
pub const ADMIN_HEADER_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for an admin request, from reading its body to the start of the response.
pub const ADMIN_REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// How long an account stays logged in to the admin API.
pub const WEB_SESSION_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);
/// Default page size of listings.
pub const ADMIN_PAGE_ITEMS: usize = 100;
/// Number of progress lines buffered for a slow client. When the buffer is full, the operation waits.
pub const ADMIN_PROGRESS_LINES: usize = 64;
/// Maximum connections to the admin API.
pub const ADMIN_CONNECTIONS: usize = 256;
/// Maximum connections to the admin API from one source. The limit prevents a faulty program from using up
/// the connections that administrators and health checks need.
pub const ADMIN_CONNECTIONS_PER_SOURCE: usize = 128;
/// Maximum size of an admin API response that the command-line client reads, in octets. In a streamed
/// response the limit applies to each line.
pub const ADMIN_ANSWER_OCTETS: usize = 16 * 1024 * 1024;
/// Maximum line length in an import file, in octets: enough for an address, a name and a hash, with a margin.
pub const IMPORT_LINE_OCTETS: usize = 8 * 1024;
/// Maximum size of a file that an import reads as a whole, in octets. Such a file contains aliases, or a JSON
/// array of accounts.
pub const IMPORT_ARRAY_OCTETS: u64 = 256 << 20;
/// Number of domains or hosts that `sterna doctor` checks at the same time.
pub const DOCTOR_PARALLEL: usize = 8;
/// Number of consecutive doctor runs that must have the same finding before an alert is raised.
pub const DOCTOR_EQUAL_RESULTS: u32 = 3;
/// How often each node checks whether the daily doctor run is due, and reads the last result to update the
/// node's metrics.
pub const DOCTOR_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long a node waits after a failed doctor run before it starts another one.
pub const DOCTOR_RETRY_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Number of domains or hosts in a page of stored findings. The findings of one domain or host may take
/// 100,000 octets.
pub const DOCTOR_PAGE_SUBJECTS: usize = 100;
/// Maximum length of each text field in an operator's request to accept a doctor finding, in octets. These
/// fields are the subject (such as a domain or host), the name of the check, and the note.
pub const DOCTOR_TEXT_OCTETS: usize = 400;
/// Maximum addresses that are looked up in block lists for each network in `outbound.public_addresses`.
pub const DOCTOR_NETWORK_ADDRESSES: usize = 16;
/// Maximum size of a TSIG key file, in octets.
pub const TSIG_KEY_FILE_OCTETS: u64 = 64 * 1024;
/// Number of accounts that an import processes between two progress lines.
pub const IMPORT_PROGRESS_STEP: u64 = 10_000;
/// Maximum number of rejected lines that an import lists in its JSON output.
pub const IMPORT_REFUSED_LINES: usize = 1_000;
/// How long a temporary password is valid.
pub const TEMPORARY_PASSWORD_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum octets of messages in one request of an import. The server allows one message of maximum size on
/// top of this.
pub const IMPORT_REQUEST_OCTETS: usize = 8 << 20;
/// Maximum messages in one request of an import.
pub const IMPORT_REQUEST_MESSAGES: usize = 1_000;
/// How long a request of an import waits for memory from the node's budget.
pub const IMPORT_MEMORY_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for connecting to an IMAP server from which mail is imported, and for its TLS handshake.
pub const IMPORT_CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for each response of an IMAP server from which mail is imported. Some servers take minutes to open
/// a large mailbox.
pub const IMPORT_RESPONSE_TIMEOUT: Duration = Duration::from_secs(180);
/// Maximum length of a response line from an IMAP server from which mail is imported, in octets, not counting
/// literals.
pub const IMPORT_RESPONSE_OCTETS: u64 = 1 << 20;
/// Initial backoff of an import before it retries a request to the source server or to Sterna. It doubles
/// each time.
pub const IMPORT_FIRST_BACKOFF: Duration = Duration::from_secs(1);
/// Maximum backoff of an import. If the attempt after this backoff fails too, the import ends, about two
/// minutes after the first failure.
pub const IMPORT_MAX_BACKOFF: Duration = Duration::from_secs(64);
/// Number of bodies that one import request writes at the same time. They are written concurrently because
/// each upload to a bucket takes about 50 ms.
pub const IMPORT_CONCURRENT_BODIES: usize = 8;
/// Number of changes that `sterna apply` requests at the same time.
pub const APPLY_REQUESTS: usize = 8;
/// Page size that the command-line client requests for listings.
pub const CLI_PAGE_ITEMS: usize = 500;

/// Octets that a POP3 session takes from the node's memory budget to send a message: 64 KiB each for the
/// stored, the decoded and the byte-stuffed form of one frame of the body.
pub const POP3_RETRIEVAL_OCTETS: usize = 192 * 1024;

/// How long a POP3 session waits for memory from the node's budget before it asks its client to try again.
pub const POP3_BUDGET_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a closing POP3 session waits for the store to unlock the maildrop. This is also the interval
/// between retries of the unlock.
pub const POP3_UNLOCK_TIMEOUT: Duration = Duration::from_secs(5);

// --- Backups of hMailServer ---

/// Maximum nesting depth of elements in the XML file. Each level of folders takes two levels of elements.
pub const HMAILSERVER_XML_LEVELS: usize = 256;

// --- Tokens of accounts ---

/// Default validity of a token, in days.
pub const API_TOKEN_DEFAULT_DAYS: u32 = 90;
/// Maximum validity of a token, in days.
pub const API_TOKEN_MAX_DAYS: u32 = 366;
/// Maximum validity of an app password that has an expiry date, in days.
pub const APP_PASSWORD_MAX_DAYS: u32 = 3660;

// --- Deleted mail ---

/// Default number of messages on one page of the list of deleted messages.
pub const DELETED_PAGE_MESSAGES: usize = 100;
/// Maximum number of messages that one request restores, so that the request finishes within its timeout. The
/// client sends another request for the remaining messages.
pub const UNDELETED_MESSAGES: usize = 5_000;

// --- JMAP ---

/// Maximum size of a JMAP request, in octets (`maxSizeRequest`). The bodies of drafts count towards this
/// size, but attachments do not.
pub const JMAP_REQUEST_OCTETS: usize = 10 << 20;
/// Maximum method calls in a request. The mail program aerc sends one call for each folder.
pub const JMAP_CALLS: usize = 64;
/// Maximum concurrent requests of one account on one node. Further requests wait.
pub const JMAP_CONCURRENT_REQUESTS: usize = 8;
/// Maximum concurrent uploads of one account on one node.
pub const JMAP_CONCURRENT_UPLOADS: usize = 4;
/// Maximum number of objects that one call returns (`maxObjectsInGet`). The same limit applies to the number
/// of changes that `/changes` returns.
pub const JMAP_OBJECTS_IN_GET: usize = 1_000;
/// Maximum objects that one call creates, changes and destroys (`maxObjectsInSet`).
pub const JMAP_OBJECTS_IN_SET: usize = 1_000;
/// Maximum identifiers that a query returns.
pub const JMAP_QUERY_IDS: usize = 100_000;
/// Maximum conditions in a filter.
pub const JMAP_FILTER_CONDITIONS: usize = 200;
/// Maximum number of search terms in a filter. Each term requires a search of the messages.
pub const JMAP_FILTER_TEXTS: usize = 16;
/// Maximum size of one text part in `bodyValues`, in octets. Longer parts are cut and marked as truncated.
pub const JMAP_BODY_VALUE_OCTETS: u64 = 4 << 20;
/// Maximum total size of the responses to a request, in octets. A method call fails if its response would
/// take the total over this limit.
pub const JMAP_RESPONSE_OCTETS: usize = 64 << 20;
/// Timeout for each of three waits in a request: for memory from the node's budget, for other requests of the
/// same account to finish, and for the next piece of the HTTP body.
pub const JMAP_WAIT: Duration = Duration::from_secs(30);
/// Time limit for running the method calls of a request, after the request has been read. A search in the
/// text of a large account can take a good part of that time.
pub const JMAP_REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
/// Number of messages that one call reads from the store at the same time.
pub const JMAP_PARALLEL_READS: usize = 16;
/// Batch size for adding messages to the cached message list of a mailbox.
pub const JMAP_LIST_STEP: usize = 512;
/// Size of a node's cache of message lists, in octets. Each message takes 64 octets.
pub const JMAP_LIST_CACHE_OCTETS: u64 = 64 << 20;
/// Interval at which an event stream looks for changes that it was not notified of, and checks whether its
/// account still exists.
pub const JMAP_PUSH_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// How long changes are collected before a client is notified of them.
pub const JMAP_PUSH_DELAY: Duration = Duration::from_millis(200);
/// Maximum number of mailboxes that one event stream watches. Changes in further mailboxes are found only by
/// polling, every [`JMAP_PUSH_CHECK_INTERVAL`].
pub const JMAP_WATCHED_MAILBOXES: usize = 100;
/// Maximum number of push subscriptions of one account.
pub const PUSH_SUBSCRIPTIONS: usize = 16;
/// Maximum number of push subscriptions that an account can create within an hour. Each new subscription
/// causes a request to a URL that the user chooses.
pub const PUSH_CREATIONS_PER_HOUR: usize = 30;
/// How long a push subscription lasts unless the client extends it (RFC 8620 §7.2).
pub const PUSH_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Longest URL of a push subscription.
pub const PUSH_URL_OCTETS: usize = 2048;
/// Maximum length of `deviceClientId`, and of the list of types, in octets.
pub const PUSH_TEXT_OCTETS: usize = 512;
/// How long a push service keeps a message for a device that is offline.
pub const PUSH_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// How long changes are collected before a push message is sent.
pub const PUSH_DELAY: Duration = Duration::from_secs(1);
/// Timeout of a request to a push service.
pub const PUSH_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay after the first failed push message of a subscription. Each further failure doubles it.
pub const PUSH_RETRY_FIRST: Duration = Duration::from_secs(5);
/// Maximum delay between retries of a push message.
pub const PUSH_RETRY_LONGEST: Duration = Duration::from_secs(60 * 60);
/// Maximum concurrent requests from one node to push services.
pub const PUSH_CONCURRENT_REQUESTS: usize = 128;
/// Maximum idle connections that are kept open to one push service.
pub const PUSH_IDLE_CONNECTIONS: usize = 4;
/// Maximum number of accounts whose states are read for push at the same time.
pub const PUSH_CONCURRENT_READS: usize = 16;
/// Maximum number of accounts that are watched for push. Each account needs watches on four keys. Further
/// accounts with push subscriptions are only polled, every [`JMAP_PUSH_CHECK_INTERVAL`].
pub const PUSH_WATCHED_ACCOUNTS: usize = 5_000;
/// Page size for listing the accounts that have push subscriptions. Each page takes one transaction.
pub const PUSH_PAGE_ACCOUNTS: usize = 5_000;
/// Maximum number of WebSockets of one account on one node.
pub const JMAP_SOCKETS: usize = 32;
/// Maximum size of a client's message on a WebSocket, in octets. The limit is lower than over HTTP, because
/// the buffer that receives the message is not counted in the node's budget.
pub const JMAP_SOCKET_MESSAGE_OCTETS: usize = 1 << 20;
/// Maximum number of data sources that `Blob/upload` concatenates into one file (`maxDataSources`).
pub const JMAP_DATA_SOURCES: usize = 64;
/// Maximum number of nested parts in a blob id. Parts are nested when, for example, an attached message has
/// an attachment of its own.
pub const JMAP_BLOB_LEVELS: usize = 8;

// --- Stores ---

/// Part size for writing a large body to a local folder, in octets. Parts are small because each upload holds
/// two of them in memory, and a folder, unlike a bucket, has no minimum part size.
pub const FOLDER_UPLOAD_PART_OCTETS: usize = 512 * 1024;

// --- The process ---

/// Number of file descriptors that are reserved for logs, tables, bodies, DNS lookups and the admin API.
/// Connections cannot use these descriptors.
pub const DESCRIPTORS_RESERVED: usize = 1_024;

// --- Cleanup ---

/// How often a node checks whether any node has begun today's upkeep of mailboxes. If none has, this node
/// runs the upkeep.
pub const UPKEEP_CHECK_INTERVAL: Duration = Duration::from_secs(30 * 60);
/// Number of accounts or domains that the upkeep reads in one batch.
pub const UPKEEP_BATCH: usize = 100;
/// Interval of the cleanup, which removes the data of deleted accounts and expired records. A change in the
/// directory of accounts starts the cleanup earlier.
pub const CLEANUP_INTERVAL: Duration = Duration::from_secs(60);
/// Number of deleted accounts that the cleanup processes in one batch.
pub const CLEANUP_BATCH: usize = 100;
/// How long a backup region keeps the body of a message after handing the message over to the primary region.
/// The delay lets any read of the body that is still in progress finish.
pub const HELD_BODY_DELETION_DELAY: Duration = Duration::from_secs(10 * 60);
/// Interval at which a backup region writes changes of the directory to the files of its replica.
pub const REPLICA_PERSIST_INTERVAL: Duration = Duration::from_secs(2);
/// Interval at which a node of a former backup region checks whether all mail that it held is delivered.
pub const FORMERLY_HELD_INTERVAL: Duration = Duration::from_secs(1);
/// Fixed part of the estimated time to promote a standby region. It covers the steps that do not depend on
/// the amount of data: shutdown, election, and opening the stores.
pub const PROMOTION_BASE_TIME: Duration = Duration::from_secs(20);
/// If a standby's copy of the metadata or of the bodies lags by this much, `sterna region drill` reports a
/// problem. The alerts use the same threshold.
pub const STANDBY_COPY_AGE_ALARM: Duration = Duration::from_secs(300);
/// Interval at which a standby compares its copy of the metadata with the primary region.
pub const STANDBY_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Age of held mail at which a backup region logs a warning. This is longer than a restart of the primary
/// region takes.
pub const HELD_ALARM_AGE: Duration = Duration::from_secs(60 * 60);
/// Interval at which a backup region counts the mail that it holds.
pub const HELD_COUNT_INTERVAL: Duration = Duration::from_secs(15);
/// Number of queued messages that are read in one batch when the queue is filtered.
pub const ADMIN_QUEUE_BATCH: usize = 1000;
/// Maximum batches of queued messages that are read for one page of a list. If the filter matches none of
/// these messages, the page is empty although more pages may follow.
pub const ADMIN_QUEUE_BATCHES: usize = 20;
/// Maximum length of the name at the start of a personal alias, in octets. The name and the random part
/// together must fit into the local part of an address.
pub const PERSONAL_ALIAS_NAME_OCTETS: usize = 32;
/// Maximum lifetime of a personal alias that has an expiry date, in days.
pub const PERSONAL_ALIAS_DAYS: u32 = 3650;
/// Maximum records of the directory that are read for one page of a search. If none of these records matches,
/// the page is empty although more pages may follow.
pub const ADMIN_SEARCHED_RECORDS: usize = 20_000;
/// Number of accounts whose storage usage is read concurrently.
pub const ADMIN_USAGE_PARALLEL: usize = 32;
/// Maximum number of queued messages that a bulk action changes at the same time.
pub const ADMIN_QUEUE_PARALLEL: usize = 32;
/// Maximum messages on one page of the message trace.
pub const ADMIN_TRACE_ITEMS: usize = 1000;
/// Longest value in the audit log, in octets. Longer values are shortened.
pub const AUDIT_VALUE_OCTETS: usize = 1_000;
/// One entry of the audit log lists at most this many changed fields, and at most this many affected objects.
/// The limit ensures that the entry fits into one stored value.
pub const AUDIT_VALUES: usize = 30;
/// Interval for removing expired results of idempotent operations, and old entries of the message trace.
pub const OPERATIONS_TRIM_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// How long the key of a deleted domain is kept. This is longer than a message from one of the domain's users
/// can wait in the queue, so that such a message can still be delivered or bounced.
pub const DOMAIN_KEY_RETENTION: Duration = Duration::from_secs(31 * 24 * 60 * 60);

/// Interval at which recorded durations are added to their histograms.
pub const METRICS_UPKEEP_INTERVAL: Duration = Duration::from_secs(5);
/// Interval at which the queue is counted for the metrics.
pub const QUEUE_COUNT_INTERVAL: Duration = Duration::from_secs(15);
/// Minimum pause after each count of the queue, as a multiple of the time that the count took. Counting a
/// long queue therefore takes at most a twentieth of the node's time.
pub const QUEUE_COUNT_SHARE: u32 = 20;

/// How long remaining tasks may run after the server has stopped.
pub const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

// --- Cluster ---

/// Maximum calls in flight per node and channel. On the watch channel, this includes the calls that are
/// waiting for a change. Each call is an HTTP/2 stream that takes a few KiB. Calls beyond the limit are
/// queued in order. The receiving node rejects a call if the connection would then have more than twice this
/// number of calls in flight, or more than twice [`CALLS_IN_FLIGHT_OCTETS`].
pub const CALLS_IN_FLIGHT: usize = 4096;
/// Maximum total size of the requests in flight, in octets: two calls of maximum size.
pub const CALLS_IN_FLIGHT_OCTETS: usize = 64 << 20;
/// Maximum number of calls that wait behind the calls in flight. A further call fails at once, with an error
/// that says that it was not sent.
pub const CALLS_WAITING: usize = 16 * 1024;
/// Maximum total size of the queued requests, in octets.
pub const CALLS_WAITING_OCTETS: usize = 128 << 20;
/// HTTP/2 stream window in octets: enough for a fast link across a continent.
pub const CALL_WINDOW_OCTETS: u32 = 4 << 20;
/// HTTP/2 connection window in octets.
pub const CONNECTION_WINDOW_OCTETS: u32 = 16 << 20;
/// Maximum size of a call's header section, in octets. The section contains only a path and a length.
pub const CALL_HEADER_OCTETS: u32 = 4 * 1024;
/// Maximum size of the handshake message, in octets. If the message is longer, all calls on that connection
/// are rejected.
pub const HELLO_OCTETS: usize = 4 * 1024;
/// An error message from another node is truncated to this many characters.
pub const REFUSAL_CHARACTERS: usize = 500;
/// Timeout for connecting to another node, handshake included.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a starting node tries to connect to the other nodes, to learn whether it was removed from the
/// cluster.
pub const INTRODUCTION_TIMEOUT: Duration = Duration::from_secs(1);
/// Initial backoff after a failed connection. It doubles with each failure.
pub const CONNECT_BACKOFF_MIN: Duration = Duration::from_millis(50);
/// Maximum backoff between attempts to connect to another node.
pub const CONNECT_BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Maximum addresses tried for one host name.
pub const ADDRESSES_TRIED: usize = 8;
/// Delay before the next address is tried in parallel (RFC 8305 §8).
pub const CONNECTION_ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// Interval of HTTP/2 pings between nodes.
pub const PING_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for the response to a ping. It is longer than a full socket buffer takes to drain on a slow link.
pub const PING_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a TLS handshake on the cluster port.
pub const CLUSTER_HANDSHAKE: Duration = Duration::from_secs(10);
/// How long calls in flight may take when a connection on the cluster port is shut down.
pub const LAST_CALLS_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum unauthenticated connections to the cluster port: enough for all channels of forty nodes that
/// reconnect at once.
pub const PENDING_CONNECTIONS: usize = 256;
/// Timeout for a join request.
pub const JOIN_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a client may keep its connection after the response to its join request.
pub const JOIN_LEAVE: Duration = Duration::from_secs(1);
/// Maximum size of a join request, in octets. The request contains a key, a token and an address.
pub const JOIN_REQUEST_OCTETS: usize = 8 * 1024;
/// Maximum size of a join response, in octets: enough for the addresses and keys of a thousand nodes.
pub const JOIN_OCTETS: usize = 512 * 1024;
/// How often the leader compares the current Raft voters with the setting `cluster.voters`.
pub const VOTERS_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for asking another node which cluster it belongs to.
pub const FORMATION_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a node without a cluster asks the other nodes again which cluster they belong to. Nodes start at
/// about the same time, and a node's name may appear in DNS only after it has started.
pub const FORMATION_INTERVAL: Duration = Duration::from_secs(1);
/// A node that has waited this long for a cluster logs a warning with the reason. It repeats the warning at
/// the same interval.
pub const FORMATION_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// While a cluster is forming, a temporary server answers the other nodes. When that server shuts down,
/// requests in progress get this much time to finish. The node's regular server then takes over the port.
pub const FORMATION_GRACE: Duration = Duration::from_millis(500);
/// How long two processes with the same node identity must both keep connecting before they count as
/// duplicates. The connection of a stopped node stays open for up to [`PING_INTERVAL`] plus
/// [`PING_TIMEOUT`], so this grace period must be longer than that sum.
pub const DUPLICATE_GRACE: Duration = Duration::from_secs(10);
/// How long a duplicate node identity is still reported after it was last seen. This is also the interval
/// between log lines about the duplicate.
pub const DUPLICATE_WARNING_TTL: Duration = Duration::from_secs(90);
/// How long another node may be disconnected before this node reports the loss to its own Raft groups.
pub const DISCONNECT_GRACE: Duration = Duration::from_millis(150);
/// Maximum concurrent join requests.
pub const CONCURRENT_JOINS: usize = 8;
/// Minimum interval between log lines about rejected join requests.
pub const REFUSALS_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum size of a file in the folder `cluster`, in octets. If a file is larger, the server fails to start,
/// with an error that names the file.
pub const CLUSTER_FILE_OCTETS: usize = 1 << 20;
/// Lifetime of the cluster's CA certificate.
pub const AUTHORITY_LIFETIME: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);
/// Lifetime of a node certificate. A node that was off for longer must join again.
pub const CERTIFICATE_LIFETIME: Duration = Duration::from_secs(90 * 24 * 60 * 60);
/// Lifetime of a frontend's certificate. After a frontend has left, the cluster keeps its entry until the
/// certificate has expired.
pub const FRONTEND_CERTIFICATE_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// How often the leader looks for frontends that do not answer.
pub const FRONTENDS_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long a frontend may fail to answer before it is removed from the cluster. If the frontend is still
/// running, it joins again.
pub const FRONTEND_SILENCE: Duration = Duration::from_secs(2 * 60);
/// How long a stopping frontend waits for the cluster to remove it.
pub const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);
/// How far the start of a certificate's validity is backdated, because the clocks of nodes differ.
pub const CERTIFICATE_SKEW: Duration = Duration::from_secs(24 * 60 * 60);
/// How often a node checks whether its certificate is due for renewal, or not valid yet because the clock was
/// changed.
pub const RENEWAL_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Retry interval after a failed renewal. Renewal begins 30 days before the certificate expires.
pub const RENEWAL_RETRY_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// How often a node reads the node list even if it was not notified of a change.
pub const ROSTER_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Retry interval after a failed read of the node list.
pub const ROSTER_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How often a node raises the generation of its data. The generation is a counter that is stored both in the
/// data folder and in the bucket, so that an old copy of the folder can be detected. Each increase takes two
/// requests to the bucket. If the folder of a running node is copied, the copy is recognized as old once this
/// interval has passed, or once the node has stopped.
pub const GENERATION_INTERVAL: Duration = Duration::from_secs(60);
/// Retry interval after startup, until the node has compared its generation with the generation that is
/// stored in the bucket.
pub const GENERATION_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stopping node waits for the bucket to store the generation of the node's data.
pub const LAST_GENERATION_TIMEOUT: Duration = Duration::from_secs(3);
/// By how much `sterna cluster recover` raises the generation of lost nodes. Interrupted starts can raise the
/// generation in a node's folder above the one in the bucket, but never by this much.
pub const SKIPPED_GENERATIONS: u64 = 1 << 32;
/// How often a node checks whether commits complete, and whether its Raft groups can be read.
pub const STORES_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The node is not ready if no commit has completed for this long. The time is longer than a leader election
/// takes, and longer than [`COMMIT_PROBE_DELAY`].
pub const COMMIT_ANSWER_TIMEOUT: Duration = Duration::from_secs(8);
/// The node makes a probe commit if no commit has completed for this long. The time is longer than the
/// interval of the queue's heartbeats, so that a healthy node needs no probes.
pub const COMMIT_PROBE_DELAY: Duration = Duration::from_secs(6);
/// Timeout for a probe commit, after which the next probe is tried. It is longer than [`COMMIT_TIMEOUT`] of
/// the storage layer, so that the next probe goes to another voter.
///
/// [`COMMIT_TIMEOUT`]: sterna_storage::limits::COMMIT_TIMEOUT
pub const COMMIT_PROBE_TIMEOUT: Duration = Duration::from_secs(6);
/// Port 25 closes after this much time without a successful commit. While the port is still open, senders get
/// `451`, and most of them retry later at the same server instead of trying the next MX.
pub const MX_SILENCE: Duration = Duration::from_secs(30);
/// Timeout for reading a Raft group in the readiness check. If it expires, the node is not ready.
pub const STORES_ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for each read with which a stopping node checks whether the Raft group `mail` still has a quorum.
pub const LOST_QUORUM_INTERVAL: Duration = Duration::from_secs(1);
/// Number of failed reads after which the quorum counts as lost. Together these reads take longer than a
/// leader election.
pub const LOST_QUORUM_CHECKS: usize = 3;
/// How often a starting node checks whether a Raft group is available.
pub const GROUP_RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Interval of log lines while a starting node waits for a quorum.
pub const WAITING_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// How long a command that changed the directory waits until all nodes have applied the change.
pub const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(2);
/// When a node is asked whether it has applied a directory change, it waits up to this long for the change.
/// If the change does not arrive, the node answers that it has not applied the change yet. The wait is
/// shorter than [`PROPAGATION_TIMEOUT`], so that the answer arrives before the asking node times out.
pub const PROPAGATION_POLL_TIMEOUT: Duration = Duration::from_millis(1500);
/// At most this many requests from other nodes can wait for a directory change at the same time. Each request
/// takes a few hundred octets. Beyond this limit a node answers at once, without waiting for the change.
pub const PROPAGATION_POLLS: usize = 4096;
/// Maximum nodes that can join with one join token.
pub const TOKEN_USES: u32 = 100;
/// Maximum validity of a join token.
pub const TOKEN_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// How long an offline command waits for a Raft group with a single voter. The time covers an election and
/// the replay of the group's log.
pub const OFFLINE_GROUP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a migration watches for heartbeats to detect running servers: three heartbeat intervals.
pub const MIGRATION_HEARTBEAT_WAIT: Duration = Duration::from_secs(15);
/// Number of messages that `sterna bodies recover` reads at once.
pub const RECOVERY_READS: usize = 16;
/// Maximum distinct addresses that `sterna bodies recover` counts in the mail of each account, to find the
/// account's own address.
pub const RECOVERY_ADDRESSES: usize = 100;
/// Interval of progress lines of a migration when the output is not a terminal.
pub const MIGRATION_PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// How often each node checks whether a backup is due.
pub const BACKUP_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// How long a node waits after a failed backup before it makes another one.
pub const BACKUP_RETRY_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Maximum number of mailboxes and accounts that are listed in the response to a merge of regions.
pub const MERGED_ITEMS_LISTED: usize = 10_000;
