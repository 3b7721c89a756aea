//! Public types of the directory. Types that contain secrets cannot be serialized, so a secret can only be
//! read with [`Secret::expose`].

use std::net::IpAddr;

use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Login, Secret, Timestamp};

use super::age_limit::AgeLimit;
use super::mail_rule::MailRule;

/// Days for which a message stays in quarantine, unless its domain sets another time.
pub const DEFAULT_QUARANTINE_DAYS: u32 = 14;

/// A domain for which this system stores mail.
#[derive(Debug, Clone)]
pub struct Domain {
    /// Id of the domain. Ids are never reused. The bodies of the domain's mail are encrypted with the
    /// domain's key.
    pub id: DomainId,
    /// Its name, which never changes. Additional names are [`AliasDomain`]s.
    pub name: DomainName,
    /// A disabled domain accepts no mail (its addresses are unknown) and no logins.
    pub enabled: bool,
    /// Address that receives the mail for unknown addresses in this domain. With `None`, such mail is
    /// rejected.
    pub catch_all: Option<Address>,
    /// Address that receives mail to `postmaster@` and `abuse@` if there is no such account or alias.
    pub contact: Option<Address>,
    /// Quota for the mail of all its accounts together, in octets; `None` is unlimited.
    pub quota_octets: Option<u64>,
    /// Keys that sign its outgoing mail (RFC 6376), newest last.
    pub dkim: Vec<DkimKey>,
    /// Its DKIM keys that do not sign.
    pub inactive_dkim: Vec<InactiveKey>,
    /// When it was created.
    pub created: Timestamp,
    /// Filtering policy for the domain's incoming mail.
    pub policy: DomainPolicy,
    /// Whether other servers must use TLS to send mail to the domain (MTA-STS). With `None`, no policy is
    /// published.
    pub mta_sts: Option<StsMode>,
    /// The other server that hosts the domain's mailboxes. With `None`, this system hosts them.
    pub relay: Option<DomainRelay>,
    /// Whether all its accounts must have a second factor.
    pub needs_second_factor: bool,
    /// Days after which messages in Junk and Trash are deleted; `None`: never.
    pub trash_days: Option<u32>,
    /// Archive address that gets a copy of all mail from and to the domain's accounts.
    pub journal: Option<Address>,
    /// Rules for incoming mail. The first one that matches decides.
    pub rules: Vec<MailRule>,
    /// Maximum number of personal aliases for each account of the domain.
    pub personal_aliases: u32,
    /// Incremented when the domain is disabled or enabled, which ends the sessions of all its accounts.
    pub session_epoch: u32,
    /// Whether `ann@sales.example.org` is delivered like `ann@example.org`; see `Directory::receiving_domain`.
    pub subdomains: bool,
    /// Age limits of folders. The first that applies to a folder decides, and takes precedence over `trash_days`.
    pub age_limits: Vec<AgeLimit>,
    /// Junk with at least this score, in tenths, goes into quarantine; `None`: no junk does, except by a rule.
    pub quarantine_score_tenths: Option<u32>,
    /// Days for which a message stays in quarantine.
    pub quarantine_days: u32,
    /// Whether incoming mail is checked for signs of phishing.
    pub phishing_checks: bool,
    /// Whether mail from outside the domain gets a header field and a keyword.
    pub mark_external: bool,
    /// Whether the mail filters of its accounts may forward mail to other domains.
    pub external_forwarding: bool,
    /// Text that is added to the mail that leaves the domain.
    pub footer: Option<String>,
    /// IP networks, as text, from which its accounts may log in; empty: from everywhere.
    pub login_networks: Vec<String>,
}

/// The other server that hosts a domain's mailboxes. Mail for recipients that are not local accounts or
/// aliases is relayed to this server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DomainRelay {
    /// Name or IP address of the server. No MX lookup is done for the name.
    pub host: String,
    /// Port of the server.
    pub port: u16,
    /// Whether mail is accepted for every address in the domain, not only for the listed relay recipients.
    pub any_recipient: bool,
}

