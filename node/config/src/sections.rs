//! The sections of the configuration file. The defaults are those of a single server.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use sterna_gateway_delivery::deliver::sending_limits::SendingLimits;
use sterna_gateway_delivery::outbound::{OutboundConfig, ReplyRule};
use sterna_gateway_delivery::queue::WorkerConfig;
use sterna_gateway_login::LoginConfig;
use sterna_gateway_login::password::HashCost;
use sterna_gateway_net::dns::DnsConfig;
use sterna_gateway_net::ip_network::Network;
use sterna_storage_directory::DirectoryConfig;
use sterna_storage_raft::cluster::{NodeAddress, RegionName};
use sterna_storage_types::DomainName;

use super::dkim::ZoneSection;
use super::ldap::LdapSection;
use super::oidc::OidcSection;
use super::opentelemetry::OpenTelemetrySection;
use super::outbound_route::RouteSection;
use super::sql::SqlSection;

/// Returns the listen address for all interfaces.
pub(super) fn any_address(port: u16) -> Vec<SocketAddr> {
    vec![SocketAddr::new(std::net::Ipv6Addr::UNSPECIFIED.into(), port)]
}

/// `[server]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServerSection {
    /// Host name for greetings and headers. Defaults to the machine's host name.
    pub host_name: Option<DomainName>,
    /// Names for MX and SRV records. If the list is empty, the host name is used.
    pub public_names: Vec<DomainName>,
    /// Data folder: metadata, bodies, keys.
    pub data: PathBuf,
    /// Grace period for open sessions at shutdown.
    pub shutdown_grace_seconds: u64,
    /// How long listeners stay open after SIGTERM, while `/health/ready` already returns 503.
    pub closing_delay_seconds: u64,
}

impl Default for ServerSection {
    fn default() -> Self {
        Self {
            host_name: None,
            public_names: Vec::new(),
            data: "/var/lib/sterna".into(),
            shutdown_grace_seconds: 30,
            closing_delay_seconds: 0,
        }
    }
}

/// `[log]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LogSection {
    /// Line format.
    pub format: LogFormat,
    /// Minimum level, or directives such as `info,sterna_gateway=debug`.
    pub level: String,
}

impl Default for LogSection {
    fn default() -> Self {
        Self { format: LogFormat::Plain, level: "info".into() }
    }
}

/// Format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Plain text.
    Plain,
    /// One JSON object per line.
    Json,
}

/// `[smtp]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SmtpSection {
    /// Listen addresses for mail from other servers (port 25).
    pub mx: Vec<SocketAddr>,
    /// Listen addresses for submission with STARTTLS (port 587).
    pub submission: Vec<SocketAddr>,
    /// Listen addresses for submission over implicit TLS (port 465).
    pub submissions: Vec<SocketAddr>,
    /// Listen addresses for LMTP from local programs.
    pub lmtp: Vec<SocketAddr>,
    /// Maximum message size in octets, announced as SIZE.
    ///
    /// Past the limit: `552 5.3.4`. APPEND (`NO [TOOBIG]`), JMAP uploads and imports take
    /// `ADDED_TO_MESSAGE_OCTETS` more.
    pub message_octets: u64,
    /// Maximum recipients per message.
    ///
    /// Past the limit: `452 4.5.3`.
    pub recipients: usize,
    /// Maximum recipients per account and day. Only recipients at other mail systems count.
    ///
    /// Past the limit: `450 4.7.1` with the time from which the account can send again. Members of a group
    /// wait in the queue.
    pub recipients_per_day: u32,
    /// Maximum recipients outside its company per account and hour. It grows with an account's own daily limit.
    ///
    /// Past the limit: the account's further mail is held in the queue, and the administrators get a notice.
    pub recipients_per_hour: u32,
    /// Maximum recipients per day for the mail of each account's scripts; 0 for `recipients_per_day`.
    ///
    /// Past the limit: `redirect` keeps the message in the mailbox; `notify` and `vacation` send nothing.
    pub script_recipients_per_day: u32,
    /// Maximum recipients per group and day; 0 for ten times `recipients_per_day`.
    ///
    /// Past the limit: members at other systems wait in the queue with `4.7.1`.
    pub group_recipients_per_day: u32,
    /// Maximum connections per listener.
    ///
    /// Past the limit: `421 4.3.2`, and the connection is closed; with implicit TLS it is closed without a
    /// reply. If another network has more connections, the server instead closes that network's oldest
    /// connection that has neither a login nor a mail transaction.
    pub connections: usize,
    /// Maximum connections per listener from one source (IPv4 address or IPv6 /64).
    ///
    /// Past the limit: as for `smtp.connections`. An IPv6 /56 has four times this limit, a /48 eight times.
    /// Does not apply to networks in `login.shared_sources`.
    pub connections_per_source: usize,
}

