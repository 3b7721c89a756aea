//! Checks passwords against an LDAP directory (RFC 4511, RFC 4513 §5.1.3). Sterna either binds with the
//! user's name and password, or reads the user's password hashes. It also looks up whether a user still
//! exists.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ldap3::{Ldap, LdapResult, Scope, SearchEntry, SearchOptions, dn_escape, ldap_escape};
use rustls::ClientConfig;
use sterna_gateway_net::{TlsError, client_tls as tls};
use sterna_storage_types::{Address, DomainName, Secret, Timestamp};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::failover::Failover;
use super::ldap_transport;
use super::password::PasswordError;
use super::password_source::PasswordSource;
use super::placeholders::fill_in;

/// Maximum number of concurrent connections to an LDAP directory. Only logins that are not cached need a
/// connection.
const LDAP_CONNECTIONS: usize = 32;
/// Timeout for a password check by one LDAP server. Mail programs give up after about a minute, and several
/// servers may have to be tried.
const LDAP_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout for connecting, TLS included, if another server is left to try.
const LDAP_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum wait for a free connection. It outlasts a failover past two silent servers.
const LDAP_QUEUE_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum entries that the search of a login returns. Only an id can choose among several.
const LDAP_CANDIDATES: i32 = 20;
/// Maximum size of all responses for one login, which the library collects.
const LDAP_LOGIN_OCTETS: usize = 1 << 20;

/// Attributes that mark a user as disabled, in Active Directory, 389 Directory Server and OpenLDAP.
pub(super) const DISABLING_ATTRIBUTES: [&str; 4] =
    ["userAccountControl", "accountExpires", "nsAccountLock", "pwdAccountLockedTime"];
/// Attributes that show that an entry is a user of Active Directory. Its accounts can read them even where they
/// cannot read `userAccountControl`.
pub(super) const KIND_ATTRIBUTES: [&str; 3] = ["objectClass", "sAMAccountName", "sAMAccountType"];
/// The result code `noSuchObject`.
pub(super) const NO_SUCH_OBJECT: u32 = 32;

/// An LDAP directory, and the accounts that it checks passwords for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapConfig {
    /// Domains of the accounts that use this LDAP directory. An empty list means all domains.
    pub domains: Vec<DomainName>,
    /// URLs of the servers, in the order in which they are asked: `ldaps://HOST[:PORT]` or
    /// `ldap://HOST[:PORT]`.
    pub servers: Vec<String>,
    /// Whether `ldap://` connections switch to TLS before anything else is sent.
    pub starttls: bool,
    /// PEM file with a CA that is trusted in addition to the system's CAs.
    pub authority: Option<PathBuf>,
    /// How an account's name in the LDAP directory is determined.
    pub user: LdapUser,
    /// How entries are identified, if accounts follow this directory.
    pub ids: Option<LdapIds>,
}

/// The stable ids of a directory that accounts follow. A login checks the id, so that an entry that
/// has taken over an address cannot open the mailbox of the address's former owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapIds {
    /// Name of the source.
    pub source: String,
    /// Attributes with the id. The first that an entry has counts.
    pub attributes: Vec<String>,
    /// Base DN of the users that accounts follow.
    pub base: String,
    /// DN that may read the ids, and its password; `None` for an anonymous search.
    pub reader: Option<(String, PasswordSource)>,
}

/// Returns an id as text. A binary one, such as `objectGUID`, becomes hexadecimal.
pub fn ldap_id_text(id: &[u8]) -> String {
    match id.iter().all(u8::is_ascii_graphic) {
        true => String::from_utf8_lossy(id).into_owned(),
        false => data_encoding::HEXLOWER.encode(id),
    }
}

/// What to ask an LDAP directory about a user.
#[derive(Clone, Copy)]
pub(super) struct Attempt<'a> {
    /// The password to check; `None` asks only whether the user exists and is enabled.
    pub(super) password: Option<&'a Secret<String>>,
    /// The id that the user's entry must have.
    pub(super) id: Option<&'a str>,
}

