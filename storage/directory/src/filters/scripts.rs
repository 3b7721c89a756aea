//! Mail filter scripts of accounts and domains. Each account or domain may store several scripts. An account
//! can have one active script, and a domain can have two. This package does not interpret the scripts.

use std::sync::Arc;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Address, DomainId, Error, Result, boxed};

use crate::accounts::account::check_exists;
use crate::accounts::requester::{self, Requester};
use crate::acts::Act;
use crate::caching::cache::CachedValue;
use crate::caching::source::ReadSource;
use crate::model::{
    Account, DomainScripts, FilterScript, FilterScriptEntry, Maker, ScriptOwner, ScriptStage,
};
use crate::records::{ActiveScriptRecord, CacheKey, ScriptRecord};
use crate::store::{Directory, encode_bounded};
use crate::tables::{
    ACTIVE_ACCOUNT_SCRIPTS, ACTIVE_DOMAIN_SCRIPTS, DOMAINS, UNTOLD_ACCOUNTS, script_name, scripts_of,
};
use crate::{change_log, referrers};

/// Maximum mail filter scripts of one account or domain.
pub const ACCOUNT_SCRIPTS: usize = 32;
/// Maximum length of a mail filter script's name, in characters (RFC 5804 §1.6).
pub const SCRIPT_NAME_CHARACTERS: usize = 128;

#[boxed]
impl Directory {
    /// Returns the script that filters the account's mail. While the directory database is unavailable, the
    /// script is read from the local replica, which may be out of date.
    pub async fn active_script(&self, account: AccountId) -> Result<Option<Arc<FilterScript>>> {
        let read = async |source: ReadSource| {
            let active = read_active(&source, ACTIVE_ACCOUNT_SCRIPTS.key(account), account.into()).await?;
            Ok(active.map_or(CachedValue::Nothing, |script| CachedValue::Script(Arc::new(script))))
        };
        match self.lookup().find(CacheKey::Script(account), read).await? {
            CachedValue::Script(script) => Ok(Some(script)),
            _ => Ok(None),
        }
    }

    /// Returns the scripts that filter the mail of all accounts of a domain. Falls back to the local replica
    /// like [`Self::active_script`].
    pub async fn domain_scripts(&self, domain: DomainId) -> Result<Arc<DomainScripts>> {
        let read = async |source: ReadSource| {
            let active =
                |stage| read_active(&source, ACTIVE_DOMAIN_SCRIPTS.key(domain, stage), domain.into());
            let before = active(ScriptStage::Before).await?;
            let after = active(ScriptStage::After).await?;
            match (&before, &after) {
                (None, None) => Ok(CachedValue::Nothing),
                _ => Ok(CachedValue::DomainScripts(Arc::new(DomainScripts { before, after }))),
            }
        };
        match self.lookup().find(CacheKey::DomainScripts(domain), read).await? {
            CachedValue::DomainScripts(scripts) => Ok(scripts),
            _ => Ok(Arc::default()),
        }
    }

    /// Returns whether a suspension keeps mail from a forwarding address in this domain; `None` for another system.
    pub fn pauses_forward_to(&self, account: &Account, domain: Option<DomainId>) -> bool {
        account.pauses_forward() && domain.is_none_or(|domain| self.separates(account.domain, domain))
    }

    /// Returns whether an account's mail filters may forward mail to a target. They are limited to the account's
    /// domain if that domain says so, or if they are paused. `None` stands for an address literal.
    pub async fn may_forward(&self, account: &Account, target: Option<&Address>) -> Result<bool> {
        let domain = self.domain_by_id(account.domain).await?;
        if !account.pauses_filter() && domain.is_none_or(|domain| domain.external_forwarding) {
            return Ok(true);
        }
        let Some(target) = target else { return Ok(false) };
        Ok(self.receiving_domain(target.domain()).await?.is_some_and(|domain| domain.id == account.domain))
    }

    /// Returns the text of a script, or `None` if its owner has none with that name.
    pub async fn script(&self, owner: impl Into<ScriptOwner>, name: &str) -> Result<Option<String>> {
        let value =
            self.shared.database.begin().get_snapshot(&scripts_of(owner.into()).and(name).key()).await?;
        value.map(|value| ScriptRecord::decode(&value).map(|record| record.text)).transpose()
    }

    /// Like [`Self::script`], for an account's script that another one includes. It is empty while it is
    /// [paused](crate::ScriptSet::paused).
    pub async fn included_script(&self, account: AccountId, name: &str) -> Result<Option<String>> {
        let row = scripts_of(account.into()).and(name).row();
        let record = row.get_snapshot(&mut self.shared.database.begin()).await?;
        Ok(record.map(|record| if record.is_paused { String::new() } else { record.text }))
    }