impl Default for SmtpSection {
    fn default() -> Self {
        Self {
            mx: any_address(25),
            submission: any_address(587),
            submissions: any_address(465),
            lmtp: Vec::new(),
            message_octets: 50 << 20,
            recipients: 1000,
            recipients_per_day: 2000,
            recipients_per_hour: 300,
            script_recipients_per_day: 0,
            group_recipients_per_day: 0,
            connections: 2000,
            connections_per_source: 100,
        }
    }
}

impl SmtpSection {
    /// Returns the limits of recipients.
    pub fn sending_limits(&self) -> SendingLimits {
        let or = |setting: u32, derived: u32| if setting == 0 { derived } else { setting };
        SendingLimits {
            of_account: self.recipients_per_day,
            of_scripts: or(self.script_recipients_per_day, self.recipients_per_day),
            of_group: or(self.group_recipients_per_day, self.recipients_per_day.saturating_mul(10)),
            per_hour: self.recipients_per_hour,
        }
    }
}

/// `[imap]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ImapSection {
    /// Listen addresses for IMAP with STARTTLS (port 143).
    pub imap: Vec<SocketAddr>,
    /// Listen addresses for IMAP over implicit TLS (port 993).
    pub imaps: Vec<SocketAddr>,
    /// Maximum connections per listener.
    ///
    /// Past the limit: `* BYE [UNAVAILABLE]`; otherwise as for `smtp.connections`.
    pub connections: usize,
    /// Maximum connections per listener from one source.
    ///
    /// Past the limit: `* BYE [UNAVAILABLE]`; otherwise as for `smtp.connections_per_source`. After login, a
    /// connection counts towards its account's limit instead: see `ACCOUNT_CONNECTIONS`.
    pub connections_per_source: usize,
}

impl Default for ImapSection {
    fn default() -> Self {
        let imap = any_address(143);
        let imaps = any_address(993);
        Self { imap, imaps, connections: 50_000, connections_per_source: 500 }
    }
}

/// `[pop3]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Pop3Section {
    /// Listen addresses for POP3 with STLS (port 110).
    pub pop3: Vec<SocketAddr>,
    /// Listen addresses for POP3 over implicit TLS (port 995).
    pub pop3s: Vec<SocketAddr>,
    /// Maximum connections per listener.
    ///
    /// Past the limit: `-ERR [SYS/TEMP]`; otherwise as for `smtp.connections`.
    pub connections: usize,
    /// Maximum connections per listener from one source.
    ///
    /// Past the limit: `-ERR [SYS/TEMP]`; otherwise as for `smtp.connections_per_source`. After login, a
    /// connection counts towards its account's limit instead: see `ACCOUNT_CONNECTIONS`.
    pub connections_per_source: usize,
}

impl Default for Pop3Section {
    fn default() -> Self {
        let pop3 = any_address(110);
        let pop3s = any_address(995);
        Self { pop3, pop3s, connections: 5_000, connections_per_source: 100 }
    }
}

/// `[managesieve]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ManageSieveSection {
    /// Listen addresses (port 4190), with STARTTLS.
    pub listen: Vec<SocketAddr>,
    /// Maximum connections per listener.
    pub connections: usize,
    /// Maximum connections per listener from one source.
    pub connections_per_source: usize,
}

