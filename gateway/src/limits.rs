//! Limits, timeouts and batch sizes of this package, with unit and reason.

use std::time::Duration;

/// Timeout for a TLS handshake with a client. It is long enough for a slow phone, which needs several
/// seconds. A connection that never finishes its handshake is closed after this time.
pub const TLS_HANDSHAKE: Duration = Duration::from_secs(30);
/// Backlog of connections waiting for accept; the kernel may enforce a lower limit. Further connections are
/// delayed or rejected by the kernel.
pub const LISTEN_BACKLOG: u32 = 1024;
/// Backoff after accept failed for lack of file descriptors or memory.
pub const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// Idle time before the first TCP keepalive probe. It is shorter than the idle timeout of common NAT routers.
pub const KEEPALIVE_IDLE: Duration = Duration::from_secs(240);
/// Interval between TCP keepalive probes.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(60);
/// When a port is at its connection limit, each new client evicts an idle connection. Finding an idle
/// connection takes a search through all connections, so each search also keeps candidates for later
/// evictions. Their number is the number of open connections divided by this value.
pub const EVICTION_SEARCH_SHARE: usize = 64;
/// Number of connections per account and listener that are exempt from the limit per source. Mail programs
/// with push open one connection per folder, up to 50 on each device.
pub const ACCOUNT_CONNECTIONS: usize = 100;
/// Part of each source's connection limit is held in reserve. The size of the reserve is the limit divided by
/// this value. An account that exceeds [`ACCOUNT_CONNECTIONS`] cannot use the reserve, so other accounts at
/// that source can still connect.
pub const SOURCE_RESERVE_SHARE: usize = 5;
/// Maximum length of a PROXY header, in octets. The addresses take 52 at most, and load balancers add a few
/// hundred.
pub const PROXY_HEADER_OCTETS: usize = 4096;
/// Timeout for a PROXY header. Load balancers send the header as soon as they have connected, so the timeout
/// only has to allow for two lost packets.
pub const PROXY_HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of connections that wait for their PROXY header, across all listeners. Each needs a buffer
/// of [`PROXY_HEADER_OCTETS`].
pub const PROXY_HEADERS_WAITING: usize = 1_000;
/// Minimum interval between two warnings about load balancers that send no PROXY header.
pub const PROXY_WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// A warning is logged if the first `HIDDEN_CLIENTS` clients that connect all have the same private address.
/// In that case a proxy or NAT probably hides their real addresses.
pub const HIDDEN_CLIENTS: usize = 100;
/// Maximum octets per read, which is the size of one TLS record. The buffer is on the stack, and exists only
/// during the read.
pub const READ_CHUNK_OCTETS: usize = 16 * 1024;

/// Maximum length of a message's lines without their CRLF, in octets (RFC 5322 §2.1.1). Submitted mail with
/// longer lines is encoded.
pub const LINE_OCTETS: usize = 998;
/// Maximum nesting of multiparts and attached messages; deeper parts appear as one opaque part. Real mail has
/// fewer than ten levels; each level costs one boundary comparison per delimiter line.
pub const MIME_DEPTH: usize = 64;
/// Maximum parsed parts per message; further parts remain unparsed in the body of their parent part. At about
/// 100 octets per part, the parsed structure needs about one megabyte in the worst case.
pub const MIME_PARTS: usize = 10_000;
/// Maximum number of octets of a header section that are searched for fields. The limit does not affect
/// finding the end of the section.
pub const HEADER_OCTETS: usize = 1 << 20;
/// Maximum parsed fields per header section.
pub const HEADER_FIELDS: usize = 10_000;
/// Maximum parsed addresses per header field.
pub const HEADER_ADDRESSES: usize = 10_000;
/// Maximum parsed parameters per Content-Type or Content-Disposition field.
pub const MIME_PARAMETERS: usize = 100;
/// Maximum size of the encoded summary stored beside a message, in octets; a larger summary is computed from
/// the body when needed.
pub const SUMMARY_OCTETS: usize = 64 * 1024;
/// Maximum number of references to other messages that a summary keeps. If a message has more, the summary
/// keeps the first reference and fills the remaining places with the last ones.
pub const REFERENCES: usize = 40;
/// Maximum length of a message identifier that a summary keeps, in octets: RFC 5322 §2.1.1 limits a line to
/// 998.
pub const REFERENCE_OCTETS: usize = 998;
/// Maximum length of PREVIEW, in characters (RFC 8970 §3.2).
pub const PREVIEW_CHARACTERS: usize = 200;
/// Octets of a plain text part that are decoded for PREVIEW.
pub const PREVIEW_TEXT_OCTETS: usize = 4 * 1024;
/// Octets of an HTML part that are decoded for PREVIEW. The limit is high because style sheets precede the
/// text.
pub const PREVIEW_HTML_OCTETS: usize = 64 * 1024;
/// Octets of a message that a search decodes before it yields to other tasks.
pub const SEARCH_PIECE_OCTETS: usize = 16 * 1024;
/// Maximum length of a message's text in the search index, in octets. Messages with more text are searched
/// without the index.
pub const INDEXED_TEXT_OCTETS: usize = 1 << 20;
/// Maximum size of an attachment from which text is extracted for the search index, in octets. Applies to
/// PDF, office documents and RTF.
pub const DOCUMENT_OCTETS: u64 = 20 << 20;
/// Maximum number of attachments per message that are read for the search index. Each is read by a separate
/// process.
pub const DOCUMENTS: usize = 50;
/// Memory limit of the process that reads a document, in octets. Long PDF files need about ten times their
/// size.
pub const DOCUMENT_MEMORY_OCTETS: u64 = 256 << 20;
/// CPU time limit of the process that reads a document. Typical documents take milliseconds.
pub const DOCUMENT_CPU: Duration = Duration::from_secs(10);
/// Maximum number of octets that are unpacked from an office document.
pub const DOCUMENT_UNPACKED_OCTETS: u64 = 200 << 20;
/// Timeout for reading all documents of a message. It is long enough even if the machine is busy with more
/// urgent work.
pub const DOCUMENTS_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of messages that the indexer reads before it pauses.
pub const INDEXER_BATCH_MESSAGES: usize = 64;
/// While a node stores more messages a second than this, its indexer makes longer pauses.
pub const INDEXER_BURST_MESSAGES_PER_SECOND: u32 = 500;
/// Longest time by which a burst of mail extends one pause of the indexer.
pub const INDEXER_BURST_PAUSE: Duration = Duration::from_secs(2);
/// Octets of messages that the indexer reads ahead.
pub const INDEXER_BATCH_OCTETS: u64 = 1024 * 1024;
/// Number of mailboxes that the indexer lists at once.
pub const INDEXER_MAILBOXES: usize = 100;

