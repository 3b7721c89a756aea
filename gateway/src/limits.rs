//! Limits, timeouts and batch sizes of this package, with unit and reason.

use std::time::Duration;

/// Timeout for a TLS handshake with a client: a slow phone needs seconds, but unfinished handshakes must not
/// stay open.
pub const TLS_HANDSHAKE: Duration = Duration::from_secs(30);
/// Backlog of connections waiting for accept; the kernel may enforce a lower limit. Further connections are
/// delayed or rejected by the kernel.
pub const LISTEN_BACKLOG: u32 = 1024;
/// Backoff after accept failed for lack of file descriptors or memory.
pub const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// Idle time before the first TCP keepalive probe: below the idle timeout of common NAT routers.
pub const KEEPALIVE_IDLE: Duration = Duration::from_secs(240);
/// Interval between TCP keepalive probes.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(60);
/// At a full port, the result of one search for idle connections is reused for several new clients: one
/// client per this many open connections.
pub const EVICTION_SEARCH_SHARE: usize = 64;
/// Connections of one account at a listener that are exempt from the limit per source. Mail programs with
/// push open one connection per folder, up to 50 on each device.
pub const ACCOUNT_CONNECTIONS: usize = 100;
/// One fifth of a source's connections is reserved for other accounts: an account that exceeds
/// [`ACCOUNT_CONNECTIONS`] cannot use it.
pub const SOURCE_RESERVE_SHARE: usize = 5;
/// Maximum length of a PROXY header, in octets: addresses take 52 at most, and load balancers add a few
/// hundred.
pub const PROXY_HEADER_OCTETS: usize = 4096;
/// Timeout for a PROXY header. Load balancers send it as soon as they have connected; this is enough for two
/// lost packets.
pub const PROXY_HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Connections that may wait for their PROXY header, all listeners together. Each needs
/// [`PROXY_HEADER_OCTETS`].
pub const PROXY_HEADERS_WAITING: usize = 1_000;
/// Minimum interval between two warnings about load balancers without PROXY header.
pub const PROXY_WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Number of clients after which a warning is logged if all of them had the same private address.
pub const HIDDEN_CLIENTS: usize = 100;
/// Maximum octets per read: one TLS record. The buffer is on the stack, and only while reading.
pub const READ_CHUNK_OCTETS: usize = 16 * 1024;

/// Maximum length of a message's lines without their CRLF, in octets (RFC 5322 §2.1.1). Submitted mail with
/// longer lines is encoded.
pub const LINE_OCTETS: usize = 998;
/// Maximum nesting of multiparts and attached messages; deeper parts appear as one opaque part. Real mail has
/// fewer than ten levels; each level costs one boundary comparison per delimiter line.
pub const MIME_DEPTH: usize = 64;
/// Maximum parsed parts per message; the rest stays in the body of its parent. At about 100 octets per part,
/// the structure of the worst message needs about one megabyte.
pub const MIME_PARTS: usize = 10_000;
/// Octets of a header section that are searched for fields. The end of the section is always found exactly.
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
/// Maximum number of references to other messages that a summary keeps: the first one and the last ones.
pub const REFERENCES: usize = 40;
/// Maximum length of a message identifier that a summary keeps, in octets: RFC 5322 §2.1.1 limits a line to
/// 998.
pub const REFERENCE_OCTETS: usize = 998;
/// Maximum length of PREVIEW, in characters (RFC 8970 §3.2).
pub const PREVIEW_CHARACTERS: usize = 200;
/// Octets of a plain text part that are decoded for PREVIEW.
pub const PREVIEW_TEXT_OCTETS: usize = 4 * 1024;
/// Octets of an HTML part that are decoded for PREVIEW: style sheets precede the text.
pub const PREVIEW_HTML_OCTETS: usize = 64 * 1024;
/// Octets of a message that a search decodes before it yields to other tasks.
pub const SEARCH_PIECE_OCTETS: usize = 16 * 1024;
/// Maximum length of a message's text in the search index, in octets. Messages with more text are searched
/// directly.
pub const INDEXED_TEXT_OCTETS: usize = 1 << 20;
/// Maximum size of an attachment from which text is extracted for the search index, in octets. Applies to
/// PDF, office documents and RTF.
pub const DOCUMENT_OCTETS: u64 = 20 << 20;
/// Attachments of a message that are read for the index. Each starts a process.
pub const DOCUMENTS: usize = 50;
/// Memory limit of the process that reads a document, in octets. Long PDF files need about ten times their
/// size.
pub const DOCUMENT_MEMORY_OCTETS: u64 = 256 << 20;
/// CPU time limit of the process that reads a document. Typical documents take milliseconds.
pub const DOCUMENT_CPU: Duration = Duration::from_secs(10);
/// Octets that are unpacked from an office document.
pub const DOCUMENT_UNPACKED_OCTETS: u64 = 200 << 20;
/// Timeout for reading all documents of a message. It allows for a machine that is busy with more urgent
/// work.
pub const DOCUMENTS_TIMEOUT: Duration = Duration::from_secs(60);
/// Messages that the indexer reads before it pauses.
pub const INDEXER_BATCH_MESSAGES: usize = 64;
/// Octets of messages that the indexer reads ahead.
pub const INDEXER_BATCH_OCTETS: u64 = 512 * 1024;
/// Mailboxes that the indexer lists at once.
pub const INDEXER_MAILBOXES: usize = 100;

