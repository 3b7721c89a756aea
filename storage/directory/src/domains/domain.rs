//! Creates, changes, deletes and lists domains and alias domains.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::{Address, DomainId, DomainName, Error, Result, Timestamp, boxed};

use super::{companies, dkim_tasks};
use crate::age_limit::AGE_LIMITS;
use crate::change_log;
use crate::model::{AliasDomain, DkimKey, Domain, DomainRelay, Page, ScriptStage};
use crate::records::{CacheKey, DomainRecord, NameRecord, SettingsRecord};
use crate::referrers;
use crate::store::{Directory, settings_in};
use crate::tables::{
    ACTIVE_DOMAIN_SCRIPTS, ADDRESSES, ALIAS_DOMAIN_NAMES, DELETED_DOMAINS, DOMAIN_ACCOUNTS, DOMAIN_LOGOS,
    DOMAIN_NAMES, DOMAINS, GROUP_MEMBERSHIPS, GROUPS, KEY_USERS, LEFT_ADDRESSES, MEMBER_TOKENS,
    PERSONAL_ALIAS_OWNERS, RESTORABLE_DOMAINS, SCIM_ENDPOINTS, SETTINGS, domain_in_shard, scripts_of,
};

/// Maximum DKIM keys of a domain: current and previous ones for two algorithms, and spare ones for a
/// rotation.
///
/// Past the limit: the admin API rejects the key: `413`.
pub const DKIM_KEYS: usize = 8;
/// Time after the creation of a domain at which DNS is first asked for its DKIM keys.
///
/// Past the limit: the first lookup begins.
const DKIM_FIRST_LOOK: Duration = Duration::from_secs(60);
/// Maximum rules of a domain. The rules and the domain's DKIM keys together fit into
/// `DIRECTORY_RECORD_OCTETS`.
///
/// Past the limit: the admin API rejects the rules of the domain: `413`.
pub(crate) const MAIL_RULES: usize = 100;
/// Maximum rules of a domain that copy or redirect. Each can make a further message of every message.
///
/// Past the limit: the admin API rejects the rules of the domain: `413`.
const TARGET_RULES: usize = 10;
/// Maximum alias domains of a domain. They are all deleted with it in one transaction.
///
/// Past the limit: the admin API rejects the domain alias: `413`.
pub(crate) const ALIAS_DOMAINS: usize = 1000;

/// Properties of a new domain.
#[derive(Debug, Clone)]
pub struct NewDomain {
    /// Its name.
    pub name: DomainName,
    /// See [`Domain::catch_all`].
    pub catch_all: Option<Address>,
    /// See [`Domain::contact`].
    pub contact: Option<Address>,
    /// See [`Domain::quota_octets`].
    pub quota_octets: Option<u64>,
    /// See [`Domain::dkim`].
    pub dkim: Vec<DkimKey>,
    /// See [`Domain::relay`].
    pub relay: Option<DomainRelay>,
}

impl NewDomain {
    /// Returns a new domain with this name and defaults for all other properties.
    pub fn named(name: DomainName) -> Self {
        Self { name, catch_all: None, contact: None, quota_octets: None, dkim: Vec::new(), relay: None }
    }
}

#[boxed]
impl Directory {
    /// Creates a domain. The first domain becomes the default domain for login names without `@`. Fails with
    /// `Exists` if the name is a domain or alias domain already.
    pub async fn create_domain(&self, new: NewDomain) -> Result<Arc<Domain>> {
        let domain = Domain {
            catch_all: new.catch_all,
            contact: new.contact,
            quota_octets: new.quota_octets.filter(|octets| *octets > 0),
            dkim: new.dkim,
            relay: new.relay,
            ..Domain::new(DomainId(self.new_id().await?), new.name, Timestamp::now())
        };
        check(&domain)?;
        let id = domain.id;
        let has_keys = domain.dkim_keys().count() > 0;
        self.change(async |tx| {
            claim_name(tx, &domain.name, &NameRecord::Domain(id.0)).await?;
            let record = self.shared.encode_domain(&domain, None)?;
            referrers::write(tx, DOMAINS.key(id), Some(record)).await?;
            domain_in_shard(id).set(tx, &());
            if has_keys {
                dkim_tasks::schedule(tx, id, DKIM_FIRST_LOOK).await?;
            }
            let mut touched = vec![CacheKey::Name(domain.name.clone()), CacheKey::Domain(id)];
            if replace_default(tx, None, Some(id)).await? {
                touched.push(CacheKey::Settings);
            }
            change_log::append(tx, touched).await
        })
        .await?;
        Ok(Arc::new(domain))
    }