/// How an account is named in an LDAP directory. In the strings, `{address}`, `{local}` and `{domain}` stand
/// for the account's address and its parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LdapUser {
    /// The name is built from this template.
    Name(String),
    /// The name is found by a search, which must return exactly one entry, or the one that the account follows.
    Search {
        /// Base DN of the search.
        base: String,
        /// Filter (RFC 4515).
        filter: String,
        /// DN to bind as for the search, and that DN's password; `None` for an anonymous search.
        reader: Option<(String, PasswordSource)>,
        /// Attribute that contains the password hashes. If it is set, Sterna reads the hashes and verifies
        /// the password itself. If it is `None`, Sterna checks the password by binding as the user.
        hash_attribute: Option<String>,
    },
}

/// The LDAP directory's answer to a password check.
pub(super) enum LdapAnswer {
    /// The directory has checked the password; `true` if it is correct.
    Checked(bool),
    /// The password is correct if it matches one of these hashes.
    Hashes(Vec<Secret<String>>),
}

/// An LDAP directory in use, created from an [`LdapConfig`].
pub(super) struct LdapDirectory {
    config: LdapConfig,
    tls: Arc<ClientConfig>,
    /// One permit for each connection.
    connections: Semaphore,
    failover: Failover,
    /// Whether the log has said that `userAccountControl` cannot be read.
    has_warned: AtomicBool,
}

impl LdapDirectory {
    pub(super) fn new(config: LdapConfig) -> Result<Self, TlsError> {
        let tls = tls::verified(config.authority.as_deref())?;
        Ok(Self {
            config,
            tls,
            connections: Semaphore::new(LDAP_CONNECTIONS),
            failover: Failover::default(),
            has_warned: AtomicBool::new(false),
        })
    }

    pub(super) fn config(&self) -> &LdapConfig {
        &self.config
    }

    /// Returns the name of the source, if accounts follow this directory.
    pub(super) fn source(&self) -> Option<&str> {
        self.config.ids.as_ref().map(|ids| ids.source.as_str())
    }

    /// Asks the directory about a user. Tries the next server if one does not answer, and fails if none answers.
    /// Without a search and an id, the directory cannot be asked whether a user exists, so all users do.
    pub(super) async fn check(
        &self,
        address: &Address,
        attempt: Attempt<'_>,
    ) -> Result<LdapAnswer, PasswordError> {
        if attempt.password.is_none() && attempt.id.is_none() && matches!(self.config.user, LdapUser::Name(_))
        {
            return Ok(LdapAnswer::Checked(true));
        }
        let Ok(Ok(_permit)) = timeout(LDAP_QUEUE_TIMEOUT, self.connections.acquire()).await else {
            // Meaning: the login gets a temporary error.
            // Remedy: check why the LDAP server is slow.
            tracing::warn!("cannot check a password: all LDAP connections are in use");
            return Err(PasswordError::Unchecked);
        };
        let order = self.failover.order(self.config.servers.len());
        for index in &order {
            let server = &self.config.servers[*index];
            let connect_timeout =
                if order.last() == Some(index) { LDAP_TIMEOUT } else { LDAP_CONNECT_TIMEOUT };
            let reason =
                match timeout(LDAP_TIMEOUT, self.ask(server, connect_timeout, address, attempt)).await {
                    Ok(Ok(answer)) => {
                        self.failover.answered(&order, *index);
                        return Ok(answer);
                    }
                    Ok(Err(reason)) => reason,
                    Err(_) => "timed out".to_owned(),
                };
            // Meaning: the next server is tried; after the last, the login gets a temporary error.
            // Remedy: see `reason`; check `server`.
            tracing::warn!(server, reason, "LDAP server cannot check a password");
        }
        Err(PasswordError::Unchecked)
    }