/// Maximum length of a decoded SASL response, in octets: RFC 4616 §2 requires support for three strings of
/// 255 octets each. Tokens of other mechanisms are a few times as long.
pub const SASL_RESPONSE_OCTETS: usize = 8192;
/// Maximum password length, in octets; RFC 4616 §2 requires at least 255.
pub const PASSWORD_OCTETS: usize = 1024;
/// Maximum login name length, in octets: the longest address.
pub const LOGIN_OCTETS: usize = 320;
/// Maximum number of password checks that wait for a thread, for each of the two priorities. If more arrive,
/// the last check in the queue fails with a temporary error. At about 20 ms per check and core, a check waits
/// a few seconds at most.
pub const PASSWORD_CHECKS_WAITING: usize = 256;
/// Maximum memory that a stored hash may require, in KiB, so that an imported hash cannot exhaust the
/// machine.
pub const PASSWORD_HASH_MEMORY_KIB: u32 = 256 << 10;
/// Maximum passes that a stored hash may require, so that an imported hash cannot occupy a thread for long.
pub const PASSWORD_HASH_PASSES: u32 = 16;
/// Maximum cost of an imported bcrypt hash: 2^14 rounds take about a second.
pub const BCRYPT_COST: u32 = 14;
/// Maximum rounds of an imported SHA-crypt hash: about half a second.
pub const SHA_CRYPT_ROUNDS: u32 = 500_000;
/// Maximum rounds of an imported PBKDF2 hash: about a second.
pub const PBKDF2_ROUNDS: u32 = 2_000_000;
/// After each change of the directory, a node checks whether SCRAM works for all accounts. This is the
/// minimum interval between two such checks.
pub const SCRAM_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Limits the share of time that a node spends on SCRAM checks. After a check, the node waits this many times
/// as long as the check took, but at least [`SCRAM_CHECK_INTERVAL`].
pub const SCRAM_CHECK_SHARE: u32 = 50;
/// How long a login waits while the account's imported password hash is replaced. If the write cannot commit,
/// for example without a quorum, the login stops waiting after this time and proceeds.
pub const HASH_REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of concurrent connections to an LDAP directory. Only logins that are not cached need a
/// connection.
pub const LDAP_CONNECTIONS: usize = 32;
/// Timeout for a password check by one LDAP server. Mail programs give up after about a minute, and several
/// servers may have to be tried.
pub const LDAP_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum hashes of one LDAP entry that are verified. Each verification occupies a hashing thread.
pub const LDAP_HASHES: usize = 4;
/// Maximum number of connections from a node to an SQL database with password hashes. A query takes about a
/// millisecond.
pub const SQL_CONNECTIONS: usize = 8;
/// Timeout for a query to one SQL server, including the time to connect if necessary. The same timeout
/// applies to the wait for a free connection.
pub const SQL_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent token introspection requests from a node to an identity provider.
pub const INTROSPECTION_REQUESTS: usize = 32;
/// How long an introspection response is cached: a revoked token can still log in for at most this time.
pub const INTROSPECTION_CACHE_TTL: Duration = Duration::from_secs(60);
/// Maximum cached introspection responses; a typical one is smaller than a kilobyte.
pub const INTROSPECTION_CACHE_ENTRIES: u64 = 10_000;
/// Timeout for each request to an identity provider: for its discovery document, its keys, or token
/// introspection.
pub const IDENTITY_PROVIDER_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum size of an identity provider's response, in octets. Typical responses have a few kilobytes.
pub const IDENTITY_PROVIDER_OCTETS: usize = 256 * 1024;
/// Maximum number of cached successful logins. Each takes a few dozen octets.
pub const LOGIN_CACHE_ENTRIES: u64 = 100_000;
/// Lifetime of a cached login. The cache avoids hashing the password each time for clients that reconnect
/// every few minutes.
pub const LOGIN_CACHE_TTL: Duration = Duration::from_secs(5 * 60);
/// A node records identical logins only once within this interval. Logins are identical if they have the same
/// account, protocol, IP address and credential.
pub const LOGIN_RECORD_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// Maximum number of logins that a node remembers in order to detect repetitions. Each takes about 64 octets.
/// When the limit is reached, the node forgets them all.
pub const LOGIN_RECORDED_ENTRIES: usize = 200_000;
/// Interval at which a node stores the recorded logins.
pub const LOGIN_STORE_INTERVAL: Duration = Duration::from_secs(5);
/// How long the shutdown waits for the remaining logins to be stored.
pub const LOGIN_LAST_STORE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of accounts with logins that have not yet been stored. Logins of further accounts are not
/// recorded.
pub const LOGIN_PENDING_ACCOUNTS: usize = 10_000;
/// Number of accounts for which logins are stored in one transaction.
pub const LOGIN_BATCH_ACCOUNTS: usize = 200;
/// Number of wrong passwords for one login name from one source, after which that name is locked for that
/// source.
pub const LOGIN_FAILURES: usize = 5;
/// Replaces [`LOGIN_FAILURES`] for a source from which the user has logged in before. This higher limit keeps
/// a user's typing errors from locking out that user's other devices behind the same address.
pub const LOGIN_FAILURES_KNOWN_SOURCE: usize = 20;
/// Number of failed logins from one source, across all login names, after which the source is locked. This
/// stops password spraying.
pub const SOURCE_FAILURES: usize = 50;
/// Duration of a lock. It is also the time for which a failed login is counted.
pub const LOGIN_LOCK: Duration = Duration::from_secs(15 * 60);
/// How long a source counts as known after a successful login.
pub const SOURCE_KNOWN: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// After an unsuccessful login from a source, password checks for that source have a lower priority for this
/// long. The time is longer than [`LOGIN_LOCK`] in order to cover attacks in which each source tries only
/// rarely.
pub const SOURCE_SUSPECTED: Duration = Duration::from_secs(60 * 60);
/// How long a node keeps a password hint: 16 bits of a keyed hash of an account's last correct password
/// (`docs/develop/decisions/0023`).
pub const PASSWORD_HINT_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Maximum number of accounts with a password hint. Each hint takes about 80 octets. Beyond this limit the
/// oldest hint is evicted.
pub const PASSWORD_HINTS: usize = 200_000;
/// A password that matches the account's stored hint is checked with a higher priority, but only while fewer
/// than this many attempts from the client's source have been unsuccessful.
pub const STORED_HINT_FAILURES: usize = 5;
/// Timeout for reading an account's login history. While password checks are queued, the history is read to
/// find out whether the client's source is known. After a timeout the source is treated as unknown.
pub const KNOWN_SOURCE_TIMEOUT: Duration = Duration::from_millis(200);
/// Maximum number of (login, source) pairs for which failures are kept in memory. Beyond this limit the
/// oldest pair is evicted. An attack with 500,000 different pairs per hour needs 125,000 entries, since each
/// is kept for [`LOGIN_LOCK`].
pub const FAILED_LOGINS_TRACKED: usize = 200_000;
/// Maximum number of sources for which failures are kept in memory.
pub const FAILED_SOURCES_TRACKED: usize = 100_000;
/// Maximum number of (login, source) pairs for which a successful login is remembered. Beyond this limit the
/// oldest pair is evicted, and [`LOGIN_FAILURES`] applies to that pair again.
pub const KNOWN_SOURCES: usize = 200_000;