    /// Changes a domain by calling `update` on it. Changes to the id, name and creation time are ignored.
    pub async fn update_domain(
        &self,
        name: &DomainName,
        update: impl Fn(&mut Domain) -> Result<()> + Send + Sync,
    ) -> Result<Arc<Domain>> {
        self.update_domain_erased(name, &update).await
    }

    #[boxed]
    async fn update_domain_erased(
        &self,
        name: &DomainName,
        update: &(dyn Fn(&mut Domain) -> Result<()> + Send + Sync),
    ) -> Result<Arc<Domain>> {
        self.change(async |tx| {
            let id = self.write_domain_update(tx, name, update).await?.id;
            change_log::append(tx, vec![CacheKey::Domain(id)]).await
        })
        .await?;
        self.domain(name).await?.ok_or_else(|| missing(name))
    }

    /// Returns the result of [`Self::update_domain`], or its error, and stores nothing.
    pub async fn preview_domain(
        &self,
        name: &DomainName,
        update: &(dyn Fn(&mut Domain) -> Result<()> + Send + Sync),
    ) -> Result<Arc<Domain>> {
        Ok(Arc::new(self.write_domain_update(&mut self.shared.database.begin(), name, update).await?))
    }

    #[boxed]
    pub(crate) async fn write_domain_update(
        &self,
        tx: &mut Transaction,
        name: &DomainName,
        update: &(dyn Fn(&mut Domain) -> Result<()> + Send + Sync),
    ) -> Result<Domain> {
        let id = domain_in(tx, name).await?;
        let value = tx.get(&DOMAINS.key(id)).await?.ok_or_else(|| missing(name))?;
        let before = self.shared.decode_domain(&value)?;
        self.precondition.check("the domain", &before)?;
        let mut domain = before.clone();
        update(&mut domain)?;
        domain.enabled &= domain.deletion.is_none();
        // Of these two, the later choice holds.
        domain.new_accounts_on_old_server &=
            domain.relay.is_some() && (before.new_accounts_here || !domain.new_accounts_here);
        domain.new_accounts_here &= domain.relay.is_some() && !domain.new_accounts_on_old_server;
        if dkim_tasks::is_affected(&before, &domain) {
            dkim_tasks::schedule(tx, id, Duration::ZERO).await?;
        }
        domain.session_epoch = before.session_epoch.wrapping_add((domain.enabled != before.enabled).into());
        (domain.id, domain.name, domain.created) = (before.id, before.name, before.created);
        check(&domain)?;
        let record = self.shared.encode_domain(&domain, Some(&value[..]))?;
        companies::reindex(tx, id, before.company.as_ref(), domain.company.as_ref()).await?;
        referrers::write(tx, DOMAINS.key(id), Some(record)).await?;
        Ok(domain)
    }

    /// Deletes a domain for good, with its aliases and alias domains. Fails with `Invalid` while the domain has
    /// accounts, so that no mail is deleted by mistake. [`Directory::deleted_domains`] lists the deleted
    /// domain until all data that is encrypted with the domain's key has been removed.
    pub async fn delete_domain(&self, name: &DomainName) -> Result<()> {
        let deleted = Mutex::new(None);
        self.change(async |tx| {
            let id = domain_in(tx, name).await?;
            self.check_precondition_in(tx, name).await?;
            check_no_accounts(tx, id, name).await?;
            let mut touched = vec![CacheKey::Name(name.clone()), CacheKey::Domain(id)];
            for (entry, _) in
                tx.range(ALIAS_DOMAIN_NAMES.of(id).range(), RangeOptions::default()).collect().await?
            {
                let further = ALIAS_DOMAIN_NAMES.parse(&entry)?.1;
                DOMAIN_NAMES.at(&further).clear(tx);
                touched.push(CacheKey::Name(further));
            }
            tx.clear_range(ALIAS_DOMAIN_NAMES.of(id).range());
            referrers::clear_range(tx, scripts_of(id.into()).range()).await?;
            for stage in [ScriptStage::Before, ScriptStage::After] {
                ACTIVE_DOMAIN_SCRIPTS.at(id, stage).clear(tx);
            }
            DOMAIN_LOGOS.at(id).clear(tx);
            DOMAIN_NAMES.at(name).clear(tx);
            // A domain with a damaged record can still be deleted.
            let record = tx.get(&DOMAINS.key(id)).await?.and_then(|value| DomainRecord::decode(&value).ok());
            let company = record.and_then(|record| record.company);
            companies::reindex(tx, id, company.as_ref(), None).await?;
            referrers::write(tx, DOMAINS.key(id), None).await?;
            domain_in_shard(id).clear(tx);
            RESTORABLE_DOMAINS.at(id).clear(tx);
            dkim_tasks::cancel(tx, id).await?;
            let now = tx.now().await?;
            DELETED_DOMAINS.at(id).set(tx, &now.as_millis().cast_unsigned());
            if replace_default(tx, Some(id), None).await? {
                touched.push(CacheKey::Settings);
            }
            *deleted.lock() = Some(id);
            change_log::append(tx, touched).await
        })
        .await?;
        // There may be more addresses than one transaction can delete, so they are deleted afterwards. That
        // is safe: lookups no longer find these addresses, and no address can be added to the domain.
        let deleted = deleted.into_inner().expect("set by the transaction");
        if let Err(error) = self.clear_addresses(deleted).await {
            // Meaning: background work is late.
            // Remedy: nothing, unless it repeats.
            tracing::warn!(%error, domain = %name, "cannot delete addresses of a deleted domain, will retry");
        }
        Ok(())
    }