impl Default for ManageSieveSection {
    fn default() -> Self {
        Self { listen: any_address(4190), connections: 1_000, connections_per_source: 100 }
    }
}

/// `[http]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HttpSection {
    /// Listen addresses for the admin API and health checks. These ports have no TLS, so use a loopback
    /// address or a reverse proxy with TLS.
    pub listen: Vec<SocketAddr>,
    /// Further listen addresses for the admin API, with TLS whose key is derived from the admin token.
    pub tls_listen: Vec<SocketAddr>,
    /// File with the admin API token, created if missing. Defaults to `admin.token` in the data folder.
    pub token_file: Option<PathBuf>,
    /// Origins of web pages that may upload files of any type by JMAP with a password, on any HTTP port.
    pub upload_origins: Vec<String>,
    /// Origins of web pages that JMAP treats like its own, on any HTTP port. Unless the list is empty, it
    /// refuses pages of other origins.
    pub cors_origins: Vec<String>,
}

impl Default for HttpSection {
    fn default() -> Self {
        Self {
            listen: vec![SocketAddr::from(([127, 0, 0, 1], 8425))],
            tls_listen: Vec::new(),
            token_file: None,
            upload_origins: Vec::new(),
            cors_origins: Vec::new(),
        }
    }
}

/// `[monitoring]`
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MonitoringSection {
    /// Listen addresses for health checks and metrics, without TLS and without a token.
    pub listen: Vec<SocketAddr>,
    /// Where traces are sent. If `None`, no traces are sent.
    pub opentelemetry: Option<OpenTelemetrySection>,
}

/// `[cluster]`
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterSection {
    /// Listen addresses for other nodes. If the list is empty, this server is not a node of a cluster.
    pub listen: Vec<SocketAddr>,
    /// Host and port at which other nodes reach this one. The environment variable
    /// `STERNA_CLUSTER_ADDRESS` takes precedence.
    pub address: Option<NodeAddress>,
    /// Addresses of the nodes that vote. If they are set, the nodes create the cluster and join it
    /// automatically.
    pub voters: Vec<NodeAddress>,
    /// File with the secret by which nodes recognize each other before they have certificates.
    pub secret_file: Option<PathBuf>,
    /// Region of this node. If it differs from the region of the voters, the node is a backup MX.
    pub region: Option<RegionName>,
    /// With FoundationDB, which has no voters: the primary region.
    pub primary_region: Option<RegionName>,
    /// Whether this node of a backup region keeps a copy of all metadata, so that its region can take over.
    pub standby: bool,
    /// Whether this node only serves clients: it stores nothing, and leaves the cluster when it stops. The
    /// environment variable `STERNA_CLUSTER_FRONTEND` takes precedence.
    pub frontend: bool,
}

/// `[login]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LoginSection {
    /// Networks from which passwords are accepted without TLS, for example a webmail server.
    pub trusted_networks: Vec<Network>,
    /// Networks in which many users share an address: failed logins there are counted per login name only,
    /// and connections are not limited per source.
    pub shared_sources: Vec<Network>,
    /// Memory cost of a password hash in KiB.
    pub hash_memory_kib: u32,
    /// Time cost of a password hash: the number of passes over its memory.
    pub hash_passes: u32,
    /// Threads for password hashing, at most the number of CPU cores.
    ///
    /// Past the limit: password checks wait, see `PASSWORD_CHECKS_WAITING`. Checks for unknown clients get
    /// half of the threads.
    pub hash_threads: usize,
    /// How long after its last use a correct password is accepted without being hashed again.
    pub cache_seconds: u64,
    /// Minimum length of passwords set through the admin API.
    pub password_characters: usize,
    /// How long a node without quorum accepts logins from its local replica of the directory.
    ///
    /// Past the limit: the node rejects logins: `454 4.7.0`, `NO [UNAVAILABLE]`, `-ERR [SYS/TEMP]`.
    pub cut_off_seconds: u64,
    /// How long access that derives from a directory lasts after that has last confirmed the user.
    ///
    /// Past the limit: the account's app passwords, API tokens and password in Sterna pause.
    pub unconfirmed_days: u64,
    /// Whether SCRAM may be offered. It is offered only when all accounts can log in with it.
    pub scram: bool,
    /// Whether a hint (4 bits of a keyed hash) is stored for each password. During an attack, login attempts
    /// that match the account's hint are checked before other attempts.
    pub stored_hints: bool,
    /// Whether the console and the admin API accept logins by password.
    pub console_passwords: bool,
    /// LDAP directories that check passwords.
    pub ldap: Vec<LdapSection>,
    /// SQL databases with password hashes.
    pub sql: Vec<SqlSection>,
    /// Identity providers for logins by token.
    pub oidc: Vec<OidcSection>,
}