/// Maximum length of a decoded SASL response, in octets: RFC 4616 §2 requires three strings of 255 octets,
/// and tokens of other mechanisms are a few times as long.
pub const SASL_RESPONSE_OCTETS: usize = 8192;
/// Maximum password length, in octets; RFC 4616 §2 requires 255.
pub const PASSWORD_OCTETS: usize = 1024;
/// Maximum login name length, in octets: the longest address.
pub const LOGIN_OCTETS: usize = 320;
/// Password checks that may wait for a thread. If more arrive, the last one in the queue fails with a
/// temporary error. At about 20 ms per check and core, a check waits a few seconds at most.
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
/// Minimum interval between two checks whether SCRAM works for all accounts. The check is repeated after
/// changes of the directory.
pub const SCRAM_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The interval between two SCRAM checks is also at least this multiple of the time that the last check took.
pub const SCRAM_CHECK_SHARE: u32 = 50;
/// How long a login waits for its imported hash to be replaced. Without a quorum the login continues after
/// this time.
pub const HASH_REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(3);
/// Concurrent connections to an LDAP directory. Only logins that are not cached need one.
pub const LDAP_CONNECTIONS: usize = 32;
/// Timeout for a password check by one LDAP server. Mail programs give up after about a minute, and several servers may
/// be asked.
pub const LDAP_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum hashes of one LDAP entry that are verified. Each occupies a hashing thread.
pub const LDAP_HASHES: usize = 4;
/// Connections of a node to an SQL database with password hashes. A query takes about a millisecond.
pub const SQL_CONNECTIONS: usize = 8;
/// Timeout for a query to one SQL server, with a new connection if needed; also for the wait for a free connection.
pub const SQL_TIMEOUT: Duration = Duration::from_secs(5);
/// Concurrent requests of a node that ask an identity provider about a token.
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
/// Cached successful logins; a few dozen octets each.
pub const LOGIN_CACHE_ENTRIES: u64 = 100_000;
/// Lifetime of a cached login. The cache avoids hashing the password each time for clients that reconnect
/// every few minutes.
pub const LOGIN_CACHE_TTL: Duration = Duration::from_secs(5 * 60);
/// A node records a login with the same account, protocol, address and credential once in this interval.
pub const LOGIN_RECORD_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// Logins that a node remembers in order to detect repetitions, about 64 octets each. At this limit the node
/// forgets them all.
pub const LOGIN_RECORDED_ENTRIES: usize = 200_000;
/// Interval at which a node stores the recorded logins.
pub const LOGIN_STORE_INTERVAL: Duration = Duration::from_secs(5);
/// How long the shutdown waits for the remaining logins to be stored.
pub const LOGIN_LAST_STORE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum accounts with logins that wait to be stored. Logins of further accounts are not recorded.
pub const LOGIN_PENDING_ACCOUNTS: usize = 10_000;
/// Accounts whose logins are stored in one transaction.
pub const LOGIN_BATCH_ACCOUNTS: usize = 200;
/// Wrong passwords for one login from one source before that login is locked for that source.
pub const LOGIN_FAILURES: usize = 5;
/// Replaces [`LOGIN_FAILURES`] for a source from which the login has succeeded before, so that the owner's
/// typing errors do not lock out their other devices behind the same address.
pub const LOGIN_FAILURES_KNOWN_SOURCE: usize = 20;
/// Failed logins from one source, across all login names, before the source is locked (password spraying).
pub const SOURCE_FAILURES: usize = 50;
/// Duration of a lock, and how long a failure counts.
pub const LOGIN_LOCK: Duration = Duration::from_secs(15 * 60);
/// How long a source counts as known after a successful login.
pub const SOURCE_KNOWN: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// How long after its last unsuccessful login a source waits behind others for a password check. It is longer
/// than [`LOGIN_LOCK`] in order to cover attacks in which each source tries only rarely.
pub const SOURCE_SUSPECTED: Duration = Duration::from_secs(60 * 60);
/// How long a node keeps a password hint: 16 bits of a keyed hash of an account's last correct password
/// (`docs/decisions/0023`).
pub const PASSWORD_HINT_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Maximum accounts with a password hint, about 80 octets each; beyond it, the oldest is evicted.
pub const PASSWORD_HINTS: usize = 200_000;
/// Unsuccessful attempts after which a source's passwords are no longer compared with the SCRAM keys to rank them.
pub const SCREENED_ATTEMPTS: usize = 5;
/// Timeout for reading an account's stored logins while password checks wait. After a timeout the source is
/// treated as unknown.
pub const KNOWN_SOURCE_TIMEOUT: Duration = Duration::from_millis(200);
/// Maximum (login, source) pairs with failures kept in memory; beyond it, the oldest is evicted. An attack
/// with 500,000 different pairs per hour needs 125,000 entries, since each is kept for [`LOGIN_LOCK`].
pub const FAILED_LOGINS_TRACKED: usize = 200_000;
/// Maximum sources with failures kept in memory.
pub const FAILED_SOURCES_TRACKED: usize = 100_000;
/// Maximum (login, source) pairs with a successful login kept in memory; beyond it, the oldest is evicted,
/// and [`LOGIN_FAILURES`] applies to it again.
pub const KNOWN_SOURCES: usize = 200_000;