    async fn check_precondition_in(&self, tx: &mut Transaction, name: &DomainName) -> Result<()> {
        if !self.precondition.is_set() {
            return Ok(());
        }
        let id = domain_in(tx, name).await?;
        let value = tx.get(&DOMAINS.key(id)).await?.ok_or_else(|| missing(name))?;
        self.precondition.check("the domain", &self.shared.decode_domain(&value)?)
    }

    async fn clear_addresses(&self, id: DomainId) -> Result<()> {
        self.delete_referrers(GROUPS.of(id).range()).await?;
        self.delete_referrers(GROUP_MEMBERSHIPS.of(id).range()).await?;
        for range in [MEMBER_TOKENS.of(id).range(), PERSONAL_ALIAS_OWNERS.of(id).range()] {
            self.shared.database.clear_range_in_batches(range).await?;
        }
        self.release_groups_of(id).await?;
        self.unindex_aliases_of(id).await?;
        self.shared.database.clear_range_in_batches(SCIM_ENDPOINTS.prefix().sharing(id)).await?;
        self.shared.database.clear_range_in_batches(LEFT_ADDRESSES.of(id).range()).await?;
        self.delete_referrers(ADDRESSES.of(id).range()).await
    }

    /// Returns whether a database has no domain.
    pub async fn has_no_domain(database: &Database) -> Result<bool> {
        let one = RangeOptions { limit: Some(1), snapshot: true, ..RangeOptions::default() };
        let mut tx = database.begin();
        let first = tx.range(DOMAIN_NAMES.all(), one).next().await?;
        Ok(first.is_none())
    }

    /// Lists the domains that are not deleted, sorted by name, starting after `after`.
    pub async fn domains(&self, after: Option<&DomainName>, limit: usize) -> Result<Page<Arc<Domain>>> {
        self.list_domains(after, limit, false).await
    }

    /// Like [`Self::domains`], and can include the deleted domains that are not yet purged.
    pub async fn list_domains(
        &self,
        after: Option<&DomainName>,
        limit: usize,
        with_deleted: bool,
    ) -> Result<Page<Arc<Domain>>> {
        let records = self.page(DOMAIN_NAMES.after(after), limit, async move |tx, entry, value| {
            let NameRecord::Domain(id) = NameRecord::decode(value)? else { return Ok(None) };
            let Some(record) = DOMAINS.at(DomainId(id)).get_snapshot(tx).await? else { return Ok(None) };
            let name = DOMAIN_NAMES.parse(entry)?.to_string();
            Ok((with_deleted || record.deletion.is_none()).then_some((name, record)))
        });
        let Page { items, next } = records.await?;
        let domains = items.into_iter().map(|record| self.shared.open_domain(record).map(Arc::new));
        Ok(Page { items: domains.collect::<Result<_>>()?, next })
    }

