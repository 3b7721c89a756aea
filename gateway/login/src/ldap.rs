//! Checks passwords against an LDAP directory (RFC 4511, RFC 4513 §5.1.3). Sterna either binds with the
//! user's name and password, or reads the user's password hashes. It also looks up whether a user still
//! exists.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ldap3::{
    Ldap, LdapConnAsync, LdapConnSettings, LdapResult, Scope, SearchEntry, SearchOptions, dn_escape,
    ldap_escape,
};
use rustls::ClientConfig;
use sterna_gateway_net::{TlsError, client_tls as tls};
use sterna_storage_types::{Address, DomainName, Secret};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::failover::Failover;
use super::password::PasswordError;
use super::password_file;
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

/// Attributes that mark a user as disabled, in Active Directory, 389 Directory Server and OpenLDAP.
pub(super) const DISABLING_ATTRIBUTES: [&str; 3] =
    ["userAccountControl", "nsAccountLock", "pwdAccountLockedTime"];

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

/// The stable ids of a directory that accounts follow. A login with a search checks the id, so that an entry that
/// has taken over an address cannot open the mailbox of the address's former owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LdapIds {
    /// Name of the source.
    pub source: String,
    /// Attributes with the id. The first that an entry has counts.
    pub attributes: Vec<String>,
}

/// Returns an id as text. A binary one, such as `objectGUID`, becomes hexadecimal.
pub fn ldap_id_text(id: &[u8]) -> String {
    match id.iter().all(u8::is_ascii_graphic) {
        true => String::from_utf8_lossy(id).into_owned(),
        false => data_encoding::HEXLOWER.encode(id),
    }
}

/// A password to check, and the id that the user's entry must have.
#[derive(Clone, Copy)]
pub(super) struct Attempt<'a> {
    pub(super) password: &'a Secret<String>,
    pub(super) id: Option<&'a str>,
}

/// How an account is named in an LDAP directory. In the strings, `{address}`, `{local}` and `{domain}` stand
/// for the account's address and its parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LdapUser {
    /// The name is built from this template.
    Name(String),
    /// The name is found by a search, which must return exactly one entry.
    Search {
        /// Base DN of the search.
        base: String,
        /// Filter (RFC 4515).
        filter: String,
        /// DN to bind as for the search, and a file with that DN's password; `None` for an anonymous search.
        reader: Option<(String, PathBuf)>,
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
}

impl LdapDirectory {
    pub(super) fn new(config: LdapConfig) -> Result<Self, TlsError> {
        let tls = tls::verified(config.authority.as_deref())?;
        Ok(Self { config, tls, connections: Semaphore::new(LDAP_CONNECTIONS), failover: Failover::default() })
    }

    /// Returns the domains that this LDAP directory serves. An empty list means all domains.
    pub(super) fn domains(&self) -> &[DomainName] {
        &self.config.domains
    }

    /// Returns the name of the source, if accounts follow this directory.
    pub(super) fn source(&self) -> Option<&str> {
        self.config.ids.as_ref().map(|ids| ids.source.as_str())
    }

    /// Asks the directory to check a password. Tries the next server if one does not answer, and fails if
    /// none answers.
    pub(super) async fn check(
        &self,
        address: &Address,
        attempt: Attempt<'_>,
    ) -> Result<LdapAnswer, PasswordError> {
        self.ask_any(address, Some(attempt)).await
    }

    /// Like [`Self::check`], without a password: `Checked(true)` means that the search finds an enabled user,
    /// or that no search is configured.
    pub(super) async fn look_up(&self, address: &Address) -> Result<LdapAnswer, PasswordError> {
        match self.config.user {
            LdapUser::Name(_) => Ok(LdapAnswer::Checked(true)),
            LdapUser::Search { .. } => self.ask_any(address, None).await,
        }
    }

    async fn ask_any(
        &self,
        address: &Address,
        attempt: Option<Attempt<'_>>,
    ) -> Result<LdapAnswer, PasswordError> {
        let Ok(Ok(_permit)) = timeout(LDAP_QUEUE_TIMEOUT, self.connections.acquire()).await else {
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
            tracing::warn!(server, reason, "LDAP server cannot check a password");
        }
        Err(PasswordError::Unchecked)
    }