/// Maximum Received fields: a message with more is in a mail loop (RFC 5321 §6.3 requires at least 100).
pub const HOPS: usize = 100;
/// Maximum size of a message that a DSN returns in full, in octets: it is in memory while the DSN is written.
/// For larger messages the DSN contains the header only.
pub const DSN_RETURN_OCTETS: usize = 1 << 20;
/// Domains with cached DKIM signers; a few kilobytes each.
pub const DKIM_SIGNERS: u64 = 1_000;

/// Maximum length of a reply line from another server, in octets: RFC 5321 §4.5.3.1.5 says 512, some servers
/// send more.
pub const PEER_REPLY_LINE_OCTETS: usize = 4096;
/// Maximum length of a whole reply from another server, in octets: it is stored for DSNs.
pub const PEER_REPLY_OCTETS: usize = 16 * 1024;

/// Maximum length of an SMTP command line, in octets without CRLF: RFC 5321 §4.5.3.1.4 says 512, and the
/// parameters of RFC 1870, 3461 and 6531 add to it.
pub const COMMAND_LINE_OCTETS: usize = 4096;
/// Maximum length of a line on submission ports, where clients may authenticate, in octets (RFC 4954 §4).
pub const LOGIN_LINE_OCTETS: usize = 12_288;
/// Timeout for the next command: RFC 5321 §4.5.3.2.7 requires at least five minutes.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Timeout for the next data of a message: RFC 5321 §4.5.3.2.5 allows clients three minutes.
pub const MESSAGE_BLOCK_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Timeout for a message that arrives more slowly than [`MESSAGE_RATE_OCTETS_PER_SECOND`].
pub const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Minimum transfer rate of a message over the last [`MESSAGE_TIMEOUT`], in octets per second.
pub const MESSAGE_RATE_OCTETS_PER_SECOND: u64 = 1024;
/// Client errors (syntax, sequence) before the connection is closed: a correct client makes none.
pub const CLIENT_ERRORS: u32 = 20;
/// Failed logins on one connection before it is closed.
pub const CONNECTION_LOGIN_FAILURES: u32 = 3;
/// Recipients rejected with 5xx on one connection before it is closed: the client is guessing addresses.
pub const REFUSED_RECIPIENTS: u32 = 100;
/// Recipients deferred with 4xx before the connection is closed; each complete message resets the count. RFC
/// 5321 §4.5.3.1.10 requires `452` for each recipient over a transaction's limit. A client that sends the
/// rest in further transactions stays far below this.
pub const DEFERRED_RECIPIENTS: u32 = 10_000;
/// Maximum total length of a transaction's recipients with their ORCPT values, in octets; further recipients
/// must use another transaction. The queue stores all of them, with their delivery state, in one entry.
pub const RECIPIENTS_OCTETS: usize = 512 * 1024;
/// Commands that send no mail (NOOP, RSET, VRFY …) before the connection is closed; each complete message
/// resets the count.
pub const JUNK_COMMANDS: u32 = 200;
/// Memory reserved at first for a message of undeclared size, in octets: most messages are smaller.
pub const MESSAGE_MEMORY_FIRST_OCTETS: usize = 16 * 1024;
/// Maximum memory reserved for a declared size before any data arrives, in octets. A client can declare any
/// SIZE without sending anything, so this must be small.
pub const MESSAGE_MEMORY_DECLARED_OCTETS: usize = 64 * 1024;
/// Memory reserved in addition to a message's size, in octets: the most that one read can add.
pub const MESSAGE_MEMORY_SLACK_OCTETS: usize = 16 * 1024;
/// Reservation above which the message buffer is allocated at its maximum size, in octets, so that it is
/// never copied to grow. For smaller buffers, copying is cheaper than the system call.
pub const MESSAGE_MEMORY_WHOLE_OCTETS: usize = 1024 * 1024;
/// An oversized message or BDAT chunk is read and dropped up to this multiple of the size limit, so that the
/// client gets its reply in order; beyond it the connection is closed.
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
/// Parallel lookups of host addresses for one domain.
pub const DNS_PARALLEL: usize = 4;
/// How long the content of `/etc/resolv.conf` is used before the file is read again.
pub const DNS_FILE_AGE: Duration = Duration::from_secs(1);
/// Name servers of `/etc/resolv.conf` that are asked: as many as the system's resolver uses (resolv.conf(5)).
pub const DNS_SYSTEM_SERVERS: usize = 3;
/// Time for which a name server that did not answer is asked after the others.
pub const DNS_SILENT_SERVER: Duration = Duration::from_secs(30);
/// Answers in the cache of each name server; a few hundred octets each.
pub const DNS_CACHE_ANSWERS: u64 = 16_384;
/// Size of the cache of answers with their DNSSEC validation status, in octets.
pub const DNS_VALIDATED_OCTETS: u64 = 8 * 1024 * 1024;
/// Maximum time that an answer is cached, whatever its TTL.
pub const DNS_CACHE_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum time that a negative answer is cached: new records should soon be found.
pub const DNS_CACHE_NEGATIVE_AGE: Duration = Duration::from_secs(5 * 60);
/// Timeout for one request to the name server that takes updates.
pub const DNS_UPDATE_TIMEOUT: Duration = Duration::from_secs(10);

