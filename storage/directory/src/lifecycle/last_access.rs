//! Remembers what a deleted account could do last, so that a restore from an older backup gives back nothing that
//! was taken away in between. The record outlasts the account, since backups do. So it has no name, address or
//! secret, only digests with which the values in a backup are compared.
//!
//! A restored account has a new id. All accounts that stem from the same original share one record.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Address, Result, Timestamp, boxed};

use crate::access::second_factor::SecondFactor;
use crate::accounts::rehash::form_of;
use crate::links;
use crate::model::{Account, Alias, ExternalIdentity};
use crate::records::{
    AddressRecord, Digest, FactorState, Fate, FormerGroup, FormerPlace, LastAccess, LastPlace, ScriptRecord,
};
use crate::store::Directory;
use crate::tables::{
    ACTIVE_ACCOUNT_SCRIPTS, FORMER_PLACES, LAST_ACCESSES, PERSONAL_ALIASES_BY_OWNER, RESTORED_FROM,
    SECOND_FACTORS, aliases_of_target, folded, script_name, scripts_of,
};

/// Maximum ordinary aliases that are remembered. A restore creates no others, but most still exist anyway.
const REMEMBERED_ALIASES: usize = 200;
/// Maximum groups and personal aliases of which the places are remembered. A restore names the other groups.
const REMEMBERED_PLACES: usize = 2_000;

#[boxed]
impl LastAccess {
    /// Reads the access of an account that is not purged yet, except for its aliases and groups.
    pub(crate) async fn of(tx: &mut Transaction, account: &Account, fate: Fate) -> Result<Self> {
        let factor = SECOND_FACTORS.at(account.id).get(tx).await?;
        let factor = factor.filter(|factor| factor.is_confirmed).map(|factor| FactorState {
            created: factor.created,
            last_step: factor.last_step,
            recovery_codes: factor.recovery_codes.iter().map(|code| digest([code])).collect(),
        });
        let has_left = links::is_inactive(tx, account.id).await? && !account.shared;
        Ok(Self {
            account: account.id,
            fate,
            enabled: account.enabled && !has_left,
            has_left: account.has_left || has_left,
            is_forward_paused: account.pauses_forward() || (has_left && !account.has_left),
            shared: account.shared,
            recipients_per_day: account.recipients_per_day,
            login_networks: account.login_networks.clone(),
            password: password_digest(account),
            identity: account.identity.as_ref().map(identity_digest),
            factor,
            forward: account.forward.iter().map(|target| address_digest([target])).collect(),
            scripts: scripts_digest(tx, account.id).await?,
            aliases: None,
            hidden: account.hidden,
            password_forms: account.password_forms.clone(),
            groups: Vec::new(),
            given_password_ended: Some(account.given_password_ended.unwrap_or(Timestamp::from_millis(0))),
        })
    }

    /// Takes away from the account and the second factor in a backup what the account has lost since. A
    /// password that has changed is removed. A second factor or an identity that the backup lacks cannot
    /// protect the account, which is therefore suspended.
    pub(crate) fn restrict(
        &self,
        directory: &Directory,
        account: &mut Account,
        factor: &mut Option<SecondFactor>,
    ) {
        self.restrict_settings(account);
        let ended = self.given_password_ended.filter(|ended| ended.as_millis() > 0);
        account.given_password_ended = account.given_password_ended.max(ended);
        if self.had_form(directory, account) {
            account.password_forms.clone_from(&self.password_forms);
        } else if password_digest(account) != self.password {
            account.password_hash = None;
            account.password_forms.clear();
        }
        if account.identity.as_ref().map(identity_digest) != self.identity {
            account.identity = None;
            if self.identity.is_some() {
                account.suspend();
            }
        }
        match (factor.as_mut(), &self.factor) {
            (Some(factor), Some(last)) if factor.created == last.created => {
                factor.last_step = factor.last_step.max(last.last_step);
                factor.recovery_codes.retain(|code| last.recovery_codes.contains(&digest([code])));
            }
            (_, last) => {
                if last.is_some() {
                    account.suspend();
                }
                account.second_factor = false;
                *factor = None;
            }
        }
    }

    /// Returns whether the user of `old`, an account in a backup, may have called a password a given one since,
    /// although this record does not show it.
    pub(crate) fn may_hide_given_password(&self, directory: &Directory, old: &Account) -> bool {
        let is_changed = !self.had_form(directory, old) && password_digest(old) != self.password;
        match self.given_password_ended {
            // A restore in between may have had to guess the time.
            Some(_) => is_changed && self.account != old.id,
            // A password may have been set and removed again.
            None => is_changed || old.password_hash.is_none(),
        }
    }

    fn had_form(&self, directory: &Directory, old: &Account) -> bool {
        self.password.is_some() && directory.open_forms(&self.password_forms).contains(&form_of(old))
    }

    /// Like [`Self::restrict`], for all but the credentials.
    pub(crate) fn restrict_settings(&self, account: &mut Account) {
        if !self.enabled {
            account.suspend();
        }
        account.has_left |= self.has_left;
        account.is_forward_chosen &= !self.is_forward_paused;
        account.shared |= self.shared;
        account.hidden |= self.hidden;
        account.recipients_per_day = self.recipients_per_day;
        account.login_networks.clone_from(&self.login_networks);
        let forwards = account.forward.len();
        account.forward.retain(|target| self.forward.contains(&address_digest([target])));
        account.keep_copy |= account.forward.len() < forwards;
    }

    /// Makes a restore bring the account back suspended, without its password and its forwarding.
    pub(crate) fn distrust(&mut self) {
        self.enabled = false;
        self.password = None;
        self.password_forms.clear();
        self.forward.clear();
        self.given_password_ended = None;
    }

