//! The members of groups, and the tokens that identify members in mail from mailing lists.

use std::slice::from_ref;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, Error, Result, Secret, Timestamp, boxed};

use super::group::{account_at, contains, group_in, set_members};
use crate::accounts::requester;
use crate::change_log;
use crate::model::{Account, AddressGroup, Page};
use crate::records::{CacheKey, GroupMemberRecord};
use crate::referrers::reindex;
use crate::store::{Directory, encode_bounded};
use crate::tables::{ACCOUNTS, FILLED_GROUPS, GROUP_MEMBERSHIPS, MEMBER_TOKENS, folded};

/// Maximum members of a group. A message to the group is sent to a few dozen members at a time.
///
/// Past the limit: the admin API rejects further members of a group: `413`.
pub(crate) const GROUP_MEMBERS: usize = 50_000;
/// Maximum members of a group that one transaction adds or removes.
///
/// Past the limit: the admin API rejects more members in one request: `413`. The command line sends several
/// requests.
pub const GROUP_MEMBERS_BATCH: usize = 500;
/// Number of different days on which mail to a member of a mailing list may fail permanently.
///
/// Past the limit: the member is suspended once this number is reached.
pub(crate) const LIST_BOUNCE_DAYS: u32 = 5;
/// The failure days counted for [`LIST_BOUNCE_DAYS`] are reset after this much time without a delivery
/// failure.
pub(crate) const LIST_BOUNCE_MEMORY: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMember {
    /// An account, alias or group of this system, or an external address.
    pub address: Address,
    /// When it was added.
    pub added: Timestamp,
    /// Number of days on which mail to the member has failed permanently.
    pub bounces: u32,
    /// When a bounce was last counted, by the store clock.
    pub last_bounce: Option<Timestamp>,
    /// Whether delivery to the member is suspended, after too many bounces or by a pause.
    pub is_suspended: bool,
}

impl GroupMemberRecord {
    /// Returns whether a pause of the account that has added the member has suspended it.
    pub(super) fn is_paused(&self) -> bool {
        self.is_suspended && self.added_by.is_some() && self.bounces < LIST_BOUNCE_DAYS
    }

    /// Returns whether the member was an account that has been deleted.
    async fn has_ended(&self, tx: &mut Transaction) -> Result<bool> {
        let Some(id) = self.account else { return Ok(false) };
        Ok(tx.get_snapshot(&ACCOUNTS.key(AccountId(id))).await?.is_none())
    }
}

impl From<GroupMember> for GroupMemberRecord {
    fn from(member: GroupMember) -> Self {
        let GroupMember { address, added, bounces, last_bounce, is_suspended } = member;
        Self { address, added, bounces, last_bounce, is_suspended, account: None, added_by: None }
    }
}

impl From<GroupMemberRecord> for GroupMember {
    fn from(record: GroupMemberRecord) -> Self {
        let GroupMemberRecord { address, added, bounces, last_bounce, is_suspended, .. } = record;
        Self { address, added, bounces, last_bounce, is_suspended }
    }
}

/// Position in a list of members: the [`Address::lookup_key`] of the last member that was read.
pub type MemberCursor = String;

/// Token that identifies a member in the links and return paths of a mailing list. The token consists of 16
/// lower-case letters and digits, cannot be guessed, and does not disclose the member's address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberToken(String);

impl MemberToken {
    const LETTERS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";

    /// Returns the token of a member. `secret` comes from [`Directory::mail_secret`]. Tokens are stored, so
    /// the way they are computed must not change.
    pub fn new(secret: &Secret<Vec<u8>>, group: &AddressGroup, member: &Address) -> Self {
        Self::of_lookup_key(secret, group.id, &member.lookup_key())
    }

    pub(crate) fn of_lookup_key(secret: &Secret<Vec<u8>>, group: u64, member: &str) -> Self {
        let key = blake3::derive_key("sterna member of a mailing list", secret.expose());
        let text = format!("{group} {member}");
        let hash = blake3::keyed_hash(&key, text.as_bytes());
        let letter = |octet: &u8| char::from(Self::LETTERS[usize::from(octet % 32)]);
        Self(hash.as_bytes()[..16].iter().map(letter).collect())
    }