/// Time for the DNS lookups about an incoming message (RFC 7208 §4.6.4: at least 20 seconds). A client waits
/// ten minutes for the reply (RFC 5321 §4.5.3.2.6).
pub const CHECKS_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for the DMARC lookups, which follow the other lookups.
pub const DMARC_TIMEOUT: Duration = Duration::from_secs(5);
/// Domains in From that are checked; correct mail has one.
pub const AUTHOR_DOMAINS: usize = 4;
/// Maximum PTR names of a client that are checked by a forward lookup.
pub const CLIENT_NAMES: usize = 3;
/// Terms of SPF records that cause lookups, in all records of an evaluation together (RFC 7208 §4.6.4).
pub const SPF_TERMS: usize = 10;
/// Hosts of one `mx` term, and names of a client for `ptr` (RFC 7208 §4.6.4).
pub const SPF_HOSTS: usize = 10;
/// Lookups of an SPF evaluation that may find nothing (RFC 7208 §4.6.4).
pub const SPF_VOID_LOOKUPS: usize = 2;
/// How long a DNS block list is trusted, or switched off, before it is tested again.
pub const BLOCKLIST_TEST_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Interval at which a node checks whether a switched-off list is due for its next test.
pub const BLOCKLIST_WATCH_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum length of a filter's reply, in octets: rspamd lists each of its rules that matches.
pub const FILTER_REPLY_OCTETS: u64 = 1 << 20;
/// Consecutive failures of a filter after which mail no longer waits for that filter.
pub const FILTER_FAILURES: u32 = 3;
/// Interval between test messages for a filter that is not available.
pub const FILTER_TEST_INTERVAL: Duration = Duration::from_secs(30);
/// Maximum size of a message that spamd scans, in octets. SpamAssassin's own client also skips larger
/// messages, since they take minutes.
pub const SPAMD_OCTETS: usize = 500 * 1024;
/// Maximum moves to and from Junk that are queued for the filters to learn from.
pub const LEARNING_MOVES: usize = 1000;
/// Messages of one move that filters learn from.
pub const LEARNED_MESSAGES: usize = 100;
/// Timeout for a filter that learns from a message.
pub const LEARNING_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest packet of a milter, in octets. libmilter sends at most 64 KiB.
pub const MILTER_PACKET_OCTETS: usize = 1 << 20;
/// Octets of the body in one packet to a milter: the largest size that all milters accept.
pub const MILTER_CHUNK_OCTETS: usize = 65_535;
/// Memory that is charged for each change by a milter in addition to its text, in octets.
pub const MILTER_EDIT_OCTETS: usize = 256;
/// Longest time that a milter may take for a message: clients wait ten minutes (RFC 5321 §4.5.3.2.6).
pub const MILTER_MESSAGE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Octets per chunk that is sent to clamd.
pub const CLAMD_CHUNK_OCTETS: usize = 256 * 1024;
/// Tags of a signature or a policy record; real ones have fewer than twenty.
pub const TAGS: usize = 64;
/// DKIM signatures of a message that are verified; real mail has fewer than five.
pub const SIGNATURES: usize = 10;
/// How far the clocks of signer and verifier may differ.
pub const SIGNATURE_CLOCK_TOLERANCE: Duration = Duration::from_secs(5 * 60);
/// Minimum length of RSA keys that verify signatures, in bits (RFC 8301 §3.2).
pub const RSA_KEY_BITS: usize = 1024;

