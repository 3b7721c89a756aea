//! Applies the changes of an account's mail filter scripts that only the former primary region has made. These also
//! hold its absence notice. The comparison of the whole directory reports the others.

use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result, boxed};

use super::merger::{DIRECTORY_RANGE, DirectoryMerger};
use crate::accounts::given_password::has_helpdesk_password_ended;
use crate::filters::script_set::StoredScript;
use crate::model::Account;
use crate::records::{ActiveScriptRecord, ScriptRecord};
use crate::script_commands::may_send_mail_on;
use crate::tables::{ACCOUNTS, ACTIVE_ACCOUNT_SCRIPTS, SCRIPTS_OF_ACCOUNTS};

const TEXTS: ComparedRange = ComparedRange { prefix: SCRIPTS_OF_ACCOUNTS.schema().prefix, ..DIRECTORY_RANGE };
const CHOICES: ComparedRange =
    ComparedRange { prefix: ACTIVE_ACCOUNT_SCRIPTS.schema().prefix, ..DIRECTORY_RANGE };

/// Parts of [`DIRECTORY_RANGE`], in the order of merging: a script must exist before it becomes active, and can only be
/// deleted afterwards.
pub const SCRIPT_RANGES: [ComparedRange; 3] = [TEXTS, CHOICES, TEXTS];

/// Merges [`SCRIPT_RANGES`].
pub struct ScriptsMerger<'a>(pub &'a DirectoryMerger<'a>);

fn text_in(value: Option<&[u8]>) -> Result<Option<String>> {
    Ok(value.map(ScriptRecord::decode).transpose()?.map(|record| record.text))
}

fn name_in(value: Option<&[u8]>) -> Result<Option<String>> {
    Ok(value.map(ActiveScriptRecord::decode).transpose()?.map(|record| record.name))
}

impl ScriptsMerger<'_> {
    /// A script that forwards mail gives others access to it. Any script may be that of a helpdesk whose password has
    /// ended here.
    async fn admits(&self, account: AccountId, text: &str) -> Result<bool> {
        if self.0.undisturbed_domain(account).await?.is_some() {
            return Ok(true);
        }
        let directory = self.0.directory;
        let here = ACCOUNTS.at(account).get_snapshot(&mut directory.shared.database.begin()).await?;
        let former = ACCOUNTS.at(account).get_snapshot(&mut self.0.former.begin()).await?;
        let (Some(here), Some(former)) = (here.map(Account::from), former.map(Account::from)) else {
            return Ok(false);
        };
        Ok(!may_send_mail_on(text) && !has_helpdesk_password_ended(&former, &here))
    }

    async fn former_text(&self, account: AccountId, name: &str) -> Result<Option<String>> {
        let value = self.0.former.begin().get_snapshot(&SCRIPTS_OF_ACCOUNTS.key(account, name)).await?;
        text_in(value.as_deref())
    }

    async fn apply_text(&self, account: AccountId, name: String, change: &Change) -> Result<()> {
        let directory = self.0.directory;
        let before = directory.script_set(account).await?;
        let own = before.scripts.get(&name);
        if own.map(|script| &script.text) != text_in(change.here.as_deref())?.as_ref() {
            return Ok(());
        }
        let mut after = before.clone();
        match change.former.as_deref().map(ScriptRecord::decode).transpose()? {
            Some(record) => {
                if record.is_paused || !self.admits(account, &record.text).await? {
                    return Ok(());
                }
                let id = own.map_or_else(|| record.id(&name), |script| script.id);
                // A renamed script keeps its id, and its old name may have to stay here.
                let is_taken = own.is_none() && before.scripts.values().any(|script| script.id == id);
                let id = if is_taken { rand::random() } else { id };
                after.scripts.insert(name, StoredScript { id, text: record.text });
            }
            None if before.active.as_ref() == Some(&name) => return Ok(()),
            None => drop(after.scripts.remove(&name)),
        }
        directory.replace_scripts(account, &before, &after).await
    }

    async fn apply_choice(&self, account: AccountId, change: &Change) -> Result<()> {
        let directory = self.0.directory;
        let before = directory.script_set(account).await?;
        if before.active != name_in(change.here.as_deref())? {
            return Ok(());
        }
        let mut after = before.clone();
        after.active = name_in(change.former.as_deref())?;
        if let Some(name) = &after.active {
            let chosen = self.former_text(account, name).await?;
            let same = before.scripts.get(name).filter(|script| Some(&script.text) == chosen.as_ref());
            let Some(script) = same else { return Ok(()) };
            if !self.admits(account, &script.text).await? {
                return Ok(());
            }
            // An edit of the active script here may have ended the forwarding that the chosen one still has.
            if may_send_mail_on(&script.text)
                && let Some(active) = &before.active
                && let Some(own) = before.scripts.get(active)
                && own.text != script.text
                && self.former_text(account, active).await?.as_ref() != Some(&own.text)
            {
                return Ok(());
            }
        }
        directory.replace_scripts(account, &before, &after).await
    }

    /// A deletion or a purge of an account takes its scripts along, which is no choice of its user.
    async fn is_open(&self, account: AccountId) -> Result<bool> {
        let key = ACCOUNTS.key(account);
        let here = self.0.directory.shared.database.begin().get_snapshot(&key).await?;
        let former = self.0.former.begin().get_snapshot(&key).await?;
        Ok(here.is_some() && former.is_some())
    }
}

#[boxed]
impl Merger for ScriptsMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        if !change.is_left_alone() {
            return Ok(());
        }
        if let Ok((account, name)) = SCRIPTS_OF_ACCOUNTS.parse(&change.key) {
            if self.is_open(account).await? {
                self.apply_text(account, name, change).await?;
            }
        } else if let Ok(account) = ACTIVE_ACCOUNT_SCRIPTS.parse(&change.key)
            && self.is_open(account).await?
        {
            self.apply_choice(account, change).await?;
        }
        Ok(())
    }

    async fn describe(&self, _: &Change) -> Result<Option<String>> {
        Ok(None)
    }
}