    /// Parses a token from a link or return path. Ignores case, since some mail programs change it.
    pub fn parse(text: &str) -> Option<Self> {
        let token = text.to_ascii_lowercase();
        let is_valid = token.len() == 16 && token.bytes().all(|octet| Self::LETTERS.contains(&octet));
        is_valid.then_some(Self(token))
    }

    /// Returns the token as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the reverse-path for mail that the list sends to the member: `dev-owner+TOKEN@` for the list
    /// `dev@`. Mail to the reverse-path reaches the owners of the list.
    pub fn return_path(&self, list: &AddressGroup) -> Option<Address> {
        let local_part = format!("{}{}+{}", list.address.local_part(), AddressGroup::OWNERS, self.0);
        Address::new(&local_part, list.address.domain().clone()).ok()
    }

    /// Extracts the list's address and the member's token from a path that [`Self::return_path`] has built.
    pub fn of_return_path(path: &Address) -> Option<(Address, Self)> {
        let (owners, token) = path.local_part().split_once('+')?;
        let end = owners.len().checked_sub(AddressGroup::OWNERS.len())?;
        let (list, mark) = owners.split_at_checked(end)?;
        let token = Self::parse(token).filter(|_| mark.eq_ignore_ascii_case(AddressGroup::OWNERS))?;
        Some((Address::new(list, path.domain().clone()).ok()?, token))
    }
}

/// Raises the directory's version and wakes the sessions of these accounts, because their rights on shared
/// mailboxes follow their groups.
async fn announce_memberships(tx: &mut Transaction, group: &AddressGroup, accounts: Vec<u64>) -> Result<()> {
    let mut touched = vec![CacheKey::Address(group.domain, folded(group.address.local_part()))];
    touched.extend(accounts.into_iter().map(|id| CacheKey::Account(AccountId(id))));
    change_log::append(tx, touched).await.map(drop)
}

fn new_member(address: &Address, account: Option<u64>, added: Timestamp) -> GroupMemberRecord {
    let address = address.clone();
    GroupMemberRecord {
        address,
        added,
        bounces: 0,
        last_bounce: None,
        is_suspended: false,
        account,
        added_by: None,
    }
}

#[boxed]
impl Directory {
    /// Adds members, at most `GROUP_MEMBERS_BATCH` at once. Existing members are unchanged, except
    /// that a suspension is lifted. Returns the number of new members. Fails with `NotFound` if there is no
    /// such group, and with `TooLarge` if a limit is exceeded.
    pub async fn add_group_members(&self, group: &Address, members: &[Address]) -> Result<usize> {
        self.add_group_members_as(group, members, None).await
    }