impl Default for LoginSection {
    fn default() -> Self {
        let cost = HashCost::default();
        Self {
            trusted_networks: Vec::new(),
            shared_sources: Vec::new(),
            hash_memory_kib: cost.memory_kib,
            hash_passes: cost.passes,
            hash_threads: 64,
            cache_seconds: LoginConfig::default().cache_idle.as_secs(),
            password_characters: 12,
            unconfirmed_days: 30,
            cut_off_seconds: DirectoryConfig::default().stale_login_limit.as_secs(),
            scram: false,
            stored_hints: false,
            console_passwords: true,
            ldap: Vec::new(),
            sql: Vec::new(),
            oidc: Vec::new(),
        }
    }
}

impl LoginSection {
    /// Returns the settings for the gateway's authenticator.
    pub fn login_config(&self) -> LoginConfig {
        LoginConfig {
            shared_sources: self.shared_sources.clone(),
            hash_memory_kib: self.hash_memory_kib,
            hash_passes: self.hash_passes,
            hash_threads: self.hash_threads,
            cache_idle: Duration::from_secs(self.cache_seconds),
            ldap: self.ldap.iter().map(LdapSection::ldap_config).collect(),
            sql: self.sql.iter().map(SqlSection::sql_config).collect(),
            scram: self.scram,
            stored_hints: self.stored_hints,
            confirmation_lifetime: Duration::from_secs(self.unconfirmed_days.saturating_mul(24 * 60 * 60)),
            identity_providers: self.oidc.iter().map(OidcSection::provider_config).collect(),
            ..LoginConfig::default()
        }
    }
}

/// `[dns]`
#[derive(Debug, Clone, PartialEq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DnsSection {
    /// DNS servers. If the list is empty, the system's DNS servers are used.
    pub servers: Vec<SocketAddr>,
    /// Zones in which the server may publish records.
    pub zone: Vec<ZoneSection>,
}

impl DnsSection {
    /// Returns the settings for the gateway's resolver.
    pub fn dns_config(&self, outbound: &OutboundSection) -> DnsConfig {
        DnsConfig {
            servers: self.servers.clone(),
            ipv6: outbound.ipv6,
            loopback: outbound.loopback,
            ..DnsConfig::default()
        }
    }
}

/// `[outbound]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OutboundSection {
    /// Port of remote mail servers.
    pub port: u16,
    /// Whether to send mail over IPv6.
    pub ipv6: bool,
    /// Public addresses from which mail is sent, for SPF records. If the list is empty, SPF records allow
    /// only the hosts in the MX records.
    pub public_addresses: Vec<Network>,
    /// Allows delivery to loopback addresses.
    pub loopback: bool,
    /// Whether to follow the TLS policies that other domains publish (MTA-STS).
    pub mta_sts: bool,
    /// Whether to verify mail hosts by their TLSA records (DANE). By default, only with name servers on this machine.
    pub dane: Option<bool>,
    /// Maximum concurrent deliveries.
    ///
    /// Past the limit: deliveries wait.
    pub connections: usize,
    /// Maximum concurrent deliveries to one domain.
    ///
    /// Past the limit: deliveries wait. A destination gets at most half of the slots for waiting deliveries;
    /// its other deliveries stay in the queue until their turn.
    pub connections_per_destination: usize,
    /// Routes, which set the relay host, source addresses and TLS for particular domains or for all domains.
    pub route: Vec<RouteSection>,
    /// Rules that determine how replies of receiving servers are handled.
    pub reply: Vec<ReplyRule>,
}