    async fn ask(
        &self,
        server: &str,
        connect_timeout: Duration,
        address: &Address,
        attempt: Attempt<'_>,
    ) -> Result<LdapAnswer, String> {
        let text = |error: ldap3::LdapError| error.to_string();
        let mut ldap =
            connect(&self.config, self.tls.clone(), server, connect_timeout, LDAP_LOGIN_OCTETS).await?;
        let followed =
            self.config.ids.as_ref().zip(attempt.id).map(|(ids, id)| Followed { ids, id, address });
        let name = match (&self.config.user, followed) {
            (LdapUser::Name(rule), None) => bind_name(rule, address),
            (LdapUser::Name(rule), Some(followed)) => match Box::pin(followed.find(&mut ldap, rule)).await? {
                Some(entry) if !is_disabled(&entry) => entry.dn,
                _ => return Ok(LdapAnswer::Checked(false)),
            },
            (LdapUser::Search { base, filter, reader, hash_attribute }, _) => {
                bind_reader(&mut ldap, reader.as_ref()).await?;
                let filter = fill_in(filter, address, ldap_escape);
                ldap.with_search_options(SearchOptions::new().sizelimit(LDAP_CANDIDATES));
                let attribute = hash_attribute.as_deref().unwrap_or("1.1");
                let mut wanted = vec![attribute];
                if attempt.password.is_none() {
                    wanted.extend(DISABLING_ATTRIBUTES);
                    wanted.extend(KIND_ATTRIBUTES);
                }
                wanted.extend(followed.map(Followed::attributes).unwrap_or_default());
                let found = ldap.search(base, Scope::Subtree, &filter, wanted).await.map_err(text)?;
                let entries = found.0.into_iter().filter(|entry| !entry.is_ref());
                let mut entries: Vec<SearchEntry> = entries.map(SearchEntry::construct).collect();
                let entry = match (followed, entries.len()) {
                    (_, 0) => return found.1.success().map(|_| LdapAnswer::Checked(false)).map_err(text),
                    (Some(followed), _) => followed.among(entries),
                    (None, 1) => entries.pop(),
                    (None, _) => return Err(format!("{filter} finds more than one entry")),
                };
                let Some(entry) = entry.filter(|entry| !is_disabled(entry)) else {
                    return Ok(LdapAnswer::Checked(false));
                };
                if attempt.password.is_none()
                    && self.config.ids.is_none()
                    && hides_state(&entry)
                    && !self.has_warned.swap(true, Ordering::Relaxed)
                {
                    // Meaning: `entry` looks like a user of Active Directory, but lacks the attribute. It is
                    // logged once.
                    // Remedy: [let `search_login` read it](docs/admin/directories.md#directory-sync).
                    tracing::warn!(
                        entry = entry.dn,
                        "cannot read userAccountControl, disabled users keep their credentials"
                    );
                }
                if hash_attribute.is_some() {
                    let _ = ldap.unbind().await;
                    return hashes(entry, attribute);
                }
                entry.dn
            }
        };
        let Some(password) = attempt.password else {
            let _ = ldap.unbind().await;
            return Ok(LdapAnswer::Checked(true));
        };
        let bound = ldap.simple_bind(&name, password.expose()).await.map_err(text)?;
        let _ = ldap.unbind().await;
        judge(&bound, &name).map(LdapAnswer::Checked)
    }
}

/// Fills in the template of [`LdapUser::Name`]. Active Directory accepts an address (the userPrincipalName) or
/// `DOMAIN\name` in place of a distinguished name.
fn bind_name(rule: &str, address: &Address) -> String {
    match rule.contains('=') {
        true => fill_in(rule, address, dn_escape),
        false => fill_in(rule, address, |value| value),
    }
}

/// The entry that an account follows. No other entry may open the account.
#[derive(Clone, Copy)]
struct Followed<'a> {
    ids: &'a LdapIds,
    id: &'a str,
    /// The account's address.
    address: &'a Address,
}

impl<'a> Followed<'a> {
    fn attributes(self) -> Vec<&'a str> {
        self.ids.attributes.iter().map(String::as_str).collect()
    }

    /// Returns the entry, if the template names it. A name that is no DN may stand for several entries, and not
    /// every server reveals which one a bind has chosen. So the caller binds with this entry's DN.
    async fn find(self, ldap: &mut Ldap, rule: &str) -> Result<Option<SearchEntry>, String> {
        bind_reader(ldap, self.ids.reader.as_ref()).await?;
        let name = bind_name(rule, self.address);
        let (base, scope, filter) = if rule.contains('=') {
            (name.as_str(), Scope::Base, "(objectClass=*)".to_owned())
        } else {
            let login = name.split_once('\\').map_or(name.as_str(), |(_, login)| login);
            let login = ldap_escape(login.rsplit_once('@').map_or(login, |(local, _)| local));
            let whole = ldap_escape(name.as_str());
            let filter = format!("(|(userPrincipalName={whole})(sAMAccountName={login})(mail={whole}))");
            (self.ids.base.as_str(), Scope::Subtree, filter)
        };
        let mut wanted = self.attributes();
        wanted.extend(DISABLING_ATTRIBUTES);
        let found = ldap.search(base, scope, &filter, wanted).await.map_err(|error| error.to_string())?;
        if found.1.rc != NO_SUCH_OBJECT {
            found.1.success().map_err(|error| error.to_string())?;
        }
        let entries = found.0.into_iter().filter(|entry| !entry.is_ref());
        Ok(self.among(entries.map(SearchEntry::construct).collect()))
    }

    /// Returns the entry that has the id, without the attributes for ids.
    fn among(self, mut entries: Vec<SearchEntry>) -> Option<SearchEntry> {
        let attributes = self.attributes();
        let found =
            entries.iter_mut().position(|entry| take_id(entry, &attributes).as_deref() == Some(self.id));
        if let (None, Some(other)) = (found, entries.first()) {
            // Meaning: `entry` has the address of another user's account.
            // Remedy: see [directory sync](docs/reference/rare-administration.md#problems-of-a-sync).
            tracing::warn!(account = %self.address, entry = other.dn, "login refused: the account follows another LDAP entry");
        }
        found.map(|position| entries.swap_remove(position))
    }
}