    /// Like [`Self::add_group_members`]. `added_by` is the group's owner, if that acts and is no administrator.
    pub async fn add_group_members_as(
        &self,
        group: &Address,
        members: &[Address],
        added_by: Option<AccountId>,
    ) -> Result<usize> {
        check_batch(members)?;
        let group = self.existing_group(group).await?;
        if contains(members, &group.address) {
            return Err(Error::Invalid("a group cannot be a member of itself".into()));
        }
        let secret = self.mail_secret().await?;
        let added = Mutex::new(0);
        let write = self.shared.database.run_idempotent(async |tx| {
            let group = group_in(tx, &group).await?;
            if let Some(owner) = added_by {
                requester::check_in(tx).await?;
                FILLED_GROUPS.at(owner, group.domain, group.id).set(tx, &());
            }
            let mut count = group.members;
            let mut new = 0;
            let mut accounts = Vec::new();
            let added_at = Timestamp::now();
            for address in members {
                let member = address.lookup_key();
                let key = GROUP_MEMBERSHIPS.key(group.domain, group.id, &member);
                let known = tx.get(&key).await?.map(|value| GroupMemberRecord::decode(&value)).transpose()?;
                let known = match known {
                    Some(known) if known.has_ended(tx).await? => {
                        count = count.saturating_sub(1);
                        None
                    }
                    known => known,
                };
                let record = match known {
                    Some(known) if !known.is_suspended => continue,
                    Some(known) => known,
                    None => {
                        count += 1;
                        new += 1;
                        reindex(tx, &key, &[], from_ref(address));
                        let token = MemberToken::new(&secret, &group, address);
                        tx.set(
                            MEMBER_TOKENS.key(group.domain, group.id, token.as_str()),
                            member.into_bytes(),
                        );
                        let account = account_at(tx, address).await?;
                        accounts.extend(account);
                        new_member(address, account, added_at)
                    }
                };
                let record = GroupMemberRecord {
                    bounces: 0,
                    last_bounce: None,
                    is_suspended: false,
                    added_by,
                    ..record
                };
                tx.set(key, encode_bounded(&record)?);
            }
            if count as usize > GROUP_MEMBERS {
                let most = GROUP_MEMBERS;
                return Err(Error::TooLarge(format!("{count} members, at most {most}").into()));
            }
            *added.lock() = new;
            set_members(tx, &group, count).await?;
            announce_memberships(tx, &group, accounts).await
        });
        write.await?;
        Ok(added.into_inner())
    }

    /// Removes members, at most `GROUP_MEMBERS_BATCH` at once. Returns how many of the addresses
    /// were members.
    pub async fn remove_group_members(&self, group: &Address, members: &[Address]) -> Result<usize> {
        check_batch(members)?;
        let group = self.existing_group(group).await?;
        let secret = self.mail_secret().await?;
        let removed = Mutex::new(0);
        let write = self.shared.database.run_idempotent(async |tx| {
            let group = group_in(tx, &group).await?;
            let mut count = 0;
            let mut accounts = Vec::new();
            for address in members {
                let key = GROUP_MEMBERSHIPS.key(group.domain, group.id, &address.lookup_key());
                let Some(value) = tx.get(&key).await? else { continue };
                accounts.extend(GroupMemberRecord::decode(&value)?.account);
                let token = MemberToken::new(&secret, &group, address);
                reindex(tx, &key, from_ref(address), &[]);
                tx.clear(key);
                MEMBER_TOKENS.at(group.domain, group.id, token.as_str()).clear(tx);
                count += 1;
            }
            *removed.lock() = count as usize;
            set_members(tx, &group, group.members.saturating_sub(count)).await?;
            if count > 0 {
                announce_memberships(tx, &group, accounts).await?;
            }
            Ok(())
        });
        write.await?;
        Ok(removed.into_inner())
    }

    /// Changes a member's address, even if the group is full. If the new address is already a member, removes
    /// the old address and adds nothing.
    pub(crate) async fn replace_group_member(
        &self,
        group: &AddressGroup,
        old: &Address,
        new: &Address,
    ) -> Result<()> {
        let secret = self.mail_secret().await?;
        let member = |address: &Address| GROUP_MEMBERSHIPS.key(group.domain, group.id, &address.lookup_key());
        let token = |address: &Address| {
            MEMBER_TOKENS.key(group.domain, group.id, MemberToken::new(&secret, group, address).as_str())
        };
        let write = self.shared.database.run_idempotent(async |tx| {
            let group = group_in(tx, group).await?;
            let Some(value) = tx.get(&member(old)).await? else { return Ok(()) };
            tx.clear(member(old));
            reindex(tx, &member(old), from_ref(old), &[]);
            tx.clear(token(old));
            if tx.get(&member(new)).await?.is_some() {
                return set_members(tx, &group, group.members.saturating_sub(1)).await;
            }
            let record = GroupMemberRecord { address: new.clone(), ..GroupMemberRecord::decode(&value)? };
            tx.set(member(new), encode_bounded(&record)?);
            reindex(tx, &member(new), &[], from_ref(new));
            tx.set(token(new), new.lookup_key().into_bytes());
            Ok(())
        });
        write.await
    }