/// Memory that one message may reserve without counting as large, in octets: enough for nearly all mail.
pub const SMALL_RESERVATION_OCTETS: usize = 1 << 20;
/// Time that a received message may wait for memory before its client gets `452 4.3.1`.
pub const MEMORY_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for sending the last octets of a connection and closing it.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Messages from this size on, in octets, are parsed and signed in the blocking pool: it takes some
/// milliseconds per MiB, and other tasks share the thread.
pub const OFFLOAD_FROM_OCTETS: usize = 256 * 1024;
/// Copies of one message that are delivered in parallel.
pub const LOCAL_DELIVERIES_PARALLEL: usize = 16;
/// Delay before the queue retries a local delivery that failed when the message was accepted.
pub const LOCAL_RETRY_FIRST: Duration = Duration::from_secs(60);
/// First backoff after the result of a local delivery could not be saved.
pub const QUEUE_WRITE_BACKOFF: Duration = Duration::from_millis(200);
/// Timeout for connecting to another server: enough for one or two lost packets.
pub const OUTBOUND_CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for a test connection to a mail host, with its TLS handshake.
pub const STRICT_SENDER_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for another server's reply to QUIT; the mail is already delivered.
pub const OUTBOUND_QUIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The reply to a refused login is delayed to the next multiple of this interval, so that the response time
/// does not depend on the hash. The interval is longer than nearly all password checks.
pub const LOGIN_REFUSAL_INTERVAL: Duration = Duration::from_millis(500);
/// Octets of a message that are buffered before they are sent to another server.
pub const OUTBOUND_WRITE_OCTETS: usize = 64 * 1024;
/// How long an idle connection to another server is cached for the next message.
pub const OUTBOUND_IDLE: Duration = Duration::from_secs(10);
/// Maximum cached connections; about 40 KiB each with TLS.
pub const OUTBOUND_IDLE_CONNECTIONS: usize = 400;
/// Messages per connection; some servers require a new one after a hundred. Afterwards the next message uses
/// a new connection.
pub const OUTBOUND_TRANSACTIONS: u32 = 100;
/// Maximum addresses of a host that one delivery attempt connects to (RFC 5321 §5.1: at least two). The next
/// attempt starts with other addresses.
pub const OUTBOUND_HOST_CONNECTS: usize = 2;
/// Timeout for connecting to another server, up to its EHLO reply. One delivery per address may continue to
/// wait, up to the timeouts of RFC 5321: some servers do slow DNS lookups before they greet, others never
/// reply.
pub const OUTBOUND_GREETING_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which a delivery to another server counts as slow. Slow deliveries may use half of the connections.
pub const OUTBOUND_SLOW_AFTER: Duration = Duration::from_secs(60);
/// Timeout for a delivery to another server up to the final dot, extended by the time that the message takes
/// at [`OUTBOUND_RATE_OCTETS_PER_SECOND`]. It is longer than the reply timeouts of a transaction with one
/// recipient.
pub const OUTBOUND_DELIVERY_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Minimum transfer rate to another server after [`OUTBOUND_DELIVERY_TIMEOUT`], in octets per second.
pub const OUTBOUND_RATE_OCTETS_PER_SECOND: u64 = 1024;
/// Octets of another server's reply that are kept for DSNs and operators.
pub const REPLY_KEPT_OCTETS: usize = 800;
/// Hosts and destinations with a status in memory.
pub const HOSTS_TRACKED: usize = 10_000;
/// First backoff for a host that could not be reached.
pub const HOST_FIRST_BACKOFF: Duration = Duration::from_secs(30);
/// Maximum backoff for a host: much less than the maximum retry backoff of a message, so that a later retry
/// finds the host available again.
pub const HOST_MAX_BACKOFF: Duration = Duration::from_secs(15 * 60);
/// Maximum attachments of a message that are searched for a report.
pub const REPORT_ATTACHMENTS: usize = 4;
/// Maximum size of a file with a report, as it is sent.
pub const REPORT_OCTETS: usize = 1 << 20;
/// Maximum size of a report after decompression.
pub const REPORT_UNPACKED_OCTETS: usize = 4 << 20;
/// Maximum records of a DMARC report.
pub const REPORT_RECORDS: usize = 20_000;
/// Rows of a report that are stored, those with most messages first.
pub const REPORT_ROWS: usize = 2000;
/// Maximum length of a name in a stored report.
pub const REPORT_TEXT_OCTETS: usize = 100;
/// Memory for parsing a report, besides the message.
pub const REPORT_MEMORY_OCTETS: usize = 8 * REPORT_UNPACKED_OCTETS;
/// Maximum total size of the reports about one domain that are stored within one to two hours.
pub const REPORTS_HOURLY_OCTETS: i64 = 4 << 20;
/// A smaller report counts with this size towards [`REPORTS_HOURLY_OCTETS`].
pub const REPORT_LEAST_OCTETS: usize = 1 << 10;
/// Maximum rows in a summary of reports for administrators. A row is a source of messages or a result of
/// connections.
pub const REPORT_SOURCES: usize = 10_000;
/// Maximum reporters that are named in each row of a summary.
pub const REPORT_REPORTERS: usize = 20;
/// How often a node stores what it has observed about other domains, and looks for reports that are due.
pub const OBSERVATIONS_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Distinct observations that a node counts within [`OBSERVATIONS_INTERVAL`]; further ones are not reported.
pub const OBSERVED_ROWS: usize = 10_000;
/// DKIM signatures of a message that a report names.
pub const OBSERVED_SIGNATURES: usize = 4;
/// Observations in one stored record: each has at most 1.6 kB.
pub const OBSERVATION_ROWS: usize = 40;
/// Records of observations that are stored in one transaction.
pub const OBSERVATIONS_BATCH: usize = 50;
/// Maximum time for which delivery of a report is retried, since the next report follows a day later.
pub const REPORT_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);
/// Addresses that get the same report.
pub const REPORT_ADDRESSES: usize = 4;
/// An account cannot send once the filters have found spam or malware in this many of its messages within one
/// to two hours.
pub const OUTGOING_SPAM: i64 = 5;
/// If the name servers do not validate DNSSEC, DANE stays off for this time before they are probed again.
pub const DANE_PROBE_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Timeout for a DNSSEC-validated lookup at one name server.
pub const DNS_SECURE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum backoff of mail for a mailbox server: the server that has the mailboxes of a relay domain.
pub const MAILBOX_SERVER_MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);
/// Minimum time for which mail for a mailbox server is retried.
pub const MAILBOX_SERVER_LIFETIME: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// How long incomplete delivery attempts per address are remembered: longer than the maximum retry backoff of
/// a message.
pub const INCOMPLETE_ATTEMPTS_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// How long a failed TLS handshake with a host is remembered.
pub const TLS_FAILURE_TTL: Duration = Duration::from_secs(60 * 60);
/// How long a successful TLS handshake with a host is remembered: meanwhile mail is not sent to it without TLS.
pub const TLS_SUCCESS_TTL: Duration = Duration::from_secs(24 * 60 * 60);
/// How long a client is not offered STARTTLS after a failed TLS handshake on port 25: longer than the hour after
/// which slow servers try again.
pub const STARTTLS_FAILURE_TTL: Duration = Duration::from_secs(2 * 60 * 60);
/// Entries that the queue worker claims at once.
pub const QUEUE_CLAIMS: usize = 64;
/// New entries that are already claimed for their node's worker and wait for it to start them. Further
/// entries stay unclaimed, so that any node can take them.
pub const QUEUE_HANDED_OVER: usize = 128;
/// Backoff of the queue worker after a storage error.
pub const QUEUE_BACKOFF: Duration = Duration::from_secs(1);
/// Backoff for a queue entry that only nodes with a newer release can read. Short, since every node may claim it
/// when it is due.
pub const QUEUE_NEWER_BACKOFF: Duration = Duration::from_secs(60);
/// Average backoff of a queue entry after its claim could not be verified.
pub const QUEUE_CLAIM_BACKOFF: Duration = Duration::from_secs(5);
/// Time that a queue entry may wait for memory before it is postponed.
pub const QUEUE_MEMORY_TIMEOUT: Duration = Duration::from_secs(60);
/// Minimum backoff of a queue entry while its destination has too many waiting deliveries.
pub const DESTINATION_BUSY_BACKOFF: Duration = Duration::from_secs(5);
/// Maximum backoff of a queue entry while its destination has too many waiting deliveries.
pub const DESTINATION_BUSY_MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);
/// First pause after a provider has asked for less mail. It doubles each time.
pub const PROVIDER_FIRST_PAUSE: Duration = Duration::from_secs(60);
/// Maximum pause after a provider has asked for less mail.
pub const PROVIDER_MAX_PAUSE: Duration = Duration::from_secs(60 * 60);
/// Messages per allowed connection that a limited provider must accept before one more connection is allowed.
pub const PROVIDER_ACCEPTED: usize = 10;
/// Deliveries of one sender that a node treats as personal mail at a time. Further deliveries count as bulk
/// mail, which yields to other mail.
pub const BULK_SENDER_DELIVERIES: usize = 20;
/// A message with more recipients is bulk mail.
pub const BULK_RECIPIENTS: usize = 50;
/// Assumed time between two deliveries to a destination before it is measured.
pub const BUSY_FIRST_INTERVAL: Duration = Duration::from_millis(10);
/// Upper limit for the measured time between two deliveries to a destination. The backoff of deliveries to a
/// busy destination is computed from that time.
pub const BUSY_MAX_INTERVAL: Duration = Duration::from_secs(2);
/// How long a backup region delays its reply to a message while it hands the message over to the primary
/// region. The message is already durable.
pub const HAND_OVER_REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the primary region recognizes a message that was handed over before: longer than a backup region holds
/// mail.
pub const HAND_OVER_RETENTION: Duration = Duration::from_secs(35 * 24 * 60 * 60);
/// Held messages that are handed over at the same time: each needs several round trips between the regions.
pub const HAND_OVERS_PARALLEL: usize = 64;
/// Held messages that are listed at once.
pub const HAND_OVER_BATCH: usize = 512;
/// Messages that the primary region may postpone for lack of space before a backup region stops its current
/// round of hand-overs.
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
/// Destinations of one message that are tried in parallel.
pub const QUEUE_GROUPS_PARALLEL: usize = 8;