/// Removes these attributes from an entry, and returns the id in the first that it had.
fn take_id(entry: &mut SearchEntry, attributes: &[&str]) -> Option<String> {
    let mut id = None;
    for attribute in attributes {
        let texts = entry.attrs.extract_if(|name, _| name.eq_ignore_ascii_case(attribute));
        let mut values: Vec<Vec<u8>> = texts.flat_map(|(_, values)| values).map(String::into_bytes).collect();
        let binary = entry.bin_attrs.extract_if(|name, _| name.eq_ignore_ascii_case(attribute));
        values.extend(binary.flat_map(|(_, values)| values));
        id = id.or(values.first().map(|value| ldap_id_text(value)));
    }
    id
}

/// Opens a connection to one of the directory's servers. All its responses together may have `total_octets`.
pub(super) async fn connect(
    config: &LdapConfig,
    tls: Arc<ClientConfig>,
    server: &str,
    connect_timeout: Duration,
    total_octets: usize,
) -> Result<Ldap, String> {
    let opening = Box::pin(ldap_transport::open(server, tls, config.starttls, total_octets));
    timeout(connect_timeout, opening)
        .await
        .map_err(|_| "timed out".to_owned())?
        .map_err(|error| error.to_string())
}

/// Binds as the DN for searches. Without a DN, the connection stays anonymous.
pub(super) async fn bind_reader(
    ldap: &mut Ldap,
    reader: Option<&(String, PasswordSource)>,
) -> Result<(), String> {
    let Some((name, source)) = reader else { return Ok(()) };
    let password = source.read().await.map_err(|error| format!("{source}: {error}"))?;
    let bound = ldap.simple_bind(name, password.expose()).await.and_then(LdapResult::success);
    bound.map(drop).map_err(|error| format!("cannot bind as {name}: {error}"))
}

/// Returns whether an administrator has disabled the entry, or has set an end date that has passed. A lockout
/// after wrong passwords does not count, because anyone can cause one.
pub(super) fn is_disabled(entry: &SearchEntry) -> bool {
    /// The flag ACCOUNTDISABLE of Active Directory.
    const DISABLED: u32 = 2;
    let mut values =
        entry.attrs.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value)));
    values.any(|(name, value)| match name.to_ascii_lowercase().as_str() {
        "useraccountcontrol" => value.parse::<u32>().is_ok_and(|flags| flags & DISABLED != 0),
        "accountexpires" => value.parse().is_ok_and(has_expired),
        "nsaccountlock" => value.eq_ignore_ascii_case("true"),
        "pwdaccountlockedtime" => value == "000001010000Z",
        _ => false,
    })
}

/// Returns whether the entry is a user of Active Directory without `userAccountControl`. All such users have the
/// attribute, so the reader lacks the permission, and cannot tell whether the user is disabled.
pub(super) fn hides_state(entry: &SearchEntry) -> bool {
    let values = |wanted: &str| {
        entry.attrs.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, values)| values)
    };
    let is_user = values("objectClass").into_iter().flatten().any(|class| class.eq_ignore_ascii_case("user"));
    (is_user || values("sAMAccountName").is_some() || values("sAMAccountType").is_some())
        && values("userAccountControl").is_none()
}

/// Returns whether a value of `accountExpires` is in the past. It counts 100 ns since 1601; 0 means never.
fn has_expired(ticks: i64) -> bool {
    const SECONDS_BEFORE_1970: i64 = 11_644_473_600;
    ticks > 0 && ticks / 10_000_000 - SECONDS_BEFORE_1970 <= Timestamp::now().as_secs()
}