    /// Lists the members of a group, sorted by address, starting after `after`.
    pub async fn group_members(
        &self,
        group: &AddressGroup,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<GroupMember>> {
        let range = GROUP_MEMBERSHIPS.of(group.domain).and(group.id).after(after);
        self.page(range, limit, async |tx, _, value| {
            let record = GroupMemberRecord::decode(value)?;
            if record.has_ended(tx).await? {
                return Ok(None);
            }
            let member = GroupMember::from(record);
            Ok(Some((member.address.lookup_key(), member)))
        })
        .await
    }

    /// Returns whether the account is a member, by its own address, of the group with this id in its domain.
    pub async fn is_in_group(&self, account: &Account, group: u64) -> Result<bool> {
        let key = GROUP_MEMBERSHIPS.key(account.domain, group, &account.address.lookup_key());
        let Some(value) = self.uncached_source().value(&key).await? else { return Ok(false) };
        Ok(GroupMemberRecord::decode(&value)?.account.is_none_or(|id| id == account.id.0))
    }

    /// Returns whether the address is a member that is not paused. While the directory database is unavailable, the answer comes
    /// from the local replica.
    pub async fn is_group_member(&self, group: &AddressGroup, address: &Address) -> Result<bool> {
        let key = GROUP_MEMBERSHIPS.key(group.domain, group.id, &address.lookup_key());
        let Some(value) = self.uncached_source().value(&key).await? else { return Ok(false) };
        let record = GroupMemberRecord::decode(&value)?;
        match record.account {
            _ if record.is_paused() => Ok(false),
            Some(id) => Ok(self.lookup().account(AccountId(id)).await?.is_some()),
            None => Ok(true),
        }
    }

    /// Returns the member that a token identifies, or `None` if that member has left the group.
    pub async fn group_member_by_token(
        &self,
        group: &AddressGroup,
        token: &MemberToken,
    ) -> Result<Option<Address>> {
        let source = self.uncached_source();
        let Some(member) = source.value(&MEMBER_TOKENS.key(group.domain, group.id, token.as_str())).await?
        else {
            return Ok(None);
        };
        let member = std::str::from_utf8(&member).ok().and_then(|member| member.parse().ok());
        member.map(Some).ok_or_else(|| Error::Corrupt("member of a group".into()))
    }

    /// Records that mail to a member has failed permanently. Counts at most one bounce a day. Suspends the
    /// member after bounces on `LIST_BOUNCE_DAYS` different days. Returns whether this call
    /// suspended the member. If a commit with an unknown outcome was retried, may return `false` even though
    /// this call suspended the member.
    pub async fn record_member_bounce(&self, group: &AddressGroup, member: &Address) -> Result<bool> {
        const DAY: std::time::Duration = std::time::Duration::from_secs(24 * 60 * 60);
        let key = GROUP_MEMBERSHIPS.key(group.domain, group.id, &member.lookup_key());
        let write = self.shared.database.run_idempotent(async |tx| {
            let Some(value) = tx.get(&key).await? else { return Ok(false) };
            let mut record = GroupMemberRecord::decode(&value)?;
            let now = tx.now().await?;
            let age = record.last_bounce.map(|last| now.since(last));
            if record.is_suspended || age.is_some_and(|age| age < DAY) {
                return Ok(false);
            }
            let is_forgotten = age.is_some_and(|age| age > LIST_BOUNCE_MEMORY);
            record.bounces = if is_forgotten { 1 } else { record.bounces + 1 };
            record.last_bounce = Some(now);
            record.is_suspended = record.bounces >= LIST_BOUNCE_DAYS;
            tx.set(key.clone(), record.encode());
            Ok(record.is_suspended)
        });
        write.await
    }
}

fn check_batch(members: &[Address]) -> Result<()> {
    match members.len() > GROUP_MEMBERS_BATCH {
        true => {
            let are = members.len();
            let most = GROUP_MEMBERS_BATCH;
            Err(Error::TooLarge(format!("{are} members at once, at most {most}").into()))
        }
        false => Ok(()),
    }
}
