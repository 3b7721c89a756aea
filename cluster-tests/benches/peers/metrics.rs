//! Lists the figures with their units and targets.

/// Target of a figure. The target applies to the median of the runs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Goal {
    /// The figure must be at least this many times the figure of the best other server.
    TimesPeer(f64),
    /// The figure must be at most this many times the figure of the best other server.
    AtMostTimesPeer(f64),
    /// The figure must be at least this many times another of Sterna's figures, identified by its key.
    TimesOwn(&'static str, f64),
    /// The figure must be at most this value, in the figure's unit.
    AtMost(f64),
    /// The figure must be at least this value, in the figure's unit.
    AtLeast(f64),
    /// No target: the figure is only reported.
    Stated,
}

/// One figure.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Figure {
    /// Name in the machine-readable report.
    pub(crate) key: &'static str,
    /// Description in the printed table.
    pub(crate) title: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) goal: Goal,
}

const fn figure(key: &'static str, title: &'static str, unit: &'static str, goal: Goal) -> Figure {
    Figure { key, title, unit, goal }
}

const RATE: &str = "messages/s";

/// All figures, in the order of the report.
pub(crate) const FIGURES: [Figure; 125] = [
    figure("disk-1", "disk: 4 kB write and fdatasync, 1 thread", "writes/s", Goal::Stated),
    figure("disk-16", "the same, 16 threads", "writes/s", Goal::Stated),
    figure("disk-64", "the same, 64 threads", "writes/s", Goal::Stated),
    figure("smtp", "SMTP until visible in INBOX, 4 kB, 64 connections", RATE, Goal::TimesPeer(3.0)),
    figure("smtp-accepted", "the same, until accepted", RATE, Goal::Stated),
    figure("smtp-one", "SMTP until visible in INBOX, all to one mailbox", RATE, Goal::TimesOwn("smtp", 0.5)),
    figure("smtp-cpu", "server CPU per SMTP message, until idle", "ms", Goal::AtMost(1.0)),
    figure("smtp-one-cpu", "the same, all to one mailbox, with its search index", "ms", Goal::AtMost(1.0)),
    figure(
        "checks-off",
        "SMTP until accepted, 4 kB, 64 connections, mail is not checked",
        RATE,
        Goal::Stated,
    ),
    figure("checks-on", "the same with SPF, DKIM and DMARC", RATE, Goal::TimesOwn("checks-off", 0.7)),
    figure("outgoing", "mail to 100 other servers until the last has arrived", RATE, Goal::TimesPeer(2.0)),
    figure("queue-p50", "next due message of 1,000,000 in the queue, median", "ms", Goal::Stated),
    figure("queue-p99", "the same, 99th percentile", "ms", Goal::AtMost(5.0)),
    figure("append", "APPEND 4 kB, 16 connections, durable", RATE, Goal::TimesPeer(1.5)),
    figure("flags-small", "FETCH (UID FLAGS) of 10,000 messages", RATE, Goal::TimesPeer(3.0)),
    figure("flags-big", "FETCH (UID FLAGS) of 100,000 messages", RATE, Goal::TimesPeer(3.0)),
    figure("envelope", "FETCH ENVELOPE BODYSTRUCTURE of 10,000 messages, cached", RATE, Goal::TimesPeer(3.0)),
    figure("envelope-first", "the same, first after a restart", RATE, Goal::Stated),
    figure("bodies-1", "FETCH bodies, 4 kB, 1 connection, cached", RATE, Goal::TimesPeer(1.0)),
    figure("bodies-4", "FETCH bodies, 4 kB, 4 connections, cached", RATE, Goal::TimesPeer(1.0)),
    figure("bodies-first", "FETCH bodies, first after a restart", RATE, Goal::TimesPeer(1.0)),
    figure("select", "SELECT of 100,000 messages, first after a restart", "ms", Goal::AtMostTimesPeer(1.0)),
    figure("select-disk", "the same, with an empty page cache", "ms", Goal::AtMostTimesPeer(1.0)),
    figure("store-one", "STORE for single messages", RATE, Goal::TimesPeer(1.5)),
    figure("store-all", "STORE for 10,000 messages at once", RATE, Goal::TimesPeer(1.5)),
    figure("store-four", "STORE for single messages, 4 connections", RATE, Goal::TimesPeer(1.5)),
    figure("search", "SEARCH TEXT in 10,000 messages", "ms", Goal::AtMost(10.0)),
    figure("search-subject", "SEARCH SUBJECT in 10,000 messages", "ms", Goal::AtMostTimesPeer(1.0)),
    figure("sort", "SORT (SUBJECT) of 10,000 messages", "ms", Goal::AtMostTimesPeer(0.5)),
    figure("thread", "THREAD REFERENCES of 10,000 messages", "ms", Goal::AtMostTimesPeer(0.5)),
    figure("crowd-rss", "resident memory with 10,000 TLS connections in IDLE", "MB", Goal::Stated),
    figure(
        "crowd-p99",
        "their notification at 100 deliveries a second, 99th percentile",
        "ms",
        Goal::AtMost(1000.0),
    ),
    figure("attack-rate", "wrong passwords from 10,000 networks, answered", "per hour", Goal::Stated),
    figure(
        "attack-known",
        "login from a known address meanwhile, 99th percentile",
        "ms",
        Goal::AtMost(500.0),
    ),
    figure("attack-new", "the same from a new address", "ms", Goal::AtMost(500.0)),
    figure("attack-first", "the same, the account's first login after a restart", "ms", Goal::Stated),
    figure(
        "attack-first-early",
        "the same, before each attacking network has made a guess",
        "ms",
        Goal::Stated,
    ),
    figure("attack-locked", "owners locked out", "accounts", Goal::AtMost(0.0)),
    figure("idle-p50", "notification in IDLE after the 250, median", "ms", Goal::Stated),
    figure("idle-p99", "the same, 99th percentile", "ms", Goal::AtMost(50.0)),
    figure("idle-total-p50", "notification in IDLE after MAIL FROM, median", "ms", Goal::Stated),
    figure("idle-total-p99", "the same, 99th percentile", "ms", Goal::Stated),
    figure("memory-plain", "memory per IMAP connection in IDLE, plaintext", "KiB", Goal::AtMost(12.0)),
    figure("memory-tls", "memory per IMAP connection in IDLE, TLS", "KiB", Goal::AtMost(30.0)),
    figure("written-text", "disk writes per octet of mail, 20 kB text", "octets", Goal::AtMost(3.5)),
    figure("written-text-disk", "the same, by the disk's own count", "octets", Goal::Stated),
    figure("written-attachment", "disk writes per octet of mail, 20 kB base64", "octets", Goal::AtMost(3.5)),
    figure("written-attachment-disk", "the same, by the disk's own count", "octets", Goal::Stated),
    figure(
        "cluster-smtp",
        "SMTP until visible in INBOX, one server and three voters",
        RATE,
        Goal::AtMostTimesPeer(3.0),
    ),
    figure(
        "cluster-written",
        "disk writes on each voter per octet of mail, 20 kB text",
        "octets",
        Goal::Stated,
    ),
    figure("cluster-puts", "writes to the bucket per 1,000 messages of 20 kB", "PUTs", Goal::AtMost(20.0)),
    figure("cluster-puts-indexed", "the same, into mailboxes that are indexed", "PUTs", Goal::AtMost(20.0)),
    figure("cluster-read-first", "FETCH packed bodies, first after a restart", RATE, Goal::Stated),
    figure("cluster-read-again", "the same, cached", RATE, Goal::Stated),
    figure("config-p50", "directory change until all three voters apply it, median", "ms", Goal::Stated),
    figure("config-p99", "the same, 99th percentile", "ms", Goal::AtMost(100.0)),
    figure("config-most", "the same, maximum", "ms", Goal::Stated),
    figure("rss-fresh", "resident memory after a start", "MB", Goal::AtMost(40.0)),
    figure("rss-loaded", "resident memory after loads", "MB", Goal::AtMost(150.0)),
    figure(
        "million-rss",
        "resident memory, 1,000,000 messages in 1,000 mailboxes, idle",
        "MB",
        Goal::AtMost(300.0),
    ),
    figure("million-rss-restarted", "the same, after a restart", "MB", Goal::Stated),
    figure("million-rate", "LMTP delivery of these messages", RATE, Goal::Stated),
    figure("million-disk", "disk space per such message", "octets", Goal::Stated),
    figure("million-octets", "size of such a message", "octets", Goal::Stated),
    figure("million-restart", "time to stop and start with these messages", "ms", Goal::Stated),
    figure("folder-copy", "COPY of 1,000,000 messages into one folder", RATE, Goal::Stated),
    figure("folder-select", "SELECT of that folder, first after a restart", "ms", Goal::Stated),
    figure("folder-select-memory", "the same, largest growth of resident memory", "MB", Goal::Stated),
    figure("folder-flags", "FETCH (UID FLAGS) of all its messages", "ms", Goal::Stated),
    figure("folder-flags-memory", "the same, largest growth of resident memory", "MB", Goal::Stated),
    figure("folder-search", "SEARCH by their subjects", "ms", Goal::Stated),
    figure("folder-search-memory", "the same, largest growth of resident memory", "MB", Goal::Stated),
    figure("folder-sort", "SORT (SUBJECT) of all its messages", "ms", Goal::Stated),
    figure("folder-sort-memory", "the same, largest growth of resident memory", "MB", Goal::Stated),
    figure("folder-store", "STORE for all its messages", "ms", Goal::Stated),
    figure("folder-store-memory", "the same, largest growth of resident memory", "MB", Goal::Stated),
    figure("directory-import", "import of 1,000,000 accounts", "accounts/s", Goal::Stated),
    figure("directory-disk", "disk space per such account, with its mailboxes", "octets", Goal::Stated),
    figure("directory-start", "start with these accounts, until ready", "ms", Goal::AtMost(10_000.0)),
    figure("directory-rss", "resident memory after that start", "MB", Goal::Stated),
    figure("directory-known-p50", "RCPT of an existing address, median", "ms", Goal::Stated),
    figure("directory-known-p99", "the same, 99th percentile", "ms", Goal::Stated),
    figure("directory-unknown-p50", "RCPT of an unknown address, median", "ms", Goal::Stated),
    figure("directory-unknown-p99", "the same, 99th percentile", "ms", Goal::Stated),
    figure("directory-rss-asked", "resident memory after these lookups", "MB", Goal::Stated),
    figure(
        "directory-indexed",
        "from the end of the import until all accounts are indexed",
        "s",
        Goal::Stated,
    ),
    figure(
        "directory-sorted",
        "slowest sorted page of 50 accounts, with the total",
        "ms",
        Goal::AtMost(200.0),
    ),
    figure("directory-search", "slowest search while an address is typed", "ms", Goal::AtMost(200.0)),
    figure("directory-paint", "first paint of the console, with an empty cache", "ms", Goal::AtMost(2000.0)),
    figure("directory-page", "the console's first page of these accounts", "ms", Goal::AtMost(1000.0)),
    figure("trips-data", "round trips in a row on a frontend: DATA", "trips", Goal::AtMost(4.0)),
    figure("trips-store", "the same, STORE", "trips", Goal::AtMost(4.0)),
    figure("trips-select", "the same, SELECT again", "trips", Goal::AtMost(4.0)),
    figure("trips-first", "the same, first SELECT", "trips", Goal::AtMost(8.0)),
    figure("trips-list", "the same, LIST with STATUS", "trips", Goal::AtMost(6.0)),
    figure("trips-fetch", "the same, FETCH of 50 bodies", "trips", Goal::AtMost(8.0)),
    figure("raft-smtp", "mixed mail to three nodes on Raft", RATE, Goal::Stated),
    figure("raft-smtp-cpu", "CPU of these nodes per message", "ms", Goal::Stated),
    figure("fdb-smtp", "mixed mail to three nodes on FoundationDB", RATE, Goal::Stated),
    figure("fdb-smtp-cpu", "CPU of these nodes per message", "ms", Goal::Stated),
    figure("fdb-server-cpu", "CPU of FoundationDB's processes per message", "ms", Goal::Stated),
    figure("five-smtp", "mixed mail to five nodes, until accepted", RATE, Goal::Stated),
    figure("five-smtp-cpu", "CPU per message meanwhile, node by node", "ms", Goal::Stated),
    figure("five-index", "indexing on five nodes", RATE, Goal::Stated),
    figure("five-index-cpu", "CPU per indexed message, node by node", "ms", Goal::Stated),
    figure("five-index-cores", "cores that the nodes use meanwhile", "cores", Goal::Stated),
    figure("share-packing", "largest share of a node in packing", "%", Goal::AtMost(40.0)),
    figure("share-indexing", "the same, indexing", "%", Goal::AtMost(40.0)),
    figure("share-deleting", "the same, deleting bodies", "%", Goal::AtMost(40.0)),
    figure("takeover", "until others own the shards of a killed node", "s", Goal::AtMost(30.0)),
    figure(
        "selected-p99",
        "notice in IDLE among 15,000 mailboxes, 99th percentile",
        "ms",
        Goal::AtMost(500.0),
    ),
    figure("scattered", "FETCH of 50 scattered messages from the bucket", "ms", Goal::AtMost(400.0)),
    figure("scattered-gets", "the same after a restart", "GETs", Goal::AtMost(0.0)),
    figure("mixed", "mixed mail with TLS and a script, until visible", RATE, Goal::TimesPeer(5.0)),
    figure("mixed-cpu", "CPU per such message, until indexed", "ms", Goal::AtMostTimesPeer(0.2)),
    figure("mixed-voters", "the same mail to three voters", RATE, Goal::TimesOwn("mixed", 0.55)),
    figure("mixed-voters-cpu", "their CPU per message, node by node", "ms", Goal::Stated),
    figure("metadata-disk", "metadata on disk per message, without trace", "octets", Goal::AtMost(600.0)),
    figure("metadata-plain", "the same, keys and values before compression", "octets", Goal::Stated),
    figure("backup-read", "metadata read by a backup after one message in a million", "%", Goal::AtMost(1.0)),
    figure("rebuild", "copy to a new voter that is killed once, before compression", "MB/s", Goal::Stated),
    figure("rebuild-log", "replay of the log that was written meanwhile", "s", Goal::Stated),
    figure("compress-text", "compression ratio of zstd, 20 kB text", "times", Goal::Stated),
    figure("compress-attachment", "compression ratio of zstd, 20 kB base64", "times", Goal::Stated),
    figure("fill", "APPEND of 10,000 messages, to fill the mailbox", RATE, Goal::Stated),
];

impl Figure {
    /// Returns whether a higher value is better.
    pub(crate) fn more_is_better(&self) -> bool {
        self.unit.ends_with("/s") || self.unit == "times"
    }

    /// Returns the target as text.
    pub(crate) fn goal_text(&self) -> String {
        match self.goal {
            Goal::TimesPeer(times) => format!("≥ {times}×"),
            Goal::AtMostTimesPeer(times) => format!("≤ {times}×"),
            Goal::TimesOwn(other, times) => format!("≥ {times}× {other}"),
            Goal::AtMost(most) => format!("≤ {most} {}", self.unit),
            Goal::AtLeast(least) => format!("≥ {least} {}", self.unit),
            Goal::Stated => String::new(),
        }
    }
}
