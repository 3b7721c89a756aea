//! The parts of domains and accounts, and the other public types of the directory.

use serde::{Deserialize, Serialize};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Secret, Timestamp};

/// The state of a deleted domain. This struct is stored inside a record, so its fields must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainDeletion {
    /// When the domain is purged, by the store clock.
    pub(crate) due: Timestamp,
    /// Whether an undelete enables it.
    pub(crate) was_enabled: bool,
    pub(crate) was_default: bool,
    /// Whether its purge has begun, after which it cannot be undeleted.
    pub is_purging: bool,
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

/// What the users of a domain learn of their mail in quarantine, and what they may do with it. This enum is stored, so
/// the rules for changing [`FailureAction`] apply to it too. Each variant allows more than the one before.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "lowercase")]
pub enum QuarantineDigest {
    /// Only administrators see it.
    #[default]
    Off,
    /// Users see it, get a daily digest, and can ask for a release.
    Request,
    /// Users see it, get a daily digest, and release it themselves.
    Release,
}

sterna_storage_types::string_schema!(QuarantineDigest { "enum": ["off", "request", "release"] });

/// The language of a domain's digests. This enum is stored, so the rules for changing [`FailureAction`] apply to it too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub enum DigestLanguage {
    /// English.
    #[default]
    #[serde(rename = "en")]
    English,
    /// Simplified Chinese.
    #[serde(rename = "zh")]
    Chinese,
}

impl DigestLanguage {
    /// Returns its tag (RFC 5646).
    pub fn tag(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh",
        }
    }
}

sterna_storage_types::string_schema!(DigestLanguage { "enum": ["en", "zh"] });

/// A spam score in tenths of a point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tenths(pub u32);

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
    pub(crate) password: [u8; 16],
    pub(crate) sealed: Vec<u8>,
}

/// A user of an identity provider (OpenID Connect Core 1.0 §5.7).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalIdentity {
    /// The provider's URL: the claim `iss`.
    pub issuer: String,
    /// The provider's permanent id of the user: for most providers, the claim `sub`.
    pub subject: String,
}

/// An address that expands to other addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alias {
    /// The address.
    pub address: Address,
    /// Accounts, other aliases, or external addresses.
    pub targets: Vec<Address>,
    /// The targets that are named as its senders. `None` in an alias of Sterna 1.1 or earlier, which all its targets
    /// may send as.
    pub send_as: Option<Vec<Address>>,
}

impl Alias {
    /// Returns an alias without named senders.
    pub fn new(address: Address, targets: Vec<Address>) -> Self {
        Self { address, targets, send_as: Some(Vec::new()) }
    }

    /// Returns the targets that may send as the alias.
    pub fn senders(&self) -> &[Address] {
        Self::senders_among(&self.targets, self.send_as.as_deref())
    }

    /// Returns the named senders, or else a sole target.
    pub(crate) fn senders_among<'a>(targets: &'a [Address], named: Option<&'a [Address]>) -> &'a [Address] {
        named.filter(|_| targets.len() > 1).unwrap_or(targets)
    }

    /// Replaces the targets. Those that stay keep their right to send, and new ones get none.
    pub fn set_targets(&mut self, targets: Vec<Address>) {
        let has = |list: &[Address], one: &Address| list.iter().any(|it| it.lookup_key() == one.lookup_key());
        if !targets.iter().all(|target| has(&self.targets, target)) {
            self.send_as = Some(self.senders().to_vec());
        }
        self.send_as.iter_mut().for_each(|named| named.retain(|sender| has(&targets, sender)));
        self.targets = targets;
    }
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

/// A revision of the cluster's configuration.
#[derive(Debug, Clone)]
pub struct ConfigRevision {
    /// Counts from 1. The default, 0, stands for a cluster that has stored nothing.
    pub number: u64,
    /// Random. It tells apart the revisions that two separated regions have stored under one number.
    pub id: u64,
    /// When it was stored, by the wall clock.
    pub at: Timestamp,
    /// The account or token that has stored it, as in the audit log.
    pub author: String,
    /// What has made it.
    pub origin: ConfigOrigin,
    /// All values, including secrets. `None` if it cannot be decrypted or decoded. In the second case, only `number` is
    /// known.
    pub text: Option<Secret<String>>,
}

impl Default for ConfigRevision {
    fn default() -> Self {
        Self {
            number: 0,
            id: 0,
            at: Timestamp::from_secs(0),
            author: String::new(),
            origin: ConfigOrigin::Change,
            text: Some(Secret::default()),
        }
    }
}

/// The account or group for which queued mail to a local address is meant. It stays the same if the address gets another user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Addressee {
    /// The account that has the address, or the deleted one that had it last, until the address is released.
    Account(AccountId),
    /// No account has the address. The mail is for the first one that leaves it after this wall-clock time, if any does.
    After(Timestamp),
    /// The members of a group at the address, whoever they are at the delivery.
    Group,
}