/// Maximum number of Received fields. A message with more is in a mail loop. RFC 5321 §6.3 requires a limit
/// of at least 100.
pub const HOPS: usize = 100;
/// Maximum size of a message that a DSN returns in full, in octets. The limit exists because the message is
/// in memory while the DSN is written. For larger messages the DSN contains the header only.
pub const DSN_RETURN_OCTETS: usize = 1 << 20;
/// Maximum number of domains with a cached DKIM signer. Each signer takes a few kilobytes.
pub const DKIM_SIGNERS: u64 = 1_000;

/// Maximum length of a reply line from another server, in octets: RFC 5321 §4.5.3.1.5 says 512, some servers
/// send more.
pub const PEER_REPLY_LINE_OCTETS: usize = 4096;
/// Maximum length of a whole reply from another server, in octets. The limit exists because replies are
/// stored for DSNs.
pub const PEER_REPLY_OCTETS: usize = 16 * 1024;

/// Maximum length of an SMTP command line, in octets without CRLF: RFC 5321 §4.5.3.1.4 says 512, and the
/// parameters of RFC 1870, 3461 and 6531 add to it.
pub const COMMAND_LINE_OCTETS: usize = 4096;
/// Maximum length of a line on submission ports, where clients may authenticate, in octets (RFC 4954 §4).
pub const LOGIN_LINE_OCTETS: usize = 12_288;
/// Timeout for the next command: RFC 5321 §4.5.3.2.7 requires at least five minutes.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Timeout for the next block of message data: RFC 5321 §4.5.3.2.5 allows clients three minutes.
pub const MESSAGE_BLOCK_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// A message times out once its transfer lags this much time behind a transfer at the minimum rate,
/// [`MESSAGE_RATE_OCTETS_PER_SECOND`].
pub const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Minimum transfer rate of a message, in octets per second. A transfer may lag behind this rate by up to
/// [`MESSAGE_TIMEOUT`].
pub const MESSAGE_RATE_OCTETS_PER_SECOND: u64 = 1024;
/// Number of syntax and sequence errors after which a client's connection is closed. A correct client makes
/// no such errors.
pub const CLIENT_ERRORS: u32 = 20;
/// Number of failed logins after which a connection is closed.
pub const CONNECTION_LOGIN_FAILURES: u32 = 3;
/// A connection is closed after this many recipients were rejected with 5xx, because the client is evidently
/// guessing addresses.
pub const REFUSED_RECIPIENTS: u32 = 100;
/// A connection is closed after this many recipients were deferred with 4xx. Each complete message resets the
/// count. The number is high because correct clients get deferrals too: RFC 5321 §4.5.3.1.10 requires `452`
/// for each recipient over a transaction's limit. A client that sends those recipients in further
/// transactions stays far below this number.
pub const DEFERRED_RECIPIENTS: u32 = 10_000;
/// Maximum total length of a transaction's recipients with their ORCPT values, in octets; further recipients
/// must use another transaction. The queue stores all recipients of a transaction, with their delivery state,
/// in one entry.
pub const RECIPIENTS_OCTETS: usize = 512 * 1024;
/// The connection is closed after this many commands that send no mail (NOOP, RSET, VRFY …). Each
/// complete message resets the count.
pub const JUNK_COMMANDS: u32 = 200;
/// Initial memory reservation for a message of undeclared size, in octets. Most messages are smaller.
pub const MESSAGE_MEMORY_FIRST_OCTETS: usize = 16 * 1024;
/// Maximum memory reserved for a declared size before any data arrives, in octets. A client can declare any
/// SIZE without sending anything, so this must be small.
pub const MESSAGE_MEMORY_DECLARED_OCTETS: usize = 64 * 1024;
/// Memory reserved in addition to a message's size, in octets. This is the most that one read can add to the
/// buffer.
pub const MESSAGE_MEMORY_SLACK_OCTETS: usize = 16 * 1024;
/// Once a message's reservation exceeds this many octets, its buffer is allocated at the maximum message
/// size. The buffer then never has to be copied to grow. For smaller buffers, copying is cheaper than the
/// system call for such a large allocation.
pub const MESSAGE_MEMORY_WHOLE_OCTETS: usize = 1024 * 1024;
/// An oversized message or BDAT chunk is read and dropped up to this multiple of the size limit, so that the
/// client gets the error reply at the end of its data, where it expects a reply. If the client sends more
/// than that multiple, the connection is closed.
pub const OVERSIZE_READ_FACTOR: u64 = 4;