/// What a domain's published TLS policy requires. This enum is stored, so the rules for changing
/// [`FailureAction`] apply to it too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StsMode {
    /// Sending servers report TLS failures, but still deliver the mail.
    Testing,
    /// Sending servers deliver only over TLS, to hosts with a valid certificate.
    Enforce,
}

sterna_storage_types::string_schema!(StsMode { "enum": ["testing", "enforce"] });

/// A domain's filtering policy for incoming mail. For a field that is `None`, the server's setting applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DomainPolicy {
    /// Action for mail that fails DMARC, if the author's domain asks to quarantine or reject it.
    pub dmarc_fail: Option<FailureAction>,
    /// Action for mail that claims to be from a domain of this system but is not authenticated.
    pub own_domain_unauthenticated: Option<FailureAction>,
    /// Mail is junk at or above this score, which is given in tenths of a point.
    pub junk_score_tenths: Option<u32>,
    /// Action for mail from clients that are on a block list.
    pub listed_clients: Option<ListedAction>,
}

/// What happens to mail that fails a check. This enum is stored, so only append variants. Older releases
/// cannot decode a new variant. Store it in a new field of the record, so that they can still read the
/// existing fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FailureAction {
    /// The mail is delivered, unless other checks fail too.
    Accept,
    /// The mail is delivered to Junk.
    Junk,
    /// The mail is refused if a second check also fails, and otherwise delivered to Junk.
    Refuse,
}

sterna_storage_types::string_schema!(FailureAction { "enum": ["accept", "junk", "refuse"] });

/// What happens if the client's address is on a block list. This enum is stored, so the rules for changing
/// [`FailureAction`] apply to it too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ListedAction {
    /// The listing is ignored.
    Ignore,
    /// The block list's score is added to the message's junk score.
    Score,
    /// The message is refused.
    Refuse,
}

sterna_storage_types::string_schema!(ListedAction { "enum": ["ignore", "score", "refuse"] });

/// A DKIM signing key.
#[derive(Debug, Clone)]
pub struct DkimKey {
    /// The label below `_domainkey` (RFC 6376 §3.1).
    pub selector: String,
    /// Algorithm of the key.
    pub algorithm: DkimAlgorithm,
    /// The private key, PKCS #8 DER. The directory stores it without parsing it.
    pub private_key: Secret<Vec<u8>>,
    /// The public key as it appears in the `p=` tag, but not base64-encoded (RFC 6376 §3.6.1, RFC 8463 §4).
    pub public_key: Vec<u8>,
    /// When it was created.
    pub created: Timestamp,
    /// Where it comes from.
    pub origin: DkimOrigin,
}

/// Where a DKIM key comes from. This enum is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum DkimOrigin {
    /// This installation has generated it, and nothing else has its private key.
    Generated,
    /// An administrator of the server has imported it. Another server may still sign with it.
    Imported,
    /// An administrator of the domain has imported it, and can sign with it elsewhere.
    Customer,
    /// An earlier release has stored it, which kept no origins.
    Unknown,
}

/// A DKIM key that does not sign.
#[derive(Debug, Clone)]
pub struct InactiveKey {
    /// The key.
    pub key: DkimKey,
    /// Why it does not sign.
    pub state: InactiveState,
}

/// Why a DKIM key does not sign. This enum is stored. Its times are of the store clock.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum InactiveState {
    /// The key waits for DNS.
    Pending {
        /// Selectors of the keys that its activation retires.
        replaces: Vec<String>,
        /// When no resolver remembers the absence of its record any more; `None` while DNS does not show it.
        usable_at: Option<Timestamp>,
    },
    /// The key is kept for the mail that it has signed.
    Retired {
        /// When it is deleted.
        until: Timestamp,
    },
}

/// Signature algorithm of a DKIM key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum DkimAlgorithm {
    /// `rsa-sha256` (RFC 6376 §3.3.2).
    RsaSha256,
    /// `ed25519-sha256` (RFC 8463).
    Ed25519Sha256,
}

impl DkimAlgorithm {
    /// The `a=` tag of a signature.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::RsaSha256 => "rsa-sha256",
            Self::Ed25519Sha256 => "ed25519-sha256",
        }
    }
}