/// Maximum length of a Sieve script, in octets, so that it fits into a record of the directory. Scripts of
/// mail programs have a few kilobytes.
pub const SIEVE_SCRIPT_OCTETS: usize = 60 * 1024;
/// Maximum nesting of blocks and tests in a Sieve script; RFC 5228 §2.10.5 requires 15.
pub const SIEVE_NESTING: usize = 32;
/// Maximum nesting of included Sieve scripts; RFC 6609 §3.1 requires three.
pub const SIEVE_INCLUDES: usize = 10;
/// Octets that one run of a Sieve script may compare: less than a second of work.
pub const SIEVE_WORK_OCTETS: usize = 128 << 20;
/// Octets of decoded text that `body` tests of a Sieve script see.
pub const SIEVE_BODY_OCTETS: usize = 4 << 20;
/// Maximum length of a Sieve variable, in octets; RFC 5229 §6 requires 4000 characters.
pub const SIEVE_STRING_OCTETS: usize = 16 * 1024;
/// Maximum variables of a Sieve script; RFC 5229 §6 requires 128.
pub const SIEVE_VARIABLES: usize = 256;
/// Memory of a compiled regular expression of a Sieve script, in octets.
pub const SIEVE_REGEX_OCTETS: usize = 256 * 1024;
/// Maximum actions of a Sieve script for one message: a loop of rules must not file a thousand copies.
pub const SIEVE_ACTIONS: usize = 32;
/// Maximum addresses to which a Sieve script redirects one message.
pub const SIEVE_REDIRECTS: usize = 10;
/// Maximum header fields that a Sieve script adds and deletes in one message.
pub const SIEVE_HEADER_EDITS: usize = 64;
/// Values that a `:list` test of a Sieve script looks up; the rest is ignored. A message may have thousands of
/// recipients.
pub const SIEVE_LIST_VALUES: usize = 100;
/// Maximum lookups in one run of a Sieve script: included scripts, `duplicate` tests and `:list` tests.
pub const SIEVE_QUESTIONS: usize = 64;
/// Members of a group that are read at once. It is also the maximum number of recipients in a queue entry for
/// members.
pub const GROUP_PAGE: usize = 500;
/// Members of a mailing list in one queue entry. The number is small because each member gets a separate
/// delivery, and the entry is rewritten after each delivery.
pub const LIST_ENTRY_RECIPIENTS: usize = 50;
/// Maximum recipients of a message for which scripts are run. Further recipients get the message in INBOX.
pub const FILTERED_RECIPIENTS: usize = 2_000;
/// Space in an envelope for the results of scripts, in octets. The envelope must fit into its queue entry
/// together with all recipients.
pub const FILING_OCTETS: usize = 16 * 1024;
/// Days for which reports on forwarded mail are accepted.
pub const RETURN_PATH_DAYS: i64 = 30;
/// Addresses of a message that are compared with those of an account before an automatic reply.
pub const REPLY_ADDRESSES: usize = 100;