/// Maximum length of an AUTH command to another server, in octets with CRLF (RFC 5321 §4.5.3.1.4). If the
/// command would be longer, the initial response is sent in a line of its own.
pub const OUTBOUND_COMMAND_OCTETS: usize = 512;
/// Timeout for another server's reply to a command (RFC 5321 §4.5.3.2.1 to §4.5.3.2.3).
pub const OUTBOUND_COMMAND_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Timeout for another server's reply to DATA (RFC 5321 §4.5.3.2.4).
pub const OUTBOUND_DATA_INIT_TIMEOUT: Duration = Duration::from_secs(2 * 60);
/// Timeout for sending a block of a message to another server (RFC 5321 §4.5.3.2.5).
pub const OUTBOUND_DATA_XFER_TIMEOUT: Duration = Duration::from_secs(3 * 60);
/// Timeout for another server's reply to the final dot (RFC 5321 §4.5.3.2.6).
pub const OUTBOUND_DATA_DONE_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// Maximum mail hosts per domain that are tried; real domains have fewer than ten.
pub const MX_HOSTS: usize = 16;
/// Maximum addresses per host that are tried.
pub const HOST_ADDRESSES: usize = 8;
/// Number of host addresses that are looked up in parallel for one domain.
pub const DNS_PARALLEL: usize = 4;
/// How long the content of `/etc/resolv.conf` is used before the file is read again.
pub const DNS_FILE_AGE: Duration = Duration::from_secs(1);
/// Maximum number of name servers from `/etc/resolv.conf` that are used. The system's resolver has the same
/// limit (resolv.conf(5)).
pub const DNS_SYSTEM_SERVERS: usize = 3;
/// After a name server has failed to answer, the other servers are asked first for this long.
pub const DNS_SILENT_SERVER: Duration = Duration::from_secs(30);
/// Maximum number of answers in the cache of each name server. Each takes a few hundred octets.
pub const DNS_CACHE_ANSWERS: u64 = 16_384;
/// Size of the cache that holds answers together with their DNSSEC validation status, in octets.
pub const DNS_VALIDATED_OCTETS: u64 = 8 * 1024 * 1024;
/// Maximum time that an answer is cached, whatever its TTL.
pub const DNS_CACHE_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum time that a negative answer is cached. It is short so that new records are found soon.
pub const DNS_CACHE_NEGATIVE_AGE: Duration = Duration::from_secs(5 * 60);
/// Timeout for one request to the name server that receives dynamic updates.
pub const DNS_UPDATE_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for the DNS lookups about an incoming message (RFC 7208 §4.6.4: at least 20 seconds). A client
/// waits ten minutes for the reply (RFC 5321 §4.5.3.2.6).
pub const CHECKS_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for the DMARC lookups, which follow the other lookups.
pub const DMARC_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of domains in From that are checked. A well-formed message has one.
pub const AUTHOR_DOMAINS: usize = 4;
/// Maximum PTR names of a client that are checked by a forward lookup.
pub const CLIENT_NAMES: usize = 3;
/// Maximum number of SPF terms that cause DNS lookups, across all records of an evaluation (RFC 7208 §4.6.4).
pub const SPF_TERMS: usize = 10;
/// Maximum number of hosts that are looked up for one `mx` term. The same limit applies to the client names
/// for one `ptr` term (RFC 7208 §4.6.4).
pub const SPF_HOSTS: usize = 10;
/// Maximum number of lookups in an SPF evaluation that find no records (RFC 7208 §4.6.4).
pub const SPF_VOID_LOOKUPS: usize = 2;
/// Interval between two tests of a DNS block list. Each test decides whether the list is used or switched off
/// until the next test.
pub const BLOCKLIST_TEST_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Interval at which a node checks whether a switched-off list is due for its next test.
pub const BLOCKLIST_WATCH_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum length of a filter's reply, in octets. Replies can be long, because rspamd lists every rule that
/// matches.
pub const FILTER_REPLY_OCTETS: u64 = 1 << 20;
/// Number of consecutive failures of a filter after which mail no longer waits for that filter.
pub const FILTER_FAILURES: u32 = 3;
/// While a filter is unavailable, one message per interval is sent to it to test whether it has recovered.
pub const FILTER_TEST_INTERVAL: Duration = Duration::from_secs(30);
/// Maximum size of a message that spamd scans, in octets. SpamAssassin's own client also skips larger
/// messages, because scanning them takes minutes.
pub const SPAMD_OCTETS: usize = 500 * 1024;
/// Maximum number of move operations into and out of the Junk mailbox that are queued for filter training.
pub const LEARNING_MOVES: usize = 1000;
/// Maximum number of messages from one move operation that are used to train the filters.
pub const LEARNED_MESSAGES: usize = 100;
/// Timeout for training a filter with one message.
pub const LEARNING_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum length of a packet from a milter, in octets. libmilter sends at most 64 KiB.
pub const MILTER_PACKET_OCTETS: usize = 1 << 20;
/// Octets of the body in one packet to a milter: the largest size that all milters accept.
pub const MILTER_CHUNK_OCTETS: usize = 65_535;
/// Overhead that is charged to the memory budget for each change that a milter requests, in octets. The
/// change's text is charged in addition.
pub const MILTER_EDIT_OCTETS: usize = 256;
/// Maximum time that a milter may take for a message. It is shorter than the ten minutes that clients wait
/// for the reply (RFC 5321 §4.5.3.2.6).
pub const MILTER_MESSAGE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Octets per chunk that is sent to clamd.
pub const CLAMD_CHUNK_OCTETS: usize = 256 * 1024;
/// Maximum number of tags in a signature or a policy record. In practice there are fewer than twenty.
pub const TAGS: usize = 64;
/// Maximum number of DKIM signatures that are verified per message. Real mail has fewer than five.
pub const SIGNATURES: usize = 10;
/// How far the clocks of signer and verifier may differ.
pub const SIGNATURE_CLOCK_TOLERANCE: Duration = Duration::from_secs(5 * 60);
/// Minimum length of RSA keys that verify signatures, in bits (RFC 8301 §3.2).
pub const RSA_KEY_BITS: usize = 1024;