impl Default for OutboundSection {
    fn default() -> Self {
        let defaults = OutboundConfig::default();
        Self {
            port: defaults.port,
            ipv6: true,
            public_addresses: Vec::new(),
            loopback: false,
            mta_sts: true,
            dane: None,
            connections: defaults.connections,
            connections_per_destination: defaults.connections_per_destination,
            route: Vec::new(),
            reply: Vec::new(),
        }
    }
}

impl OutboundSection {
    /// Returns the settings for outbound SMTP. `host` is the name used in EHLO.
    pub fn outbound_config(&self, host: &DomainName) -> OutboundConfig {
        OutboundConfig {
            host: host.to_string(),
            port: self.port,
            connections: self.connections,
            connections_per_destination: self.connections_per_destination,
            replies: self.reply.clone(),
            routes: self.route.iter().map(RouteSection::route_config).collect(),
            ..OutboundConfig::default()
        }
    }
}

/// `[queue]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QueueSection {
    /// Delay before the first retry. It doubles with each further retry.
    pub first_retry_seconds: u64,
    /// Maximum delay between two attempts.
    pub longest_retry_seconds: u64,
    /// Age of a message at which its sender gets a delay notification.
    pub delay_notice_seconds: u64,
    /// Age of a message at which delivery is given up.
    ///
    /// Past the limit: the sender gets a bounce.
    pub lifetime_seconds: u64,
    /// Time after which junk on hold is deleted.
    pub held_junk_seconds: u64,
    /// Maximum number of messages that are processed concurrently.
    ///
    /// Past the limit: further messages wait in the queue. Messages that are being delivered to other servers
    /// do not count.
    pub entries: usize,
}

impl Default for QueueSection {
    fn default() -> Self {
        Self {
            first_retry_seconds: 5 * 60,
            longest_retry_seconds: 4 * 60 * 60,
            delay_notice_seconds: 4 * 60 * 60,
            lifetime_seconds: 5 * 24 * 60 * 60,
            held_junk_seconds: 30 * 24 * 60 * 60,
            entries: WorkerConfig::default().entries,
        }
    }
}

impl QueueSection {
    /// Returns the settings for the queue worker.
    pub fn worker_config(&self) -> WorkerConfig {
        WorkerConfig {
            entries: self.entries,
            retry_first_s: self.first_retry_seconds,
            retry_longest_s: self.longest_retry_seconds,
            give_up_after_s: self.lifetime_seconds,
            report_delay_after_s: self.delay_notice_seconds,
        }
    }
}

/// `[limits]`
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsSection {
    /// Memory budget for message data of all sessions, in octets.
    ///
    /// Past the limit: messages wait for memory, then get `452 4.3.1`, `NO [UNAVAILABLE]` or
    /// `-ERR [SYS/TEMP]`.
    pub session_octets: usize,
    /// Idle timeout of a session.
    ///
    /// Past the limit: `421 4.4.2` (after five minutes at most), `* BYE` (a minute later than set); POP3
    /// closes without a reply.
    pub command_timeout_seconds: u64,
    /// Time limit for logging in.
    ///
    /// Past the limit: `* BYE`; POP3 closes without a reply. A password that has waited so long for its hash gets a
    /// temporary error.
    pub login_timeout_seconds: u64,
    /// How long a client may stop reading.
    ///
    /// Past the limit: the connection is closed.
    pub write_timeout_seconds: u64,
}

impl Default for LimitsSection {
    fn default() -> Self {
        Self {
            session_octets: 512 << 20,
            command_timeout_seconds: 30 * 60,
            login_timeout_seconds: 60,
            write_timeout_seconds: 5 * 60,
        }
    }
}