impl Addressee {
    /// Returns the account, if it is known.
    pub fn account(self) -> Option<AccountId> {
        match self {
            Self::Account(account) => Some(account),
            Self::After(_) | Self::Group => None,
        }
    }
}

/// What has made a revision of the configuration. It is stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfigOrigin {
    /// A change of values.
    #[default]
    Change,
    /// A return to the revision with this number.
    Rollback(u64),
    /// The merge of a former primary region.
    Merge,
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

/// Who has chosen an account's password. It decides what ends with the password. This type is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub enum PasswordOrigin {
    /// It was imported, set by a release that did not record this, or reset by a recovery address of unknown origin.
    #[default]
    Unknown,
    /// The account's user.
    User,
    /// An administrator with mail access.
    Administrator,
    /// An administrator without mail access. That is possible only for the first password.
    Helpdesk,
    /// Somebody who knew a helpdesk's password, or one that followed it. That may be the helpdesk itself. A password
    /// that its user has called a given one counts as a helpdesk's.
    AfterHelpdesk,
}

impl PasswordOrigin {
    /// Returns whether an administrator without mail access may know the password.
    pub fn is_from_helpdesk(self) -> bool {
        matches!(self, Self::Helpdesk | Self::AfterHelpdesk)
    }

    /// Returns the origin of a password that is set by entering one of this origin.
    #[must_use]
    pub fn after_change(self) -> Self {
        match self {
            Self::Helpdesk | Self::AfterHelpdesk => Self::AfterHelpdesk,
            Self::Unknown | Self::User | Self::Administrator => Self::User,
        }
    }

    /// Like [`Self::after_change`], for a reset by the recovery address, which whoever chose this one may have entered.
    pub(crate) fn after_reset(self) -> Self {
        match self {
            Self::Unknown | Self::Administrator => Self::Unknown,
            Self::User | Self::Helpdesk | Self::AfterHelpdesk => self.after_change(),
        }
    }
}

/// Which filters, shares, Reply-To and Bcc a pause reaches. Each includes the earlier ones. This type is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum PauseScope {
    /// Those that the account has saved while its password was from an administrator with mail access.
    Given,
    /// All that no administrator has set.
    Unapproved,
    /// All, and the account's forwarding addresses.
    All,
}

impl PauseScope {
    /// Returns whether the pause reaches an object.
    pub fn reaches(self, maker: Maker) -> bool {
        match maker {
            Maker::GivenPassword => true,
            Maker::User => self >= Self::Unapproved,
            Maker::Administrator => self == Self::All,
        }
    }
}

/// Who has last saved a filter, a share, or a Reply-To and Bcc. This type is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub enum Maker {
    /// The account, or somebody unknown.
    #[default]
    User,
    /// The account, while its password had the origin [`PasswordOrigin::Administrator`].
    GivenPassword,
    /// An administrator in its own name.
    Administrator,
}

/// The state of an account's pauses, and of the notices to its owner. This struct is stored inside a record, so its
/// fields must not change.
#[derive(Debug, Clone, PartialEq, Eq, Default, serde::Serialize, serde::Deserialize)]
pub struct Review {
    /// The scope for [`Account::has_shares_to_pause`](super::Account::has_shares_to_pause).
    pub(crate) scope: Option<PauseScope>,
    /// The account's `withdrawn` after its last pause of [`PauseScope::All`].
    pub(crate) stolen: Option<Timestamp>,
    /// The forwarding addresses that are paused.
    pub forward: Vec<Address>,
    /// Number of pauses of which the owner has yet to be told.
    pub untold_pauses: u32,
    /// Digests of the outside addresses that get the account's mail, as far as the owner has been told of them.
    pub told_forwards: Vec<String>,
}
