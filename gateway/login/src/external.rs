//! Passwords that are kept outside of Sterna: in LDAP directories and SQL databases. Sterna never changes
//! them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use sterna_gateway_net::TlsError;
use sterna_storage_directory::{ALL_DOMAINS, Account, Directory};
use sterna_storage_types::{Cache, DomainName, Secret};

use super::given_password::GivenPassword;
use super::ldap::{Attempt, LdapAnswer, LdapConfig, LdapDirectory, LdapUser};
use super::metrics;
use super::password::{PasswordError, is_usable_hash};
use super::sql::{SqlConfig, SqlDirectory};

/// Maximum hashes of one LDAP entry that are verified. Each verification occupies a hashing thread.
const LDAP_HASHES: usize = 4;
/// Maximum number of cached successful logins. Each takes a few dozen octets.
pub(super) const LOGIN_CACHE_ENTRIES: u64 = 100_000;

/// How long the answer of LDAP or SQL whether a user exists is remembered. JMAP clients log in for each
/// request.
///
/// Past the limit: app passwords and API tokens of a removed user stop working.
pub(super) const EXTERNAL_USER_TTL: Duration = Duration::from_secs(30);

/// All configured directories. Each domain uses the first directory that serves it. LDAP directories are
/// considered before SQL databases.
pub(super) struct ExternalDirectories(Vec<Arc<Source>>);

/// One LDAP directory or SQL database, with all that this node knows about it. It lasts until its table changes.
pub(super) struct Source {
    /// Random, so that a changed table, or one that is added again, has another id.
    pub(super) id: u64,
    backend: Backend,
    /// Results of [`Self::has_user`], by the account's id and address.
    users: Cache<String, bool>,
    /// The number of missing users that keep their sessions.
    pub(super) spared_users: AtomicUsize,
}

enum Backend {
    Ldap(Box<LdapDirectory>),
    Sql(Box<SqlDirectory>),
}

impl ExternalDirectories {
    /// Takes over each directory of `previous` whose configuration is the same.
    pub(super) fn new(
        ldap: &[LdapConfig],
        sql: &[SqlConfig],
        previous: Option<&Self>,
    ) -> Result<Self, TlsError> {
        let previous = previous.map(Self::sources).unwrap_or_default();
        let mut sources = Vec::new();
        for config in ldap {
            let is_same = |backend: &Backend| matches!(backend, Backend::Ldap(old) if old.config() == config);
            sources.push(match previous.iter().find(|source| is_same(&source.backend)) {
                Some(source) => source.clone(),
                None => Source::new(Backend::Ldap(Box::new(LdapDirectory::new(config.clone())?))),
            });
        }
        for config in sql {
            let is_same = |backend: &Backend| matches!(backend, Backend::Sql(old) if old.config() == config);
            sources.push(match previous.iter().find(|source| is_same(&source.backend)) {
                Some(source) => source.clone(),
                None => Source::new(Backend::Sql(Box::new(SqlDirectory::new(config.clone())?))),
            });
        }
        Ok(Self(sources))
    }

    pub(super) fn sources(&self) -> &[Arc<Source>] {
        &self.0
    }

    /// Returns the names of the domains that have a directory.
    pub(super) fn domain_names(&self) -> BTreeSet<String> {
        let all = self.0.iter().any(|source| source.domains().is_empty()).then(|| ALL_DOMAINS.to_owned());
        self.0
            .iter()
            .flat_map(|source| source.domains())
            .map(|name| name.as_str().to_owned())
            .chain(all)
            .collect()
    }

    /// Returns the directory that checks passwords for this domain.
    pub(super) fn source_of(&self, domain: &DomainName) -> Option<&Arc<Source>> {
        self.0.iter().find(|source| source.serves(domain))
    }

    /// Returns the directory that checks the password of this account. It has none if its password is stored here.
    pub(super) fn password_source(&self, account: &Account) -> Option<&Arc<Source>> {
        self.source_of(account.address.domain()).filter(|_| account.password_hash.is_none())
    }

    /// Returns whether the source of accounts with this name is one of the LDAP directories.
    pub(super) fn is_source(&self, name: &str) -> bool {
        self.0.iter().any(|one| one.name() == Some(name))
    }

    /// Sets the metric to the sum of all [`Source::spared_users`].
    pub(super) fn report_spared_users(&self) {
        metrics::set_spared_users(
            self.0.iter().map(|source| source.spared_users.load(Ordering::Relaxed)).sum(),
        );
    }
}

impl Source {
    fn new(backend: Backend) -> Arc<Self> {
        let users =
            Cache::builder().max_capacity(LOGIN_CACHE_ENTRIES).time_to_live(EXTERNAL_USER_TTL).build();
        Arc::new(Self { id: rand::random(), backend, users, spared_users: AtomicUsize::new(0) })
    }

    /// An empty list of domains includes all domains.
    fn domains(&self) -> &[DomainName] {
        match &self.backend {
            Backend::Ldap(ldap) => &ldap.config().domains,
            Backend::Sql(sql) => &sql.config().domains,
        }
    }