/// The Raft group that stores an account's mail. There is only one such group so far. Each account records
/// its group, so that more groups can be added without converting stored data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct MailGroup(pub u32);

/// A second password of an account, for a tool that copies the account's mail.
#[derive(Debug, Clone)]
pub struct TemporaryPassword {
    /// Hash in PHC string format.
    pub hash: Secret<String>,
    /// When the password expires, by the wall clock.
    pub expires: Timestamp,
}

/// What a server needs to verify a password by SCRAM-SHA-256 (RFC 5802 §3).
#[derive(Debug, Clone)]
pub struct ScramVerifier {
    /// Iterations of PBKDF2.
    pub iterations: u32,
    /// `StoredKey`, then `ServerKey`.
    pub keys: Secret<[u8; 64]>,
}

/// The [`ScramVerifier`] of one password, encrypted with the cluster key.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ScramKeys {
    /// Short fingerprint of the stored password hash. It ties the keys to that password, so replacing the
    /// password by any means invalidates the keys.
    pub(super) password: [u8; 16],
    pub(super) sealed: Vec<u8>,
}

/// An account with mailboxes.
#[derive(Debug, Clone)]
pub struct Account {
    /// Id of the account. It is never reused, even after the account is deleted.
    pub id: AccountId,
    /// The domain of its address.
    pub domain: DomainId,
    /// Its address, which is also the login name.
    pub address: Address,
    /// The person's name; may be empty.
    pub name: String,
    /// Password hash in PHC string format; `None`: no login by password.
    pub password_hash: Option<Secret<String>>,
    /// Quota for its mail, in octets; `None`: only the domain's quota applies.
    pub quota_octets: Option<u64>,
    /// A disabled account accepts no logins. It still receives mail, so no mail is lost meanwhile.
    pub enabled: bool,
    /// Addresses to which its mail is forwarded.
    pub forward: Vec<Address>,
    /// Whether forwarded mail is also delivered to the account.
    pub keep_copy: bool,
    /// The Raft group that stores its mail.
    pub mail_group: MailGroup,
    /// When it was created.
    pub created: Timestamp,
    /// A second password, which an administrator has created.
    pub temporary_password: Option<TemporaryPassword>,
    /// Maximum number of external recipients that the account may send to per day; `None`: the configured
    /// limit applies.
    pub recipients_per_day: Option<u32>,
    /// Incremented to end all open sessions without changing the password.
    pub session_epoch: u32,
    /// Counts the changes that end all sessions. Unlike `session_epoch`, it ignores the end of one app
    /// password. Push subscriptions depend on it, because their clients do not notice when they end.
    pub revocations: u32,
    /// When a rename or an undelete gave the account its address, which may have been another's until then.
    pub address_since: Option<Timestamp>,
    /// Whether the account is a shared mailbox. A shared mailbox belongs to a team, grants rights to the
    /// team's members, and has no password.
    pub shared: bool,
    /// Whether browser logins need a code in addition to the password. If so, mail programs need an app
    /// password.
    pub second_factor: bool,
    /// Keys that verify the account's passwords by SCRAM. If only the hash of a password was supplied, the
    /// password has no keys until it is first used.
    pub scram: Vec<ScramKeys>,
    /// The user of an identity provider that first logged in to this account with a token.
    pub identity: Option<ExternalIdentity>,
    /// IP networks, as text, from which the account may log in; empty: the list of its domain applies.
    pub login_networks: Vec<String>,
    /// Whether a source has suspended the account because its user has left. Its own mail filter then sends no
    /// mail out of its domain. This ends when the account is enabled again.
    pub has_left: bool,
    /// Whether `forward` dates from before the user left. Its addresses at other systems then get no mail.
    pub is_forward_paused: bool,
    /// When the account last lost all that it held, by the wall clock; see [`Tenure`](super::Tenure). It only grows.
    pub withdrawn: Option<Timestamp>,
    /// The client's address. Like `login`, it is set only in the copy that a session holds.
    pub login_source: Option<IpAddr>,
    /// How a session has logged in. Only the copy of the account that a mail program's session holds has a
    /// value. It is never stored.
    pub login: Option<Login>,
}