/// Memory that one message may reserve before the memory budget treats the reservation as large, in octets.
/// This is enough for nearly all mail.
pub const SMALL_RESERVATION_OCTETS: usize = 1 << 20;
/// Time that a received message may wait for memory before its client gets `452 4.3.1`.
pub const MEMORY_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for sending the last octets of a connection and closing it.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Messages of at least this many octets are parsed and signed in the blocking pool. The work takes some
/// milliseconds per MiB, which would delay the other tasks on the same thread.
pub const OFFLOAD_FROM_OCTETS: usize = 256 * 1024;
/// Number of copies of one message that are delivered in parallel.
pub const LOCAL_DELIVERIES_PARALLEL: usize = 16;
/// Delay before the queue retries a local delivery that failed when the message was accepted.
pub const LOCAL_RETRY_FIRST: Duration = Duration::from_secs(60);
/// First backoff after the result of a local delivery could not be saved.
pub const QUEUE_WRITE_BACKOFF: Duration = Duration::from_millis(200);
/// Timeout for connecting to another server: enough for one or two lost packets.
pub const OUTBOUND_CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for a test connection to a mail host, including its TLS handshake.
pub const STRICT_SENDER_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for another server's reply to QUIT; the mail is already delivered.
pub const OUTBOUND_QUIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The reply to a refused login is delayed until the elapsed time is a multiple of this interval, so that the
/// response time does not depend on the cost of the password hash. The interval is longer than nearly all
/// password checks.
pub const LOGIN_REFUSAL_INTERVAL: Duration = Duration::from_millis(500);
/// Octets of a message that are buffered before they are sent to another server.
pub const OUTBOUND_WRITE_OCTETS: usize = 64 * 1024;
/// How long an idle connection to another server is cached for the next message.
pub const OUTBOUND_IDLE: Duration = Duration::from_secs(10);
/// Maximum number of cached connections to other servers. Each takes about 40 KiB with TLS.
pub const OUTBOUND_IDLE_CONNECTIONS: usize = 400;
/// Maximum number of messages that are sent over one connection, because some servers accept no more than a
/// hundred. The next message uses a new connection.
pub const OUTBOUND_TRANSACTIONS: u32 = 100;
/// Maximum addresses of a host that one delivery attempt connects to (RFC 5321 §5.1: at least two). The next
/// attempt starts with other addresses.
pub const OUTBOUND_HOST_CONNECTS: usize = 2;
/// Timeout for connecting to another server, up to its EHLO reply. The timeout is short because some servers
/// never reply. However, some servers are merely slow, and send their greeting only after long DNS lookups.
/// To reach them, one delivery per IP address may wait beyond this timeout, for as long as RFC 5321 allows.
pub const OUTBOUND_GREETING_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which a delivery to another server counts as slow. Slow deliveries may use at most half of the
/// connections.
pub const OUTBOUND_SLOW_AFTER: Duration = Duration::from_secs(60);
/// Timeout for a delivery to another server, up to the final dot. The time needed to send the message at
/// [`OUTBOUND_RATE_OCTETS_PER_SECOND`] is added to it. The timeout is longer than the sum of the reply
/// timeouts in a transaction with one recipient.
pub const OUTBOUND_DELIVERY_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Transfer rate that is assumed when [`OUTBOUND_DELIVERY_TIMEOUT`] is extended for the size of a message, in
/// octets per second.
pub const OUTBOUND_RATE_OCTETS_PER_SECOND: u64 = 1024;
/// Octets of another server's reply that are kept for DSNs and operators.
pub const REPLY_KEPT_OCTETS: usize = 800;
/// Maximum number of hosts and destinations for which a status is kept in memory.
pub const HOSTS_TRACKED: usize = 10_000;
/// First backoff for a host that could not be reached.
pub const HOST_FIRST_BACKOFF: Duration = Duration::from_secs(30);
/// Maximum backoff for a host. It is much shorter than the maximum retry backoff of a message, so that the
/// host's backoff has expired by the time of a later retry.
pub const HOST_MAX_BACKOFF: Duration = Duration::from_secs(15 * 60);
/// Maximum attachments of a message that are searched for a report.
pub const REPORT_ATTACHMENTS: usize = 4;
/// Maximum size of a report file before decompression.
pub const REPORT_OCTETS: usize = 1 << 20;
/// Maximum size of a report after decompression.
pub const REPORT_UNPACKED_OCTETS: usize = 4 << 20;
/// Maximum records of a DMARC report.
pub const REPORT_RECORDS: usize = 20_000;
/// Maximum number of rows that are stored per report. The rows with the most messages are kept.
pub const REPORT_ROWS: usize = 2000;
/// Maximum length of a name in a stored report.
pub const REPORT_TEXT_OCTETS: usize = 100;
/// Memory for parsing a report, in addition to the memory of the message that contains it.
pub const REPORT_MEMORY_OCTETS: usize = 8 * REPORT_UNPACKED_OCTETS;
/// Maximum total size of the reports that are stored for one domain within a window of one to two hours.
pub const REPORTS_HOURLY_OCTETS: i64 = 4 << 20;
/// Minimum size that is charged to [`REPORTS_HOURLY_OCTETS`] for one report.
pub const REPORT_LEAST_OCTETS: usize = 1 << 10;
/// Maximum rows in a summary of reports for administrators. A DMARC summary has one row per sending IP
/// address. A TLS summary has one row per combination of result and host.
pub const REPORT_SOURCES: usize = 10_000;
/// Maximum reporters that are named in each row of a summary.
pub const REPORT_REPORTERS: usize = 20;
/// How often a node stores its observations, and looks for reports that are due. Observations are the results
/// that go into DMARC and TLS reports to other domains.
pub const OBSERVATIONS_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Maximum number of distinct observations that a node counts within [`OBSERVATIONS_INTERVAL`]. Further
/// observations are not reported.
pub const OBSERVED_ROWS: usize = 10_000;
/// Maximum number of DKIM signatures per message that are listed in a DMARC report.
pub const OBSERVED_SIGNATURES: usize = 4;
/// Maximum number of observations in one stored record. An observation takes at most 1.6 kB.
pub const OBSERVATION_ROWS: usize = 40;
/// Number of observation records that are stored in one transaction.
pub const OBSERVATIONS_BATCH: usize = 50;
/// Maximum time for which delivery of a report is retried, since the next report follows a day later.
pub const REPORT_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum number of addresses to which one report is sent.
pub const REPORT_ADDRESSES: usize = 4;
/// An account is blocked from sending once the filters have found spam or malware in this many of its
/// messages. The messages are counted over a window of one to two hours.
pub const OUTGOING_SPAM: i64 = 5;
/// If the name servers do not validate DNSSEC, DANE stays off for this time before the name servers are
/// probed again.
pub const DANE_PROBE_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Timeout for a DNSSEC-validated lookup at one name server.
pub const DNS_SECURE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum backoff between attempts to deliver to a mailbox server. A mailbox server hosts the mailboxes of a
/// relay domain.
pub const MAILBOX_SERVER_MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);
/// Minimum time for which mail for a mailbox server is retried.
pub const MAILBOX_SERVER_LIFETIME: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// How long the node remembers that attempts at a host address left recipients undelivered. This is longer
/// than the maximum retry backoff of a message.
pub const INCOMPLETE_ATTEMPTS_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// How long a failed TLS handshake with a host is remembered.
pub const TLS_FAILURE_TTL: Duration = Duration::from_secs(60 * 60);
/// How long a successful TLS handshake with a host is remembered. During this time mail is never sent to that
/// host without TLS.
pub const TLS_SUCCESS_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// How long STARTTLS is withheld from a client after its TLS handshake failed on port 25. This is longer than
/// one hour, because slow servers retry only after an hour.
pub const STARTTLS_FAILURE_TTL: Duration = Duration::from_secs(2 * 60 * 60);
/// Number of entries that the queue worker claims at once.
pub const QUEUE_CLAIMS: usize = 64;
/// Maximum number of new queue entries that this node has claimed but its worker has not yet started. Further
/// entries stay unclaimed, so that any node can take them.
pub const QUEUE_HANDED_OVER: usize = 128;
/// Backoff of the queue worker after a storage error.
pub const QUEUE_BACKOFF: Duration = Duration::from_secs(1);
/// Backoff for a queue entry that only nodes with a newer release can read. A node with the old release
/// postpones the entry by this time, and may claim and postpone it again whenever it is due. The backoff is
/// short, so that these repetitions add little delay.
pub const QUEUE_NEWER_BACKOFF: Duration = Duration::from_secs(60);
/// Average backoff of a queue entry after its claim could not be verified.
pub const QUEUE_CLAIM_BACKOFF: Duration = Duration::from_secs(5);
/// Time that a queue entry may wait for memory before it is postponed.
pub const QUEUE_MEMORY_TIMEOUT: Duration = Duration::from_secs(60);
/// Minimum backoff of a queue entry while its destination has too many waiting deliveries.
pub const DESTINATION_BUSY_BACKOFF: Duration = Duration::from_secs(5);
/// Maximum backoff of a queue entry while its destination has too many waiting deliveries.
pub const DESTINATION_BUSY_MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);
/// First pause after a provider has asked this server to slow down. The pause doubles with each further such
/// reply.
pub const PROVIDER_FIRST_PAUSE: Duration = Duration::from_secs(60);
/// Maximum pause after a provider has asked this server to slow down.
pub const PROVIDER_MAX_PAUSE: Duration = Duration::from_secs(60 * 60);
/// Controls how fast the connection limit recovers after a provider has asked this server to slow down. The
/// limit grows by one each time the provider has accepted this many messages per allowed connection.
pub const PROVIDER_ACCEPTED: usize = 10;
/// Number of concurrent deliveries per sender that a node treats as personal mail. Further deliveries count
/// as bulk mail, which yields to other mail.
pub const BULK_SENDER_DELIVERIES: usize = 20;
/// A message with more recipients than this is bulk mail.
pub const BULK_RECIPIENTS: usize = 50;
/// Time that is assumed between two deliveries to a destination until a measurement is available.
pub const BUSY_FIRST_INTERVAL: Duration = Duration::from_millis(10);
/// Upper limit for the measured time between two deliveries to a destination. The backoff of deliveries to a
/// busy destination is computed from that time.
pub const BUSY_MAX_INTERVAL: Duration = Duration::from_secs(2);
/// Maximum time that a backup region delays its SMTP reply in order to hand the message over to the primary
/// region first. The backup region has already stored the message durably.
pub const HAND_OVER_REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the primary region recognizes a repeated hand-over of the same message. Held mail never
/// expires, so a message can arrive twice if an interrupted hand-over is retried after this time.
pub const HAND_OVER_RETENTION: Duration = Duration::from_secs(35 * 24 * 60 * 60);
/// Number of held messages that a backup region hands over to the primary region in parallel. Each hand-over
/// needs several round trips between the regions.
pub const HAND_OVERS_PARALLEL: usize = 64;
/// Number of held messages that are listed at once.
pub const HAND_OVER_BATCH: usize = 512;
/// A backup region stops its current round of hand-overs after the primary region has postponed this many
/// messages for lack of space.
pub const HAND_OVERS_POSTPONED: usize = 16;
/// Interval at which a backup region probes the primary region while the primary region does not answer.
pub const PRIMARY_PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// Timeout for a probe of the primary region.
pub const PRIMARY_PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a backup region waits for the primary region to check a recipient's quota. After a timeout the
/// recipient is accepted.
pub const PRIMARY_QUOTA_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which a backup region looks for held mail that was postponed.
pub const HELD_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// Number of destinations of one message that are tried in parallel.
pub const QUEUE_GROUPS_PARALLEL: usize = 8;