/// Maximum length of a step's detail in the message trace, in octets: enough for a long reply of another
/// server.
pub const TRACE_DETAIL_OCTETS: usize = 600;
/// Maximum length of the envelope fields in one journal copy for an archive, in octets. Recipients that do
/// not fit are listed in further copies.
pub const JOURNAL_HEADER_OCTETS: usize = 32 * 1024;
/// Recipients that the message trace lists for a message. A search by any further recipient still finds the
/// message.
pub const TRACE_RECIPIENTS: usize = 50;
/// Memory for steps of the message trace that wait to be stored, in octets: enough for a few thousand
/// messages while the store is unavailable.
pub const TRACE_PENDING_OCTETS: usize = 8 << 20;
/// Interval at which recorded steps are stored. A crash loses those of the last interval.
pub const TRACE_WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum backoff while the recorded steps cannot be stored.
pub const TRACE_MAX_BACKOFF: Duration = Duration::from_secs(30);
/// Timeout for storing the last steps at shutdown.
pub const TRACE_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// Refusals of one source that are all recorded within [`TRACE_REFUSALS_WINDOW`]. Beyond this number, only
/// every hundredth refusal is recorded.
pub const TRACE_REFUSALS_PER_SOURCE: u32 = 20;
/// See [`TRACE_REFUSALS_PER_SOURCE`].
pub const TRACE_REFUSALS_WINDOW: Duration = Duration::from_secs(10 * 60);
/// Sources for which refusals are counted.
pub const TRACE_REFUSAL_SOURCES: u64 = 20_000;
/// Refusals of all sources that a node records in a minute: about 150 MB a day at most.
pub const TRACE_REFUSALS_PER_MINUTE: u32 = 300;