    /// Lists the scripts of an account or domain, sorted by name.
    pub async fn scripts(&self, owner: impl Into<ScriptOwner>) -> Result<Vec<FilterScriptEntry>> {
        let owner = owner.into();
        let mut tx = self.shared.database.begin();
        let active = active_in(&mut tx, owner).await?;
        let scripts = tx.range(scripts_of(owner).range(), RangeOptions::SNAPSHOT).collect().await?;
        let entry = |(key, value): &(bytes::Bytes, bytes::Bytes)| {
            let name = script_name(owner, key)?;
            let octets = ScriptRecord::decode(value)?.text.len();
            let [is_active, is_active_after] = active.clone().map(|active| active.as_ref() == Some(&name));
            Ok(FilterScriptEntry { name, octets, is_active, is_active_after })
        };
        scripts.iter().map(entry).collect()
    }

    /// Stores a script, replacing any script with the same name. Fails with `Invalid` if the name is not
    /// allowed, and with `TooLarge` if the text is too long or there are too many scripts. If a pause has made the
    /// script inactive, it becomes active again, unless another one is.
    pub async fn put_script(&self, owner: impl Into<ScriptOwner>, script: &FilterScript) -> Result<()> {
        check_script_name(&script.name)?;
        let owner = owner.into();
        self.change(async |tx| {
            requester::check_in(tx).await?;
            match owner {
                ScriptOwner::Account(account) => check_exists(tx, account).await?,
                ScriptOwner::Domain(domain) => check_domain(tx, domain).await?,
            }
            let key = scripts_of(owner).and(&script.name).key();
            let old = match tx.get(&key).await? {
                Some(value) => self.checked_script(&script.name, &value)?,
                None if self.precondition.is_set() => return Err(Error::Changed("the script".into())),
                None => {
                    check_count(tx, owner).await?;
                    ScriptRecord { id: Some(rand::random()), ..ScriptRecord::default() }
                }
            };
            let maker = if self.is_approving { Maker::Administrator } else { Requester::maker() };
            let new =
                ScriptRecord { text: script.text.clone(), id: old.id, maker, ..ScriptRecord::default() };
            referrers::write(tx, key, Some(encode_bounded(&new)?)).await?;
            if let ScriptOwner::Account(account) = owner {
                if old.was_active && !ACTIVE_ACCOUNT_SCRIPTS.at(account).exists(tx).await? {
                    ACTIVE_ACCOUNT_SCRIPTS
                        .at(account)
                        .set(tx, &ActiveScriptRecord { name: script.name.clone() });
                }
                UNTOLD_ACCOUNTS.at(account).mark(tx);
            }
            change_log::append(tx, vec![touched(owner)]).await
        })
        .await?;
        if let ScriptOwner::Account(account) = owner {
            Act::ChangeFilter.note(account, 1, &|| vec![("script", None, script.name.clone())]);
        }
        Ok(())
    }

    /// Checks a stored script against the precondition, and returns it.
    fn checked_script(&self, name: &str, value: &[u8]) -> Result<ScriptRecord> {
        let record = ScriptRecord::decode(value)?;
        self.precondition
            .check("the script", &FilterScript { name: name.to_owned(), text: record.text.clone() })?;
        Ok(record)
    }

    /// Returns a script as it is once the caller has put it in force without changing its text.
    pub(super) fn confirmed(&self, record: ScriptRecord) -> ScriptRecord {
        let is_given = !self.is_approving && Requester::maker() == Maker::GivenPassword;
        let maker = if is_given && record.maker == Maker::User { Maker::GivenPassword } else { record.maker };
        ScriptRecord { is_paused: false, was_active: false, maker, ..record }
    }

    /// Makes a script the active one; with `None`, no script is active. Fails with `NotFound` if there is no
    /// such script.
    pub async fn activate_script(&self, account: AccountId, name: Option<&str>) -> Result<()> {
        self.activate(account.into(), ACTIVE_ACCOUNT_SCRIPTS.key(account), name).await?;
        Act::ChangeFilter.note(account, 1, &|| vec![("active", None, name.unwrap_or("-").to_owned())]);
        Ok(())
    }

    /// Chooses a domain's active script for one stage: before or after the scripts of the domain's accounts.
    /// With `None`, no script runs at that stage. Fails with `NotFound` if there is no such script.
    pub async fn activate_domain_script(
        &self,
        domain: DomainId,
        stage: ScriptStage,
        name: Option<&str>,
    ) -> Result<()> {
        self.activate(domain.into(), ACTIVE_DOMAIN_SCRIPTS.key(domain, stage), name).await
    }

    async fn activate(&self, owner: ScriptOwner, active: bytes::Bytes, name: Option<&str>) -> Result<()> {
        self.change(async |tx| {
            requester::check_in(tx).await?;
            match name {
                None => tx.clear(active.clone()),
                Some(name) => {
                    let record =
                        scripts_of(owner).and(name).row().get(tx).await?.ok_or_else(|| missing(name))?;
                    scripts_of(owner).and(name).row().set(tx, &self.confirmed(record));
                    tx.set(active.clone(), ActiveScriptRecord { name: name.to_owned() }.encode());
                }
            }
            if let ScriptOwner::Account(account) = owner {
                UNTOLD_ACCOUNTS.at(account).mark(tx);
            }
            change_log::append(tx, vec![touched(owner)]).await
        })
        .await
    }