/// Maximum length of a Sieve script, in octets, so that it fits into a record of the directory. Scripts that
/// mail programs generate are a few kilobytes long.
pub const SIEVE_SCRIPT_OCTETS: usize = 60 * 1024;
/// Maximum nesting of blocks and tests in a Sieve script; RFC 5228 §2.10.7 requires at least 15.
pub const SIEVE_NESTING: usize = 32;
/// Maximum nesting of included Sieve scripts; RFC 6609 §3.1 requires at least three.
pub const SIEVE_INCLUDES: usize = 10;
/// Maximum number of octets that one run of a Sieve script may compare. This takes less than a second.
pub const SIEVE_WORK_OCTETS: usize = 128 << 20;
/// Maximum number of octets of decoded text that the `body` tests of a Sieve script search.
pub const SIEVE_BODY_OCTETS: usize = 4 << 20;
/// Maximum length of a Sieve variable, in octets; RFC 5229 §6 requires at least 4000 characters.
pub const SIEVE_STRING_OCTETS: usize = 16 * 1024;
/// Maximum variables of a Sieve script; RFC 5229 §6 requires at least 128.
pub const SIEVE_VARIABLES: usize = 256;
/// Maximum memory for a compiled regular expression in a Sieve script, in octets.
pub const SIEVE_REGEX_OCTETS: usize = 256 * 1024;
/// Maximum actions of a Sieve script for one message, so that a loop in the script cannot file a thousand
/// copies.
pub const SIEVE_ACTIONS: usize = 32;
/// Maximum addresses to which a Sieve script redirects one message.
pub const SIEVE_REDIRECTS: usize = 10;
/// Maximum header fields that a Sieve script adds and deletes in one message.
pub const SIEVE_HEADER_EDITS: usize = 64;
/// Maximum number of values that a `:list` test of a Sieve script looks up. Further values are ignored. The
/// limit is needed because a message may have thousands of recipients.
pub const SIEVE_LIST_VALUES: usize = 100;
/// Maximum lookups in one run of a Sieve script: included scripts, `duplicate` tests and `:list` tests.
pub const SIEVE_QUESTIONS: usize = 64;
/// Number of group members that are read at once. It is also the maximum number of recipients in each queue
/// entry that distributes a message to the members.
pub const GROUP_PAGE: usize = 500;
/// Maximum number of mailing list members in one queue entry. The number is small because each member gets a
/// separate delivery, and the entry is rewritten after each delivery.
pub const LIST_ENTRY_RECIPIENTS: usize = 50;
/// Maximum recipients of a message whose scripts run in one round. The queue worker runs further rounds.
pub const FILTERED_RECIPIENTS: usize = 2_000;
/// Size of the results of scripts at which a round of scripts ends, in octets. The envelope must fit into its
/// queue entry together with all recipients.
pub const FILING_OCTETS: usize = 128 * 1024;
/// Number of days for which DSNs about forwarded mail are accepted.
pub const RETURN_PATH_DAYS: i64 = 30;
/// Maximum number of a message's recipient addresses that are checked to decide whether an account sends an
/// automatic reply. They are compared with that account's own addresses.
pub const REPLY_ADDRESSES: usize = 100;