/// Domains with a verdict of their own for a message. For further ones the verdict of the message applies.
pub const DOMAIN_VERDICTS: usize = 100;
/// Addresses in From that are compared with the rules of a domain. Correct mail has one.
pub const RULE_AUTHORS: usize = 100;

/// Score from which mail is suspicious enough for greylisting, in tenths: an SPF failure, or two weaker signals.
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

/// Clients, networks or senders that a node counts for one limit. Each takes about 300 octets; the least frequent ones
/// are evicted.
pub const COUNTED_KEYS: u64 = 20_000;
/// Interval at which nodes share these counts.
pub const COUNTS_SHARE_INTERVAL: Duration = Duration::from_secs(5);
/// Counts shared in one transaction.
pub const COUNTS_SHARED: usize = 1_000;

/// Timeout for fetching an MTA-STS policy (RFC 8461 §3.3).
pub const STS_FETCH_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for connecting to one address of an MTA-STS policy host.
pub const STS_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Addresses of an MTA-STS policy host that are tried.
pub const STS_ADDRESSES: usize = 4;
/// Maximum length of a policy, in octets (RFC 8461 §3.3).
pub const STS_POLICY_OCTETS: usize = 64 * 1024;
/// How long the result of a lookup is used without asking again.
pub const STS_LOOKUP_INTERVAL: Duration = Duration::from_secs(60);
/// Minimum time between two fetches of one policy (RFC 8461 §3.3).
pub const STS_FETCH_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// Age at which a cached policy is fetched again, so that it does not expire (RFC 8461 §10.2).
pub const STS_REFRESH_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// TLS policies of other domains that a node remembers.
pub const STS_DOMAINS: u64 = 10_000;