    /// Creates an alias domain. Fails with `Exists` if the name is a domain or alias domain already.
    pub async fn create_alias_domain(&self, name: &DomainName, target: &DomainName) -> Result<AliasDomain> {
        self.change(async |tx| {
            let id = domain_in(tx, target).await?;
            check_not_deleted(tx, id, target).await?;
            let options = RangeOptions { limit: Some(ALIAS_DOMAINS), ..RangeOptions::default() };
            if tx.range(ALIAS_DOMAIN_NAMES.of(id).range(), options).collect().await?.len() >= ALIAS_DOMAINS {
                let most = ALIAS_DOMAINS;
                return Err(Error::TooLarge(format!("{target} already has {most} alias domains").into()));
            }
            claim_name(tx, name, &NameRecord::AliasOf(id.0)).await?;
            ALIAS_DOMAIN_NAMES.at(id, name).set(tx, &());
            change_log::append(tx, vec![CacheKey::Name(name.clone())]).await
        })
        .await?;
        let target = self.lookup().domain_id(name).await?.ok_or_else(|| missing(name))?;
        Ok(AliasDomain { name: name.clone(), target })
    }

    /// Deletes an alias domain.
    pub async fn delete_alias_domain(&self, name: &DomainName) -> Result<()> {
        self.change(async |tx| {
            let record = DOMAIN_NAMES.at(name).get(tx).await?.ok_or_else(|| missing(name))?;
            let NameRecord::AliasOf(id) = record else {
                return Err(Error::Invalid(format!("{name} is a domain, not an alias domain").into()));
            };
            DOMAIN_NAMES.at(name).clear(tx);
            ALIAS_DOMAIN_NAMES.at(DomainId(id), name).clear(tx);
            change_log::append(tx, vec![CacheKey::Name(name.clone())]).await
        })
        .await
    }

    /// Lists the alias domains of all domains, sorted by name, starting after `after`.
    pub async fn alias_domains(&self, after: Option<&DomainName>, limit: usize) -> Result<Page<AliasDomain>> {
        self.page(DOMAIN_NAMES.after(after), limit, async |_, entry, value| {
            let NameRecord::AliasOf(id) = NameRecord::decode(value)? else { return Ok(None) };
            let name = DOMAIN_NAMES.parse(entry)?;
            Ok(Some((name.to_string(), AliasDomain { name, target: DomainId(id) })))
        })
        .await
    }

    /// Returns the names of a domain's alias domains.
    pub async fn alias_domains_of(&self, domain: DomainId) -> Result<Vec<DomainName>> {
        let mut tx = self.shared.database.begin();
        let entries =
            tx.range(ALIAS_DOMAIN_NAMES.of(domain).range(), RangeOptions::SNAPSHOT).collect().await?;
        Ok(ALIAS_DOMAIN_NAMES.keys(&entries)?.into_iter().map(|(_, name)| name).collect())
    }

    /// Lists deleted domains with the time of their deletion. Their encryption keys may still be needed.
    pub async fn deleted_domains(&self) -> Result<Vec<(DomainId, Timestamp)>> {
        let mut tx = self.shared.database.begin();
        let entries = tx.range(DELETED_DOMAINS.all(), RangeOptions::SNAPSHOT).collect().await?;
        let deleted = DELETED_DOMAINS.entries(&entries)?.into_iter();
        Ok(deleted.map(|(domain, since)| (domain, Timestamp::from_millis(since.cast_signed()))).collect())
    }

    /// Removes the record of a deleted domain. Call this once all of the domain's data has been removed.
    pub async fn forget_deleted_domain(&self, id: DomainId) -> Result<()> {
        self.clear_addresses(id).await?;
        self.shared
            .database
            .run(async |tx| {
                DELETED_DOMAINS.at(id).clear(tx);
                tx.clear_range(KEY_USERS.of(id).range());
                Ok(())
            })
            .await
    }
}

/// Returns the domain if it has a relay. Its DKIM keys stay encrypted.
pub(crate) async fn relay_domain(tx: &mut Transaction, id: DomainId) -> Result<Option<Domain>> {
    let record = DOMAINS.at(id).get(tx).await?;
    Ok(record.map(Domain::from).filter(|domain| domain.relay.is_some()))
}

/// Returns the id of the domain with this name. Fails with `Invalid` if the name is an alias domain. The
/// commit of `tx` fails if the domain is deleted meanwhile.
pub(crate) async fn domain_in(tx: &mut Transaction, name: &DomainName) -> Result<DomainId> {
    let record = DOMAIN_NAMES.at(name).get(tx).await?.ok_or_else(|| missing(name))?;
    match record {
        NameRecord::Domain(id) => Ok(DomainId(id)),
        NameRecord::AliasOf(_) => {
            Err(Error::Invalid(format!("{name} is an alias domain: use the name of its domain").into()))
        }
    }
}