    /// Returns whether the account still had this ordinary alias, with the same targets.
    pub fn had_alias(&self, alias: &Alias) -> bool {
        self.had(address_digest([&alias.address].into_iter().chain(&alias.targets)))
    }

    /// Returns whether the account still had this personal alias.
    pub fn had_personal_alias(&self, alias: &Address) -> bool {
        self.had(digest([folded(alias.local_part())]))
    }

    fn had(&self, alias: Digest) -> bool {
        self.aliases.as_ref().is_none_or(|aliases| aliases.contains(&alias))
    }

    /// Returns whether the account still had the scripts that `old` has in `backup`, with the same one active.
    pub async fn had_scripts(&self, backup: &Directory, old: AccountId) -> Result<bool> {
        Ok(scripts_digest(&mut backup.shared.database.begin(), old).await? == self.scripts)
    }
}

/// Returns the key of the record that an account shares with those that it stems from. The creation time is part
/// of it, because another installation's backup has the same ids for other accounts.
pub(crate) async fn key_of(tx: &mut Transaction, account: &Account) -> Result<Bytes> {
    let inherited =
        tx.get(&RESTORED_FROM.key(account.id, account.created.as_millis().cast_unsigned())).await?;
    Ok(inherited
        .unwrap_or_else(|| LAST_ACCESSES.key(account.id, account.created.as_millis().cast_unsigned())))
}

pub(crate) async fn read(tx: &mut Transaction, key: &[u8]) -> Result<Option<LastAccess>> {
    tx.get(key).await?.map(|value| LastAccess::decode(&value)).transpose()
}

/// Records the access of an account that this transaction closes or deletes.
pub(crate) async fn record_deletion(tx: &mut Transaction, account: &Account, fate: Fate) -> Result<()> {
    let mut last = LastAccess::of(tx, account, fate).await?;
    last.aliases = Some(alias_digests(tx, account).await?);
    let key = key_of(tx, account).await?;
    tx.set(key, last.encode());
    Ok(())
}

/// Updates the record of a closed account before it is purged: its user may have left meanwhile.
pub(crate) async fn record_purge(tx: &mut Transaction, account: &Account) -> Result<()> {
    let key = key_of(tx, account).await?;
    let earlier = read(tx, &key).await?;
    if earlier.as_ref().is_none_or(|earlier| earlier.account == account.id) {
        let mut last = LastAccess::of(tx, account, Fate::Purged).await?;
        last.aliases = earlier.and_then(|earlier| earlier.aliases);
        last.groups = last_places(tx, account.id).await?;
        tx.set(key, last.encode());
    }
    Ok(())
}

/// Returns the places in groups that a closed account has lost at its deletion.
pub(crate) async fn last_places(tx: &mut Transaction, account: AccountId) -> Result<Vec<LastPlace>> {
    let options = RangeOptions { limit: Some(REMEMBERED_PLACES), ..RangeOptions::SNAPSHOT };
    let mut places = Vec::new();
    for (_, value) in tx.range(FORMER_PLACES.of(account).range(), options).collect().await? {
        if let FormerPlace::Group(former) = FormerPlace::decode(&value)? {
            let FormerGroup { id: group, is_owner, is_only_owner, is_sender, member, .. } = former;
            places.push(LastPlace { group, is_owner, is_only_owner, is_sender, is_member: member.is_some() });
        }
    }
    Ok(places)
}

async fn alias_digests(tx: &mut Transaction, account: &Account) -> Result<Vec<Digest>> {
    let mut digests = Vec::new();
    for (key, _) in
        tx.range(PERSONAL_ALIASES_BY_OWNER.of(account.id).range(), RangeOptions::SNAPSHOT).collect().await?
    {
        digests.push(digest([PERSONAL_ALIASES_BY_OWNER.parse(&key)?.1]));
    }
    let address = &account.address;
    let index = aliases_of_target(address.local_part(), address.domain()).and(account.domain).range();
    let options = RangeOptions { limit: Some(REMEMBERED_ALIASES), ..RangeOptions::SNAPSHOT };
    let aliases: Vec<Bytes> =
        tx.range(index, options).collect().await?.into_iter().map(|(_, key)| key).collect();
    for value in tx.get_many(&aliases, true).await?.into_iter().flatten() {
        if let AddressRecord::Alias(alias, targets, _) = AddressRecord::decode(&value)? {
            digests.push(address_digest([&alias].into_iter().chain(&targets)));
        }
    }
    Ok(digests)
}

async fn scripts_digest(tx: &mut Transaction, account: AccountId) -> Result<Digest> {
    let active = ACTIVE_ACCOUNT_SCRIPTS.at(account).get_snapshot(tx).await?;
    let mut parts = vec![digest(active.map(|active| active.name))];
    let mut scripts = tx.range(scripts_of(account.into()).range(), RangeOptions::SNAPSHOT);
    while let Some((key, value)) = scripts.next().await? {
        let name = script_name(account.into(), &key)?;
        parts.push(digest([name, ScriptRecord::decode(&value)?.text]));
    }
    Ok(digest(parts))
}

/// The hash has a random salt, so its digest does not help to guess the password.
fn password_digest(account: &Account) -> Option<Digest> {
    account.password_hash.as_ref().map(|hash| digest([hash.expose()]))
}

fn identity_digest(identity: &ExternalIdentity) -> Digest {
    digest([&identity.issuer, &identity.subject])
}

fn address_digest<'a>(addresses: impl IntoIterator<Item = &'a Address>) -> Digest {
    digest(addresses.into_iter().map(ToString::to_string))
}

fn digest(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Digest {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        let part = part.as_ref();
        hasher.update(&(part.len() as u64).to_be_bytes()).update(part);
    }
    let mut digest = Digest::default();
    hasher.finalize_xof().fill(&mut digest);
    digest
}