/// Maximum length of the detail text of one step in the message trace, in octets: enough for a long reply of
/// another server.
pub const TRACE_DETAIL_OCTETS: usize = 600;
/// Maximum length of the envelope fields in one journal copy for an archive, in octets. Recipients that do
/// not fit are listed in further copies.
pub const JOURNAL_HEADER_OCTETS: usize = 32 * 1024;
/// Maximum number of recipients that the message trace lists for a message. A search for an unlisted
/// recipient still finds the message.
pub const TRACE_RECIPIENTS: usize = 50;
/// Memory for steps of the message trace that have not yet been stored, in octets. It is enough for a few
/// thousand messages while the store is unavailable.
pub const TRACE_PENDING_OCTETS: usize = 8 << 20;
/// Interval at which recorded steps are stored. A crash loses the steps of the last interval.
pub const TRACE_WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum backoff while the recorded steps cannot be stored.
pub const TRACE_MAX_BACKOFF: Duration = Duration::from_secs(30);
/// Timeout for storing the last steps at shutdown.
pub const TRACE_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of refusals per source that are recorded in full within [`TRACE_REFUSALS_WINDOW`]. Beyond this
/// number, only every hundredth refusal is recorded.
pub const TRACE_REFUSALS_PER_SOURCE: u32 = 20;
/// The period to which [`TRACE_REFUSALS_PER_SOURCE`] applies.
pub const TRACE_REFUSALS_WINDOW: Duration = Duration::from_secs(10 * 60);
/// Maximum number of sources for which refusals are counted.
pub const TRACE_REFUSAL_SOURCES: u64 = 20_000;
/// Maximum number of refusals that a node records per minute, across all sources. This amounts to at most
/// about 150 MB a day.
pub const TRACE_REFUSALS_PER_MINUTE: u32 = 300;