    /// Deletes a script. Fails with `NotFound` if there is no such script, and with `Invalid` if it is
    /// active.
    pub async fn delete_script(&self, owner: impl Into<ScriptOwner>, name: &str) -> Result<()> {
        let owner = owner.into();
        self.change(async |tx| {
            let key = scripts_of(owner).and(name).key();
            let value = tx.get(&key).await?.ok_or_else(|| missing(name))?;
            self.checked_script(name, &value)?;
            if active_in(tx, owner).await?.iter().flatten().any(|active| active == name) {
                return Err(Error::Invalid("the active script cannot be deleted".into()));
            }
            referrers::write(tx, key, None).await?;
            change_log::append(tx, vec![touched(owner)]).await
        })
        .await
    }

    /// Renames a script of an account. An active script stays active. Fails with `NotFound` if no script is
    /// named `from`, with `Exists` if a script is already named `to`, and with `Invalid` if the new name is
    /// not allowed.
    pub async fn rename_script(&self, account: AccountId, from: &str, to: &str) -> Result<()> {
        check_script_name(to)?;
        let owner = ScriptOwner::Account(account);
        self.change(async |tx| {
            let record = scripts_of(owner).and(from).row().get(tx).await?.ok_or_else(|| missing(from))?;
            if scripts_of(owner).and(to).row().exists(tx).await? {
                return Err(Error::Exists(format!("script {to:?}").into()));
            }
            let renamed = ScriptRecord { id: Some(record.id(from)), ..record }.encode();
            referrers::write(tx, scripts_of(owner).and(from).key(), None).await?;
            referrers::write(tx, scripts_of(owner).and(to).key(), Some(renamed)).await?;
            if active_in(tx, owner).await?[0].as_deref() == Some(from) {
                ACTIVE_ACCOUNT_SCRIPTS.at(account).set(tx, &ActiveScriptRecord { name: to.to_owned() });
            }
            change_log::append(tx, vec![touched(owner)]).await
        })
        .await
    }
}

/// Returns the cache key under which a change to this owner's scripts is logged.
pub(crate) fn touched(owner: ScriptOwner) -> CacheKey {
    match owner {
        ScriptOwner::Account(account) => CacheKey::Account(account),
        ScriptOwner::Domain(domain) => CacheKey::Domain(domain),
    }
}

fn missing(name: &str) -> Error {
    Error::NotFound(format!("script {name:?}").into())
}

/// Reads the script whose name is stored under the key `active`.
async fn read_active(
    source: &ReadSource,
    active: bytes::Bytes,
    owner: ScriptOwner,
) -> Result<Option<FilterScript>> {
    let Some(active) = source.value(&active).await? else { return Ok(None) };
    let ActiveScriptRecord { name } = ActiveScriptRecord::decode(&active)?;
    let Some(value) = source.value(&scripts_of(owner).and(&name).key()).await? else { return Ok(None) };
    Ok(Some(FilterScript { name, text: ScriptRecord::decode(&value)?.text }))
}

/// Returns the names of the active scripts: `[active, None]` for an account, and `[before, after]` for a
/// domain.
async fn active_in(tx: &mut Transaction, owner: ScriptOwner) -> Result<[Option<String>; 2]> {
    let keys = match owner {
        ScriptOwner::Account(account) => [Some(ACTIVE_ACCOUNT_SCRIPTS.key(account)), None],
        ScriptOwner::Domain(domain) => [ScriptStage::Before, ScriptStage::After]
            .map(|stage| Some(ACTIVE_DOMAIN_SCRIPTS.key(domain, stage))),
    };
    let mut names = [None, None];
    for (key, name) in keys.iter().zip(&mut names) {
        if let Some(key) = key
            && let Some(value) = tx.get(key).await?
        {
            *name = Some(ActiveScriptRecord::decode(&value)?.name);
        }
    }
    Ok(names)
}

async fn check_domain(tx: &mut Transaction, domain: DomainId) -> Result<()> {
    match tx.get(&DOMAINS.key(domain)).await? {
        Some(_) => Ok(()),
        None => Err(Error::NotFound("domain".into())),
    }
}

async fn check_count(tx: &mut Transaction, owner: ScriptOwner) -> Result<()> {
    let stored = tx.range(scripts_of(owner).range(), RangeOptions::default()).collect().await?.len();
    match stored < ACCOUNT_SCRIPTS {
        true => Ok(()),
        false => Err(Error::TooLarge(format!("{stored} scripts, at most {}", ACCOUNT_SCRIPTS).into())),
    }
}

/// Checks a name against RFC 5804 §1.6: no control characters, no line separators, at most 128 characters.
pub fn check_script_name(name: &str) -> Result<()> {
    let is_allowed = |one: char| !one.is_control() && !matches!(one, '\u{2028}' | '\u{2029}');
    let is_valid = !name.is_empty() && name.chars().count() <= SCRIPT_NAME_CHARACTERS;
    match is_valid && name.chars().all(is_allowed) {
        true => Ok(()),
        false => Err(Error::Invalid("script name: 1 to 128 characters, no control characters".into())),
    }
}