/// A user of an identity provider (OpenID Connect Core 1.0 §5.7).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalIdentity {
    /// The provider's URL: the claim `iss`.
    pub issuer: String,
    /// The provider's permanent id of the user: the claim `sub`.
    pub subject: String,
}

impl Account {
    /// Returns whether the account can log in with a correct password. A shared mailbox cannot, because its
    /// members use their own logins.
    pub fn may_log_in(&self) -> bool {
        self.enabled && !self.shared
    }

    /// Records that the account's user has left its source, or has returned.
    pub(super) fn set_left(&mut self, has_left: bool) {
        self.has_left = has_left;
        self.is_forward_paused = has_left;
    }
}

/// An address that expands to other addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alias {
    /// The address.
    pub address: Address,
    /// Accounts, other aliases, or external addresses.
    pub targets: Vec<Address>,
}

/// An additional name of a domain. An address in the alias domain is equivalent to the address with the same
/// local part in the target domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AliasDomain {
    /// The additional name.
    pub name: DomainName,
    /// The domain for which the name is an alias.
    pub target: DomainId,
}

/// A deleted account that still has mail to be removed. The record is kept until all that mail is gone, so
/// that the removal continues after a crash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedAccount {
    /// Its id, which is never reused.
    pub id: AccountId,
    /// The domain that it belonged to, which may have been deleted too.
    pub domain: DomainId,
    /// Its former address, which may now belong to another account.
    pub address: Address,
    /// When it was deleted.
    pub deleted: Timestamp,
}

/// Settings of the whole system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// Domain of login names without `@`. Initially this is the first domain that was created.
    pub default_domain: Option<DomainId>,
    /// Address that receives mail to `<postmaster>` without a domain (RFC 5321 §4.5.1). It also receives mail
    /// to `postmaster@` and `abuse@` of any domain that has no contact.
    pub postmaster: Option<Address>,
}

/// One page of a listing.
#[derive(Debug, Clone)]
pub struct Page<T> {
    /// Items in the order of the listing.
    pub items: Vec<T>,
    /// Value of `after` for the next page; `None` at the end.
    pub next: Option<String>,
}

/// A result that may be out of date: while the directory database is unavailable, lookups read the local
/// replica.
#[derive(Debug, Clone)]
pub struct MaybeStale<T> {
    /// The result.
    pub found: T,
    /// Whether the result is known to be current.
    pub is_current: bool,
}

/// The account or domain to which a script belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptOwner {
    /// An account.
    Account(AccountId),
    /// A domain. Its scripts filter the mail of all its accounts.
    Domain(DomainId),
}

impl From<AccountId> for ScriptOwner {
    fn from(account: AccountId) -> Self {
        Self::Account(account)
    }
}

impl From<DomainId> for ScriptOwner {
    fn from(domain: DomainId) -> Self {
        Self::Domain(domain)
    }
}

/// When a domain's script runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptStage {
    /// Before the scripts of the domain's accounts.
    Before,
    /// After the scripts of the domain's accounts, if those scripts keep the message.
    After,
}

/// The active scripts of a domain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DomainScripts {
    /// The script that runs before the scripts of the domain's accounts.
    pub before: Option<FilterScript>,
    /// The script that runs after the scripts of the domain's accounts.
    pub after: Option<FilterScript>,
}

/// A mail filter script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterScript {
    /// Its name, unique in its account or domain.
    pub name: String,
    /// Its text.
    pub text: String,
}

/// An entry in the list of an account's or domain's mail filter scripts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterScriptEntry {
    /// Its name.
    pub name: String,
    /// Length of its text in octets.
    pub octets: usize,
    /// For an account's script: whether it is active. For a domain's script: whether it runs before the
    /// scripts of the accounts.
    pub is_active: bool,
    /// Whether it is the domain's script that runs after the scripts of accounts.
    pub is_active_after: bool,
}