    async fn ask(
        &self,
        server: &str,
        connect_timeout: Duration,
        address: &Address,
        attempt: Option<Attempt<'_>>,
    ) -> Result<LdapAnswer, String> {
        let text = |error: ldap3::LdapError| error.to_string();
        let mut ldap = connect(&self.config, self.tls.clone(), server, connect_timeout).await?;
        let name = match &self.config.user {
            // Active Directory accepts an address (the userPrincipalName) in place of a distinguished name.
            LdapUser::Name(rule) if !rule.contains('=') => fill_in(rule, address, |value| value),
            LdapUser::Name(rule) => fill_in(rule, address, dn_escape),
            LdapUser::Search { base, filter, reader, hash_attribute } => {
                bind_reader(&mut ldap, reader.as_ref()).await?;
                let filter = fill_in(filter, address, ldap_escape);
                ldap.with_search_options(SearchOptions::new().sizelimit(2));
                let attribute = hash_attribute.as_deref().unwrap_or("1.1");
                let mut wanted = vec![attribute];
                if attempt.is_none() {
                    wanted.extend(DISABLING_ATTRIBUTES);
                }
                let id = attempt.and_then(|attempt| attempt.id);
                let id_attributes: Vec<&str> = match (&self.config.ids, id) {
                    (Some(ids), Some(_)) => ids.attributes.iter().map(String::as_str).collect(),
                    _ => Vec::new(),
                };
                wanted.extend(&id_attributes);
                let found = ldap.search(base, Scope::Subtree, &filter, wanted).await.map_err(text)?;
                let entries = found.0.into_iter().filter(|entry| !entry.is_ref());
                let mut entries = entries.map(SearchEntry::construct);
                let mut first = entries.next();
                let found_id = first.as_mut().and_then(|entry| take_id(entry, &id_attributes));
                match (first, entries.next()) {
                    (Some(entry), None) if found_id.is_some_and(|found| Some(found.as_str()) != id) => {
                        tracing::warn!(account = %address, entry = entry.dn, "login refused: the account follows another LDAP entry");
                        return Ok(LdapAnswer::Checked(false));
                    }
                    (Some(entry), None) if is_disabled(&entry) => return Ok(LdapAnswer::Checked(false)),
                    (Some(entry), None) if hash_attribute.is_some() => {
                        let _ = ldap.unbind().await;
                        return hashes(entry, attribute);
                    }
                    (Some(entry), None) => entry.dn,
                    (None, _) => return found.1.success().map(|_| LdapAnswer::Checked(false)).map_err(text),
                    (Some(_), Some(_)) => return Err(format!("{filter} finds more than one entry")),
                }
            }
        };
        let Some(Attempt { password, .. }) = attempt else {
            let _ = ldap.unbind().await;
            return Ok(LdapAnswer::Checked(true));
        };
        let bound = ldap.simple_bind(&name, password.expose()).await.map_err(text)?;
        let _ = ldap.unbind().await;
        judge(&bound, &name).map(LdapAnswer::Checked)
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

/// Opens a connection to one of the directory's servers.
pub(super) async fn connect(
    config: &LdapConfig,
    tls: Arc<ClientConfig>,
    server: &str,
    connect_timeout: Duration,
) -> Result<Ldap, String> {
    let settings = LdapConnSettings::new()
        .set_conn_timeout(connect_timeout)
        .set_starttls(config.starttls && server.starts_with("ldap:"))
        .set_config(tls);
    let (connection, ldap) =
        LdapConnAsync::with_settings(settings, server).await.map_err(|error| error.to_string())?;
    ldap3::drive!(connection);
    Ok(ldap)
}

/// Binds as the DN for searches, with the password in its file. Without a DN, the connection stays anonymous.
pub(super) async fn bind_reader(ldap: &mut Ldap, reader: Option<&(String, PathBuf)>) -> Result<(), String> {
    let Some((name, file)) = reader else { return Ok(()) };
    let password = password_file::read(file).await;
    let password = password.map_err(|error| format!("{}: {error}", file.display()))?;
    let bound = ldap.simple_bind(name, password.expose()).await.and_then(LdapResult::success);
    bound.map(drop).map_err(|error| format!("cannot bind as {name}: {error}"))
}

/// Returns whether an administrator has disabled the entry. A lockout after wrong passwords does not count,
/// because anyone can cause one.
pub(super) fn is_disabled(entry: &SearchEntry) -> bool {
    /// The flag ACCOUNTDISABLE of Active Directory.
    const DISABLED: u32 = 2;
    let mut values =
        entry.attrs.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value)));
    values.any(|(name, value)| match name.to_ascii_lowercase().as_str() {
        "useraccountcontrol" => value.parse::<u32>().is_ok_and(|flags| flags & DISABLED != 0),
        "nsaccountlock" => value.eq_ignore_ascii_case("true"),
        "pwdaccountlockedtime" => value == "000001010000Z",
        _ => false,
    })
}

/// Returns the password hashes in the entry. A missing attribute is an error and does not count as a wrong
/// password. The attribute may exist: a server omits it if the DN used for the search has no permission to
/// read it.
fn hashes(entry: SearchEntry, attribute: &str) -> Result<LdapAnswer, String> {
    let is_hash = |name: &str| !DISABLING_ATTRIBUTES.iter().any(|other| other.eq_ignore_ascii_case(name));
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
    const NO_SUCH_OBJECT: u32 = 32;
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
            .map(|_| directory.check(&address, Attempt { password: &password, id: None }));
        let results = futures::future::join_all(checks).await;
        assert!(results.iter().all(|result| matches!(result, Err(PasswordError::Unchecked))));
        assert!(began.elapsed().as_secs() <= 30, "{:?}", began.elapsed());
    }
}