/// Changes the default domain if it is `old`. Returns whether it was.
pub(crate) async fn replace_default(
    tx: &mut Transaction,
    old: Option<DomainId>,
    new: Option<DomainId>,
) -> Result<bool> {
    let mut settings = settings_in(tx).await?;
    let is_old = settings.default_domain == old;
    if is_old {
        settings.default_domain = new;
        SETTINGS.at().set(tx, &SettingsRecord::from(&settings));
    }
    Ok(is_old)
}

/// Fails with `Invalid` if a domain has accounts.
pub(crate) async fn check_no_accounts(tx: &mut Transaction, id: DomainId, name: &DomainName) -> Result<()> {
    let one = RangeOptions { limit: Some(1), ..RangeOptions::default() };
    if tx.range(DOMAIN_ACCOUNTS.of(id).range(), one).next().await?.is_some() {
        let text =
            format!("domain {name} still has accounts: delete them first, or together with the domain");
        return Err(Error::Invalid(text.into()));
    }
    Ok(())
}

/// Fails with `NotFound` if a domain is deleted. Its purge would destroy what is added to it.
pub(crate) async fn check_not_deleted(tx: &mut Transaction, id: DomainId, name: &DomainName) -> Result<()> {
    if is_deleted(tx, id).await? { Err(missing(name)) } else { Ok(()) }
}

/// The index spares the read of the record, which decides: Sterna 1.1 may have rewritten it.
async fn is_deleted(tx: &mut Transaction, id: DomainId) -> Result<bool> {
    Ok(RESTORABLE_DOMAINS.at(id).exists(tx).await?
        && DOMAINS.at(id).get(tx).await?.is_some_and(|record| record.deletion.is_some()))
}

async fn claim_name(tx: &mut Transaction, name: &DomainName, record: &NameRecord) -> Result<()> {
    if let Some(NameRecord::Domain(id) | NameRecord::AliasOf(id)) = DOMAIN_NAMES.at(name).get(tx).await? {
        let text = match is_deleted(tx, DomainId(id)).await? {
            true => format!("deleted domain {name} (undelete or purge it first)"),
            false => format!("domain {name}"),
        };
        return Err(Error::Exists(text.into()));
    }
    DOMAIN_NAMES.at(name).set(tx, record);
    Ok(())
}

fn check(domain: &Domain) -> Result<()> {
    if domain.subdomains && !domain.name.as_str().contains('.') {
        return Err(Error::Invalid("a top-level domain cannot receive the mail of its subdomains".into()));
    }
    domain.check_settings()?;
    if domain.age_limits.len() > AGE_LIMITS {
        let count = domain.age_limits.len();
        return Err(Error::TooLarge(format!("{count} age limits, at most {AGE_LIMITS}").into()));
    }
    if let Some(DomainRelay { host, port, .. }) = &domain.relay {
        let is_host = host.parse::<DomainName>().is_ok() || host.parse::<IpAddr>().is_ok();
        if !is_host || *port == 0 {
            return Err(Error::Invalid(
                format!(
                    "relay server {host:?}, port {port}: use a domain name or IP address, and a port other \
                     than 0"
                )
                .into(),
            ));
        }
    }
    if domain.rules.len() > MAIL_RULES {
        return Err(Error::TooLarge(format!("{} rules, at most {}", domain.rules.len(), MAIL_RULES).into()));
    }
    if domain.rules.iter().filter(|rule| rule.target.is_some()).count() > TARGET_RULES {
        return Err(Error::TooLarge(format!("at most {TARGET_RULES} rules may copy or redirect").into()));
    }
    let mut selectors: Vec<&str> = domain.dkim_keys().map(|(key, _)| key.selector.as_str()).collect();
    if selectors.len() > DKIM_KEYS {
        let is = selectors.len();
        let most = DKIM_KEYS;
        return Err(Error::TooLarge(format!("{is} DKIM keys, at most {most}").into()));
    }
    selectors.sort_unstable();
    if selectors.windows(2).any(|pair| pair[0] == pair[1]) {
        return Err(Error::Exists("DKIM key with that selector".into()));
    }
    // A selector consists of sub-domain labels (RFC 6376 §3.1). A key with any other selector could not be
    // published in DNS.
    match selectors.iter().find(|selector| selector.parse::<DomainName>().is_err()) {
        Some(selector) => Err(Error::Invalid(
            format!("DKIM selector {selector:?}: must consist of valid DNS labels").into(),
        )),
        None => Ok(()),
    }
}

fn missing(name: &DomainName) -> Error {
    Error::NotFound(format!("domain {name}").into())
}