/// Maximum number of recipient domains that get a separate verdict for one message. Further domains get the
/// message's overall verdict.
pub const DOMAIN_VERDICTS: usize = 100;
/// Maximum number of addresses in From that are compared with the rules of a domain. A well-formed message
/// has one.
pub const RULE_AUTHORS: usize = 100;

/// Spam score at or above which mail is greylisted, in tenths. One SPF failure or two weaker signals reach
/// this score.
pub const GREYLIST_SCORE_TENTHS: u32 = 20;
/// How long a greylisted client must wait. Senders of spam do not retry at all; other senders retry after
/// some minutes.
pub const GREYLIST_DELAY: Duration = Duration::from_secs(60);
/// Time within which a greylisted client must send the message again.
pub const GREYLIST_RETRY_WITHIN: Duration = Duration::from_secs(2 * 24 * 60 * 60);
/// How long a client that has retried in time is exempt from greylisting.
pub const GREYLIST_PASSED: Duration = Duration::from_secs(35 * 24 * 60 * 60);
/// Timeout for reading the greylist. After a timeout the message is accepted.
pub const GREYLIST_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of keys (clients, networks or senders) for which a node keeps counts, per rate limit. Each
/// key takes about 300 octets. The least frequently seen keys are evicted.
pub const COUNTED_KEYS: u64 = 20_000;
/// Interval at which nodes share the counts of their rate limits.
pub const COUNTS_SHARE_INTERVAL: Duration = Duration::from_secs(5);
/// Number of counts that are shared in one transaction.
pub const COUNTS_SHARED: usize = 1_000;

/// Timeout for fetching an MTA-STS policy (RFC 8461 §3.3).
pub const STS_FETCH_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for connecting to one address of an MTA-STS policy host.
pub const STS_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of addresses that are tried for an MTA-STS policy host.
pub const STS_ADDRESSES: usize = 4;
/// Maximum length of an MTA-STS policy, in octets (RFC 8461 §3.3).
pub const STS_POLICY_OCTETS: usize = 64 * 1024;
/// How long the result of an MTA-STS lookup is cached.
pub const STS_LOOKUP_INTERVAL: Duration = Duration::from_secs(60);
/// Minimum time between two fetches of the same MTA-STS policy (RFC 8461 §3.3).
pub const STS_FETCH_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// Age at which a cached MTA-STS policy is fetched again, so that it does not expire (RFC 8461 §10.2).
pub const STS_REFRESH_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum number of other domains for which a node keeps the MTA-STS policy in memory.
pub const STS_DOMAINS: u64 = 10_000;
