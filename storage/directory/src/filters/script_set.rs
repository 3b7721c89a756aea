//! Reads all mail filter scripts of an account at once, and replaces them in one transaction.

use std::collections::BTreeMap;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::scripts::{ACCOUNT_SCRIPTS, check_script_name};
use crate::accounts::account::check_exists;
use crate::accounts::requester::{self, Requester};
use crate::acts::Act;
use crate::model::Maker;
use crate::records::{ActiveScriptRecord, CacheKey, ScriptRecord};
use crate::revision::Revised;
use crate::store::{Directory, encode_bounded};
use crate::tables::{ACTIVE_ACCOUNT_SCRIPTS, UNTOLD_ACCOUNTS, script_name, scripts_of};
use crate::{change_log, referrers, revision};

/// Identifies a script within its account, also after a rename.
pub type ScriptId = [u8; 8];

/// A script without its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredScript {
    /// Its id; random for a new script.
    pub id: ScriptId,
    /// Its text.
    pub text: String,
}

/// All scripts of an account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScriptSet {
    /// The scripts, by name.
    pub scripts: BTreeMap<String, StoredScript>,
    /// Name of the script that filters the account's mail.
    pub active: Option<String>,
    /// Names of the scripts that are paused, each with whether it was the active one. Such a script has no effect
    /// until it is written, activated, or removed from this map.
    pub paused: BTreeMap<String, bool>,
}

impl ScriptSet {
    /// Ends the pause of a script. If it was the active one, it is so again, unless another one is.
    pub fn confirm(&mut self, name: &str) {
        if self.paused.remove(name) == Some(true) && self.active.is_none() {
            self.active = Some(name.to_owned());
        }
    }
}

impl Revised for ScriptSet {
    fn revision(&self) -> String {
        // A name is not empty, and has no control characters.
        let mut lines = vec![self.active.clone().unwrap_or_default()];
        for (name, script) in &self.scripts {
            lines.extend([name.clone(), revision::of_octets(script.text.as_bytes())]);
        }
        revision::of_octets(lines.join("\n").as_bytes())
    }
}

#[boxed]
impl Directory {
    /// Returns all scripts of an account.
    pub async fn script_set(&self, account: AccountId) -> Result<ScriptSet> {
        read(&mut self.shared.database.begin(), account).await
    }

    /// Replaces the scripts `before` of an account by `after`. Fails with `Changed` if it has other scripts by now,
    /// and otherwise as [`Self::put_script`] and [`Self::activate_script`] do.
    pub async fn replace_scripts(
        &self,
        account: AccountId,
        before: &ScriptSet,
        after: &ScriptSet,
    ) -> Result<()> {
        if after.scripts.len() > ACCOUNT_SCRIPTS {
            return Err(Error::TooLarge(format!("at most {ACCOUNT_SCRIPTS} scripts").into()));
        }
        if after.active.as_ref().is_some_and(|name| !after.scripts.contains_key(name)) {
            return Err(Error::NotFound("active script".into()));
        }
        self.change(async |tx| {
            requester::check_in(tx).await?;
            check_exists(tx, account).await?;
            if read(tx, account).await? != *before {
                return Err(Error::Changed("the set of scripts".into()));
            }
            for name in before.scripts.keys().filter(|name| !after.scripts.contains_key(*name)) {
                referrers::write(tx, scripts_of(account.into()).and(name).key(), None).await?;
            }
            for (name, script) in &after.scripts {
                let is_written = before.scripts.get(name) != Some(script);
                let is_activated = after.active.as_ref() == Some(name) && before.active != after.active;
                let is_confirmed = before.paused.contains_key(name) && !after.paused.contains_key(name);
                if !(is_written || is_activated || is_confirmed) {
                    continue;
                }
                check_script_name(name)?;
                let old = scripts_of(account.into()).and(name).row().get(tx).await?;
                let paused = after.paused.get(name).filter(|_| old.is_none() && !is_activated);
                let record = match old {
                    Some(old) if !is_written => self.confirmed(old),
                    old => ScriptRecord {
                        text: script.text.clone(),
                        id: Some(script.id),
                        is_paused: paused.is_some(),
                        was_active: paused == Some(&true),
                        // An administrator's edit keeps the rest of the text, and does not vouch for it.
                        maker: match self.is_approving {
                            true => old.map_or(Maker::Administrator, |old| old.maker),
                            false => Requester::maker(),
                        },
                    },
                };
                let key = scripts_of(account.into()).and(name).key();
                referrers::write(tx, key, Some(encode_bounded(&record)?)).await?;
            }
            // A restore, a merge or a move only brings what the owner has had.
            if self.is_approving || Requester::current().is_some() {
                UNTOLD_ACCOUNTS.at(account).mark(tx);
            }
            match after.active.clone() {
                Some(name) => ACTIVE_ACCOUNT_SCRIPTS.at(account).set(tx, &ActiveScriptRecord { name }),
                None => ACTIVE_ACCOUNT_SCRIPTS.at(account).clear(tx),
            }
            change_log::append(tx, vec![CacheKey::Account(account)]).await
        })
        .await?;
        Act::ChangeFilter.note(account, 1, &|| {
            let written =
                after.scripts.iter().filter(|(name, script)| before.scripts.get(*name) != Some(*script));
            let active = ("active", None, after.active.as_deref().unwrap_or("-").to_owned());
            written.map(|(name, _)| ("script", None, name.clone())).chain([active]).collect()
        });
        Ok(())
    }
}

async fn read(tx: &mut Transaction, account: AccountId) -> Result<ScriptSet> {
    tx.read_ahead(|| [Read::range(scripts_of(account.into()).range())]);
    let active = tx.get(&ACTIVE_ACCOUNT_SCRIPTS.key(account)).await?;
    let active =
        active.map(|value| ActiveScriptRecord::decode(&value)).transpose()?.map(|record| record.name);
    let mut scripts = BTreeMap::new();
    let mut paused = BTreeMap::new();
    for (key, value) in
        tx.range(scripts_of(account.into()).range(), RangeOptions::default()).collect().await?
    {
        let name = script_name(account.into(), &key)?;
        let record = ScriptRecord::decode(&value)?;
        let id = record.id(&name);
        paused.extend(record.is_paused.then(|| (name.clone(), record.was_active)));
        scripts.insert(name, StoredScript { id, text: record.text });
    }
    Ok(ScriptSet { scripts, active, paused })
}