/// Returns the password hashes in the entry. A missing attribute is an error and does not count as a wrong
/// password. The attribute may exist: a server omits it if the DN used for the search has no permission to
/// read it.
fn hashes(entry: SearchEntry, attribute: &str) -> Result<LdapAnswer, String> {
    let is_hash = |name: &str| {
        !DISABLING_ATTRIBUTES.iter().chain(&KIND_ATTRIBUTES).any(|other| other.eq_ignore_ascii_case(name))
    };
    let values = entry.attrs.into_iter().filter(|(name, _)| is_hash(name)).flat_map(|(_, values)| values);
    let hashes: Vec<_> = values.map(Secret::new).collect();
    match hashes.is_empty() {
        true => Err(format!(
            "{} has no attribute {attribute}, or search_login lacks permission to read it",
            entry.dn
        )),
        false => Ok(LdapAnswer::Hashes(hashes)),
    }
}

/// Returns whether the result of a bind accepts the password (RFC 4511 §4.1.9). Fails for result codes that
/// neither accept nor refuse the login.
fn judge(bound: &LdapResult, name: &str) -> Result<bool, String> {
    const CONSTRAINT_VIOLATION: u32 = 19;
    const INAPPROPRIATE_AUTHENTICATION: u32 = 48;
    const INVALID_CREDENTIALS: u32 = 49;
    const INSUFFICIENT_ACCESS: u32 = 50;
    const UNWILLING_TO_PERFORM: u32 = 53;
    match bound.rc {
        0 => Ok(true),
        INVALID_CREDENTIALS | NO_SUCH_OBJECT => Ok(false),
        // The user is locked or disabled in the LDAP directory, or the password has expired.
        CONSTRAINT_VIOLATION | INAPPROPRIATE_AUTHENTICATION | INSUFFICIENT_ACCESS | UNWILLING_TO_PERFORM => {
            tracing::info!(name, code = bound.rc, reason = bound.text, "LDAP server refuses a login");
            Ok(false)
        }
        code => Err(format!("result {code}: {}", bound.text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disabled_entries_are_recognized() {
        for (name, value, expected) in [
            ("userAccountControl", "514", true),
            ("userAccountControl", "512", false),
            ("nsAccountLock", "TRUE", true),
            ("nsaccountlock", "false", false),
            ("pwdAccountLockedTime", "000001010000Z", true),
            ("pwdAccountLockedTime", "20270131140512Z", false),
        ] {
            let attrs = [(name.to_owned(), vec![value.to_owned()])].into();
            let entry = SearchEntry { dn: String::new(), attrs, bin_attrs: [].into() };
            assert_eq!(is_disabled(&entry), expected, "{name}: {value}");
        }
    }

    #[test]
    fn user_names_are_escaped() {
        let address = Address::new("a,b)(*", "example.org".parse().expect("a name")).expect("an address");
        let name = fill_in("uid={local},dc={domain},x={y}", &address, dn_escape);
        assert_eq!(name, "uid=a\\2cb)(*,dc=example.org,x={y}");
        let filter = fill_in("(&(mail={address})(objectClass=*))", &address, ldap_escape);
        assert_eq!(filter, "(&(mail=a,b\\29\\28\\2a@example.org)(objectClass=*))");
    }

    #[tokio::test(start_paused = true)]
    async fn silent_servers_delay_logins_for_limited_time() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let servers = vec![format!("ldaps://{}", silent.local_addr().expect("bound")); 2];
        let user = LdapUser::Name("{address}".into());
        let config =
            LdapConfig { domains: Vec::new(), servers, starttls: false, authority: None, user, ids: None };
        let directory = LdapDirectory::new(config).expect("valid");
        let address = "ann@a.example".parse().expect("an address");
        let password = Secret::new("secret".to_owned());
        let began = tokio::time::Instant::now();
        let checks = (0..10 * LDAP_CONNECTIONS)
            .map(|_| directory.check(&address, Attempt { password: Some(&password), id: None }));
        let results = futures::future::join_all(checks).await;
        assert!(results.iter().all(|result| matches!(result, Err(PasswordError::Unchecked))));
        assert!(began.elapsed().as_secs() <= 30, "{:?}", began.elapsed());
    }
}