    fn serves(&self, domain: &DomainName) -> bool {
        self.domains().is_empty() || self.domains().contains(domain)
    }

    /// Returns its name as a source of accounts, if accounts follow it.
    pub(super) fn name(&self) -> Option<&str> {
        match &self.backend {
            Backend::Ldap(ldap) => ldap.source(),
            Backend::Sql(_) => None,
        }
    }

    /// Returns whether [`Self::has_user`] can also ask about accounts that do not follow it.
    pub(super) fn can_search(&self) -> bool {
        !matches!(&self.backend, Backend::Ldap(ldap) if matches!(ldap.config().user, LdapUser::Name(_)))
    }

    /// Makes the next [`Self::has_user`] ask the directory again.
    pub(super) fn forget_user(&self, account: &Account) {
        self.users.invalidate(&user_key(account));
    }

    /// Returns whether the user exists and is not disabled, or `None` if no server answers. An LDAP directory
    /// without a search can be asked only about accounts that follow it, so the other users count as existing.
    pub(super) async fn has_user(&self, directory: &Directory, account: &Account) -> Option<bool> {
        let look_up = async {
            Ok::<_, PasswordError>(match self.ask(directory, account, None).await? {
                LdapAnswer::Checked(exists) => exists,
                LdapAnswer::Hashes(hashes) => hashes.iter().any(|hash| !is_locked(hash.expose())),
            })
        };
        self.users.try_load(user_key(account), look_up).await.ok()
    }

    /// Asks a server about the user. An SQL database always answers with hashes.
    async fn ask(
        &self,
        directory: &Directory,
        account: &Account,
        password: Option<&Secret<String>>,
    ) -> Result<LdapAnswer, PasswordError> {
        match &self.backend {
            Backend::Ldap(ldap) => {
                let id = followed_id(ldap, directory, account).await?;
                Box::pin(ldap.check(&account.address, Attempt { password, id: id.as_deref() })).await
            }
            Backend::Sql(sql) => Ok(LdapAnswer::Hashes(Vec::from_iter(sql.hash(&account.address).await?))),
        }
    }

    /// Returns `Some(true)` if the password is correct. Returns `Some(false)` if this node has compared the
    /// password with the account's hashes and found no match. Returns `None` if the password was not accepted
    /// and this node has computed no hash, for example after a failed LDAP bind. The caller then verifies a
    /// dummy hash, so that the refusal takes the usual time.
    pub(super) async fn check(
        &self,
        directory: &Directory,
        account: &Account,
        given: GivenPassword<'_>,
    ) -> Result<Option<bool>, PasswordError> {
        let address = &account.address;
        let mut hashes = match self.ask(directory, account, Some(given.password)).await? {
            LdapAnswer::Checked(is_right) => return Ok(is_right.then_some(true)),
            LdapAnswer::Hashes(hashes) => hashes,
        };
        hashes.retain(|hash| !is_locked(hash.expose()));
        if hashes.is_empty() {
            return Ok(None);
        }
        hashes.retain(|hash| is_usable_hash(hash.expose()));
        if hashes.is_empty() {
            // Meaning: the login of `account` gets a temporary error.
            // Remedy: store a supported hash in the database.
            tracing::warn!(account = %address, "cannot verify an external password hash: unknown kind, or too costly");
            return Err(PasswordError::Unchecked);
        }
        for hash in hashes.into_iter().take(LDAP_HASHES) {
            if given.matches(hash).await? {
                return Ok(Some(true));
            }
        }
        Ok(Some(false))
    }
}

fn user_key(account: &Account) -> String {
    format!("{} {}", account.id, account.address)
}

/// An account that this node looks up regularly.
pub(super) struct WatchedUser {
    /// Its domain, which decides on the LDAP directory or SQL database at each check.
    pub(super) domain: DomainName,
    /// Set while this node refuses its stored sessions, because the user was missing: the time of the last lookup.
    pub(super) refused: Option<Instant>,
}

impl WatchedUser {
    pub(super) fn new(account: &Account, is_refused: bool) -> Self {
        Self { domain: account.address.domain().clone(), refused: is_refused.then(Instant::now) }
    }
}

/// Returns the id of the entry that the account follows in this LDAP directory, if it follows one.
async fn followed_id(
    ldap: &LdapDirectory,
    directory: &Directory,
    account: &Account,
) -> Result<Option<String>, PasswordError> {
    let Some(source) = ldap.source() else { return Ok(None) };
    Box::pin(directory.id_in_source(account.id, source)).await.map_err(|_| PasswordError::Unchecked)
}

/// Returns whether the value stands for "no password", as in `shadow(5)`.
fn is_locked(hash: &str) -> bool {
    let hash = hash.strip_prefix('{').and_then(|rest| rest.split_once('}')).map_or(hash, |(_, value)| value);
    hash.is_empty() || hash.starts_with(['!', '*'])
}
