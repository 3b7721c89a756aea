//! Copies the subscriptions and annotations that only the former primary region has changed. The preferences of the
//! webmail are annotations.

use bytes::Bytes;
use sterna_storage_directory::DirectoryMerger;
use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::table::facts::{Facts, existence};
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, MailboxKey, Result, boxed};

use super::folders::{is_in_both, read_existing};
use crate::mailstore::commands::metadata::{METADATA_ENTRIES, METADATA_OCTETS};
use crate::mailstore::commands::notifications::names_changed;
use crate::mailstore::commands::subscriptions::SUBSCRIPTIONS_PER_ACCOUNT;
use crate::mailstore::records::mailbox::{
    MAILBOX_COUNTERS, SUBSCRIPTIONS, WHOLE_ACCOUNT, check_key_count, find_id, read_account,
};
use crate::mailstore::records::metadata::{self, ANNOTATIONS};
use crate::mailstore::sharing::tables::UNSUBSCRIBED;
use crate::mailstore::{MailStore, MailboxName};

/// The first two share their subspaces with other tables.
pub(crate) const SETTING_RANGES: [ComparedRange; 3] = [
    ComparedRange {
        role: DatabaseRole::Mail,
        prefix: SUBSCRIPTIONS.schema().prefix,
        read: |key, _| Ok(SUBSCRIPTIONS.has(key).then(Facts::existing)),
    },
    ComparedRange {
        role: DatabaseRole::Mail,
        prefix: ANNOTATIONS.schema().prefix,
        read: |key, value| Ok(ANNOTATIONS.has(key).then(|| Facts::whole(value))),
    },
    ComparedRange { role: DatabaseRole::Mail, prefix: UNSUBSCRIBED.schema().prefix, read: existence },
];

enum Setting {
    Subscription(AccountId, MailboxName),
    /// A user hides the mailbox of another account.
    Unsubscription(AccountId),
    /// With the user as it is in the key.
    Annotation(MailboxKey, AccountId),
}

impl Setting {
    fn parse(key: &[u8]) -> Result<Self> {
        let subscription = SUBSCRIPTIONS.parse(key).map(|(account, name)| Self::Subscription(account, name));
        subscription
            .or_else(|_| UNSUBSCRIBED.parse(key).map(|(user, _)| Self::Unsubscription(user)))
            .or_else(|_| ANNOTATIONS.parse(key).map(|(mailbox, user, _)| Self::Annotation(mailbox, user)))
    }

    fn account(&self) -> AccountId {
        match self {
            Self::Subscription(account, _) | Self::Unsubscription(account) => *account,
            Self::Annotation(mailbox, _) => mailbox.account,
        }
    }

    /// Fails with `TooLarge` if the transaction has exceeded a limit.
    async fn check_limits(&self, tx: &mut Transaction) -> Result<()> {
        let names = match self {
            Self::Subscription(account, _) => SUBSCRIPTIONS.of(*account).range(),
            Self::Unsubscription(user) => UNSUBSCRIBED.of(*user).range(),
            Self::Annotation(mailbox, user) => {
                let all = metadata::entries(*mailbox, Some(*user)).range();
                let pairs = tx.range(all, RangeOptions::default()).collect().await?;
                let octets: usize = pairs.iter().map(|(key, value)| key.len() + value.len()).sum();
                return match pairs.len() <= METADATA_ENTRIES && octets <= METADATA_OCTETS {
                    true => Ok(()),
                    false => Err(Error::TooLarge("too many annotations".into())),
                };
            }
        };
        check_key_count(tx, names, SUBSCRIPTIONS_PER_ACCOUNT, "subscriptions").await
    }
}

/// Merges [`SETTING_RANGES`]. Must follow the merge of the mailboxes.
pub(crate) struct SettingsMerger<'a> {
    pub(crate) mail: &'a MailStore,
    pub(crate) directory: &'a DirectoryMerger<'a>,
    pub(crate) former: &'a Database,
}

impl SettingsMerger<'_> {
    /// Returns `None` for a change that has only come with that of its account or mailbox.
    async fn entered(&self, change: &Change) -> Result<Option<Setting>> {
        let here = &self.mail.inner.db;
        let setting = Setting::parse(&change.key)?;
        if !is_in_both(here, self.former, setting.account()).await? {
            return Ok(None);
        }
        let is_entered = match &setting {
            // A mailbox that has kept its name here must not vanish from the lists of clients.
            Setting::Subscription(account, name) if change.former.is_none() => {
                let own = find_id(&mut here.begin(), *account, name).await?;
                own.is_none() || find_id(&mut self.former.begin(), *account, name).await?.is_some()
            }
            Setting::Annotation(mailbox, _) if mailbox.mailbox != WHOLE_ACCOUNT => {
                read_existing(self.former, *mailbox).await?.is_some()
            }
            _ => true,
        };
        Ok(is_entered.then_some(setting))
    }

    async fn copy_setting(&self, setting: &Setting, change: &Change) -> Result<()> {
        let copy = async |tx: &mut Transaction| {
            read_account(tx, setting.account()).await?;
            if let Setting::Annotation(mailbox, _) = setting
                && mailbox.mailbox != WHOLE_ACCOUNT
                && !MAILBOX_COUNTERS.at(*mailbox).exists(tx).await?
            {
                return Ok(());
            }
            if tx.get(&change.key).await? != change.here {
                return Ok(());
            }
            names_changed(tx, setting.account());
            let Some(value) = &change.former else {
                tx.clear(change.key.clone());
                return Ok(());
            };
            tx.set(change.key.clone(), value.clone());
            setting.check_limits(tx).await
        };
        self.mail.inner.db.run_idempotent(copy).await
    }
}

#[boxed]
impl Merger for SettingsMerger<'_> {
    async fn apply(&self, change: &Change) -> Result<()> {
        match self.entered(change).await? {
            Some(setting) if change.is_left_alone() => self.copy_setting(&setting, change).await,
            _ => Ok(()),
        }
    }

    /// A deleted annotation counts as empty, so that the report names an edit in the former region.
    async fn retained(&self, key: &Bytes) -> Result<Option<Bytes>> {
        Ok(ANNOTATIONS.has(key).then(Bytes::new))
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        let Some(setting) = self.entered(change).await? else { return Ok(None) };
        let owner = self.directory.owner(setting.account()).await?;
        Ok(Some(match setting {
            Setting::Subscription(_, name) => format!("subscription to {name} of {owner}"),
            Setting::Unsubscription(_) => format!("subscriptions of {owner} to shared folders"),
            Setting::Annotation(mailbox, _) => match read_existing(self.former, mailbox).await? {
                Some(record) => format!("annotations of {} of {owner}", record.name),
                None => format!("preferences and annotations of {owner}"),
            },
        }))
    }
}
