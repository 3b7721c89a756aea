//! Builds and reads the directory's keys. Each key starts with the subspace `d`, followed by one letter for
//! the kind of record. `auxiliary::key_arrival` uses `K`.

use bytes::Bytes;
use sterna_storage_kv::shards::Shard;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Error, Result, Timestamp};

use super::linked::{LinkKind, Linked};
use super::model::{ScriptOwner, ScriptStage};

const SUBSPACE: u8 = b'd';

const DOMAIN: u8 = b'D';
const DOMAIN_BY_SHARD: u8 = b'V';
const NAME: u8 = b'n';
const ALIAS_DOMAIN: u8 = b'N';
const ACCOUNT: u8 = b'A';
const ADDRESS: u8 = b'a';
const MEMBER: u8 = b'm';
const DELETED_ACCOUNT: u8 = b'x';
const DELETED_DOMAIN: u8 = b'y';
const SETTINGS: u8 = b's';
const NEXT_ID: u8 = b'i';
const LOG: u8 = b'l';
const LOG_START: u8 = b't';
const LATEST: u8 = b'v';
const SCIM: u8 = b'd';
const SCIM_USER: u8 = b'j';
const SCRIPT: u8 = b'f';
const ACTIVE_SCRIPT: u8 = b'F';
const DOMAIN_SCRIPT: u8 = b'e';
const ACTIVE_DOMAIN_SCRIPT: u8 = b'E';
const MAIL_SECRET: u8 = b'k';
const ADMIN_ROLE: u8 = b'r';
const WEB_SESSION: u8 = b'w';
const APP_PASSWORD: u8 = b'p';
const API_TOKEN: u8 = b'T';
const SECOND_FACTOR: u8 = b'o';
const GROUP: u8 = b'g';
const GROUP_MEMBER: u8 = b'G';
const GROUP_TOKEN: u8 = b'h';
const HELD: u8 = b'H';
const LINK: u8 = b'b';
const LINK_INDEX: u8 = b'c';
const UNFINISHED_RESTORE: u8 = b'B';
const LAST_ACCESS: u8 = b'8';
const FORMER_ADDRESS: u8 = b'R';
const PERSONAL_ALIAS: u8 = b'u';
const OWNED_ALIAS: u8 = b'U';
const ALIAS_EXPIRY: u8 = b'z';
const RESTORABLE_ACCOUNT: u8 = b'X';
const ACCOUNT_EXPIRY: u8 = b'Z';
const FORMER_PLACE: u8 = b'Q';
const UNSETTLED: u8 = b'W';
const CHANGED_ACCOUNT: u8 = b'J';
const KEY_USER: u8 = b'Y';
const PASSWORD_LINK: u8 = b'P';
const LOGIN_LINK: u8 = b'q';
const ALIAS_BY_TARGET: u8 = b'L';
const ALIASES_INDEXED: u8 = b'M';
const DKIM_TASK: u8 = b'I';

/// What the merge of a former primary region takes a record for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MergedAs {
    Account,
    ClosedAccount,
    Domain,
    Name,
    Address,
    Group,
    GroupMember,
    Role,
    SecondFactor,
    AppPassword,
    ApiToken,
    WebSession,
    /// A link that logs in or sets a password.
    SecretLink,
    Link,
    Scim,
    Script,
    DomainScript,
    ActiveScript,
    ActiveDomainScript,
    Settings,
    /// An index, a task or a counter. It follows the records that the merge changes.
    Derived,
    /// A record of a later release. A change of it is reported.
    Unknown,
}

/// Returns what a merge takes the record with this key for. Every kind of record must be listed.
pub(super) fn merged_as(key: &[u8]) -> MergedAs {
    match key.get(1).copied().unwrap_or_default() {
        ACCOUNT => MergedAs::Account,
        RESTORABLE_ACCOUNT => MergedAs::ClosedAccount,
        DOMAIN => MergedAs::Domain,
        NAME => MergedAs::Name,
        ADDRESS => MergedAs::Address,
        GROUP => MergedAs::Group,
        GROUP_MEMBER => MergedAs::GroupMember,
        ADMIN_ROLE => MergedAs::Role,
        SECOND_FACTOR => MergedAs::SecondFactor,
        APP_PASSWORD => MergedAs::AppPassword,
        API_TOKEN => MergedAs::ApiToken,
        WEB_SESSION => MergedAs::WebSession,
        PASSWORD_LINK | LOGIN_LINK => MergedAs::SecretLink,
        LINK => MergedAs::Link,
        SCIM => MergedAs::Scim,
        SCRIPT => MergedAs::Script,
        DOMAIN_SCRIPT => MergedAs::DomainScript,
        ACTIVE_SCRIPT => MergedAs::ActiveScript,
        ACTIVE_DOMAIN_SCRIPT => MergedAs::ActiveDomainScript,
        SETTINGS => MergedAs::Settings,
        DOMAIN_BY_SHARD | ALIAS_DOMAIN | MEMBER | DELETED_ACCOUNT | DELETED_DOMAIN | NEXT_ID | LOG
        | LOG_START | LATEST | SCIM_USER | MAIL_SECRET | GROUP_TOKEN | HELD | LINK_INDEX
        | UNFINISHED_RESTORE | FORMER_ADDRESS | PERSONAL_ALIAS | OWNED_ALIAS | ALIAS_EXPIRY
        | ACCOUNT_EXPIRY | FORMER_PLACE | UNSETTLED | CHANGED_ACCOUNT | KEY_USER | ALIAS_BY_TARGET
        | ALIASES_INDEXED | DKIM_TASK | LAST_ACCESS | b'K' => MergedAs::Derived,
        _ => MergedAs::Unknown,
    }
}

fn writer(kind: u8) -> KeyWriter {
    KeyWriter::new(SUBSPACE).u8(kind)
}

fn reader(key: &[u8], kind: u8) -> Result<KeyReader<'_>> {
    let mut reader = KeyReader::new(key, SUBSPACE)?;
    match reader.u8()? {
        found if found == kind => Ok(reader),
        _ => Err(Error::Corrupt("directory key of an unexpected kind".into())),
    }
}

/// Returns the keys that start with `prefix`. If `after` is given, the range starts after that key.
fn rest_of(prefix: Bytes, after: Option<Bytes>) -> KeyRange {
    let whole = KeyRange::prefix(&prefix);
    match after {
        None => whole,
        Some(after) => KeyRange::new(KeyRange::key(&after).end, whole.end),
    }
}

/// Returns whether this is the key of an account's record.
pub fn is_account_key(key: &[u8]) -> bool {
    key.starts_with(&[SUBSPACE, ACCOUNT])
}

/// A domain's record.
pub(super) fn domain(id: DomainId) -> Bytes {
    writer(DOMAIN).u64(id.0).finish()
}

/// Reads the domain from the key of its record.
pub(super) fn read_domain(key: &[u8]) -> Result<DomainId> {
    Ok(DomainId(reader(key, DOMAIN)?.u64()?))
}

/// The records of all domains.
pub(super) fn all_domains() -> KeyRange {
    rest_of(writer(DOMAIN).finish(), None)
}

/// The state of the index of domains by shard.
pub(super) fn domain_shards_state() -> Bytes {
    writer(DOMAIN_BY_SHARD).u8(0).finish()
}

/// A domain's entry in that index. The last octet of its id is its shard.
pub(super) fn domain_in_shard(id: DomainId) -> Bytes {
    writer(DOMAIN_BY_SHARD).u8(1).u8(id.0 as u8).u64(id.0).finish()
}

/// Those entries of the shards from `first` to `last`, inclusive.
pub(super) fn domains_in_shards(first: Shard, last: Shard) -> KeyRange {
    let prefix = |shard: Shard| writer(DOMAIN_BY_SHARD).u8(1).u8(shard.0).finish();
    KeyRange::new(prefix(first), KeyRange::prefix(&prefix(last)).end)
}

/// Reads a key of [`domain_in_shard`].
pub(super) fn read_domain_in_shard(key: &[u8]) -> Result<DomainId> {
    let mut reader = reader(key, DOMAIN_BY_SHARD)?;
    reader.fixed::<2>()?;
    Ok(DomainId(reader.u64()?))
}

/// The settings for the rotation of DKIM keys that the tasks follow.
pub(super) fn dkim_settings() -> Bytes {
    writer(DKIM_TASK).u8(0).finish()
}

/// The task for a domain's DKIM keys.
pub(super) fn dkim_task(id: DomainId) -> Bytes {
    writer(DKIM_TASK).u8(1).u64(id.0).finish()
}

/// Entry in the index of those tasks by due time.
pub(super) fn dkim_due(due: Timestamp, id: DomainId) -> Bytes {
    writer(DKIM_TASK).u8(2).u64(due.as_millis().max(0) as u64).u64(id.0).finish()
}

/// All keys of [`dkim_due`].
pub(super) fn all_dkim_due() -> KeyRange {
    rest_of(writer(DKIM_TASK).u8(2).finish(), None)
}

/// Reads a key of [`dkim_due`].
pub(super) fn read_dkim_due(key: &[u8]) -> Result<(Timestamp, DomainId)> {
    let mut reader = reader(key, DKIM_TASK)?;
    reader.u8()?;
    Ok((Timestamp::from_millis(reader.u64()?.cast_signed()), DomainId(reader.u64()?)))
}

/// Maps a domain name to its domain. Domains and alias domains share one namespace.
pub(super) fn name(name: &DomainName) -> Bytes {
    writer(NAME).text(name.as_str()).finish()
}

/// The domain names that sort after `after`.
pub(super) fn names(after: Option<&DomainName>) -> KeyRange {
    rest_of(writer(NAME).finish(), after.map(name))
}

/// Reads the name from a key of [`names`].
pub(super) fn read_name(key: &[u8]) -> Result<DomainName> {
    let text = reader(key, NAME)?.text()?;
    text.parse().map_err(|_| Error::Corrupt("directory domain name".into()))
}

/// Marks a name as an alias domain of the domain.
pub(super) fn alias_domain(domain: DomainId, name: &DomainName) -> Bytes {
    writer(ALIAS_DOMAIN).u64(domain.0).text(name.as_str()).finish()
}

/// The alias domains of a domain.
pub(super) fn alias_domains(domain: DomainId) -> KeyRange {
    rest_of(writer(ALIAS_DOMAIN).u64(domain.0).finish(), None)
}

/// Reads the name from a key of [`alias_domains`].
pub(super) fn read_alias_domain(key: &[u8]) -> Result<DomainName> {
    let mut reader = reader(key, ALIAS_DOMAIN)?;
    reader.u64()?;
    reader.text()?.parse().map_err(|_| Error::Corrupt("directory domain name".into()))
}

/// An account's record.
pub(super) fn account(id: AccountId) -> Bytes {
    writer(ACCOUNT).u64(id.0).finish()
}

/// The accounts with ids after `after`.
pub(super) fn accounts(after: Option<AccountId>) -> KeyRange {
    rest_of(writer(ACCOUNT).finish(), after.map(account))
}

/// Case-folds a local part for comparison, since mail systems ignore case in practice.
pub(super) fn folded(local_part: &str) -> String {
    local_part.to_lowercase()
}

/// Returns the canonical form of an address, which is the same for all its spellings.
pub(super) fn canonical_address(address: &Address) -> String {
    format!("{}@{}", folded(address.local_part()), address.domain())
}

/// Maps a case-folded local part in a domain to its account, alias, group or relay recipient. All four share
/// one namespace.
pub(super) fn address(domain: DomainId, local_part: &str) -> Bytes {
    writer(ADDRESS).u64(domain.0).text(local_part).finish()
}

/// The local parts of a domain that sort after the case-folded local part `after`.
pub(super) fn addresses(domain: DomainId, after: Option<&str>) -> KeyRange {
    rest_of(writer(ADDRESS).u64(domain.0).finish(), after.map(|local_part| address(domain, local_part)))
}

/// The local parts of all domains.
pub(super) fn all_addresses() -> KeyRange {
    rest_of(writer(ADDRESS).finish(), None)
}

/// Reads the case-folded local part from a key of [`addresses`].
pub(super) fn read_local_part(key: &[u8]) -> Result<String> {
    let mut reader = reader(key, ADDRESS)?;
    reader.u64()?;
    reader.text()
}

/// Starts the keys of the aliases that have a target, in any case and with any `+detail`.
fn target_writer(local_part: &str, domain: &DomainName) -> KeyWriter {
    let base = local_part.split_once('+').map_or(local_part, |(base, _)| base);
    writer(ALIAS_BY_TARGET).text(domain.as_str()).text(&folded(base))
}

/// Marks `target` as a target of an alias in `domain`. The value is the key of the alias.
pub(super) fn alias_by_target(target: &Address, domain: DomainId, alias: &Address) -> Bytes {
    target_writer(target.local_part(), target.domain())
        .u64(domain.0)
        .text(&folded(alias.local_part()))
        .finish()
}

/// The keys of [`alias_by_target`] for the target `local_part@name`: of the aliases in `domain`, or in all domains.
pub(super) fn aliases_by_target(local_part: &str, name: &DomainName, domain: Option<DomainId>) -> KeyRange {
    let target = target_writer(local_part, name);
    match domain {
        Some(domain) => rest_of(target.u64(domain.0).finish(), None),
        None => rest_of(target.finish(), None),
    }
}

/// Exists once the aliases of earlier releases have their keys of [`alias_by_target`].
pub(super) fn aliases_indexed() -> Bytes {
    writer(ALIASES_INDEXED).finish()
}

/// Reads the domain from a key of [`addresses`].
pub(super) fn read_address_domain(key: &[u8]) -> Result<DomainId> {
    reader(key, ADDRESS)?.u64().map(DomainId)
}

/// The records of a domain's groups.
pub(super) fn groups(domain: DomainId) -> KeyRange {
    rest_of(writer(GROUP).u64(domain.0).finish(), None)
}

/// Marks an account as a member of the domain. Ids ascend, so the oldest account comes first.
pub(super) fn member(domain: DomainId, account: AccountId) -> Bytes {
    writer(MEMBER).u64(domain.0).u64(account.0).finish()
}

/// The accounts of a domain, oldest first.
pub(super) fn members(domain: DomainId) -> KeyRange {
    rest_of(writer(MEMBER).u64(domain.0).finish(), None)
}

/// The accounts of a domain with ids after `after`.
pub(super) fn members_after(domain: DomainId, after: Option<AccountId>) -> KeyRange {
    rest_of(writer(MEMBER).u64(domain.0).finish(), after.map(|account| member(domain, account)))
}

/// Reads the account from a key of [`members`].
pub(super) fn read_member(key: &[u8]) -> Result<AccountId> {
    let mut reader = reader(key, MEMBER)?;
    reader.u64()?;
    reader.u64().map(AccountId)
}

/// Starts the keys of a domain's SCIM resources.
pub(super) fn scim(domain: DomainId) -> KeyWriter {
    writer(SCIM).u64(domain.0)
}

/// All keys of a domain's SCIM resources.
pub(super) fn all_scim(domain: DomainId) -> KeyRange {
    rest_of(scim(domain).finish(), None)
}

/// Maps an account to the domain and the id of its SCIM user.
pub(super) fn scim_user_of(account: AccountId) -> Bytes {
    writer(SCIM_USER).u64(account.0).finish()
}

/// A mail filter script.
pub(super) fn script(owner: ScriptOwner, name: &str) -> Bytes {
    script_writer(owner).text(name).finish()
}

/// The mail filter scripts of an account or domain.
pub(super) fn scripts(owner: ScriptOwner) -> KeyRange {
    rest_of(script_writer(owner).finish(), None)
}

fn script_writer(owner: ScriptOwner) -> KeyWriter {
    match owner {
        ScriptOwner::Account(account) => writer(SCRIPT).u64(account.0),
        ScriptOwner::Domain(domain) => writer(DOMAIN_SCRIPT).u64(domain.0),
    }
}

/// Reads the name from a key of [`scripts`].
pub(super) fn read_script_name(owner: ScriptOwner, key: &[u8]) -> Result<String> {
    let kind = match owner {
        ScriptOwner::Account(_) => SCRIPT,
        ScriptOwner::Domain(_) => DOMAIN_SCRIPT,
    };
    let mut reader = reader(key, kind)?;
    reader.u64()?;
    reader.text()
}

/// The name of the script that filters an account's mail.
pub(super) fn active_script(account: AccountId) -> Bytes {
    writer(ACTIVE_SCRIPT).u64(account.0).finish()
}

/// The name of the script that runs before or after the scripts of the domain's accounts.
pub(super) fn active_domain_script(domain: DomainId, stage: ScriptStage) -> Bytes {
    let stage = match stage {
        ScriptStage::Before => 0,
        ScriptStage::After => 1,
    };
    writer(ACTIVE_DOMAIN_SCRIPT).u64(domain.0).u8(stage).finish()
}

/// The secret for tokens in outgoing mail; see `Directory::mail_secret`.
pub(super) fn mail_secret() -> Bytes {
    writer(MAIL_SECRET).finish()
}

/// What an account may administer.
pub(super) fn admin_role(account: AccountId) -> Bytes {
    writer(ADMIN_ROLE).u64(account.0).finish()
}

/// The roles of the accounts with ids after `after`.
pub(super) fn admin_roles(after: Option<AccountId>) -> KeyRange {
    rest_of(writer(ADMIN_ROLE).finish(), after.map(admin_role))
}

/// A browser session.
pub(super) fn web_session(account: AccountId, id: [u8; 16]) -> Bytes {
    writer(WEB_SESSION).u64(account.0).fixed(&id).finish()
}

/// The browser sessions of an account.
pub(super) fn web_sessions(account: AccountId) -> KeyRange {
    rest_of(writer(WEB_SESSION).u64(account.0).finish(), None)
}

/// An app password, by its hash.
pub(super) fn app_password(account: AccountId, id: [u8; 16]) -> Bytes {
    writer(APP_PASSWORD).u64(account.0).fixed(&id).finish()
}

/// Reads the account from the key of an app password.
pub(super) fn read_app_password_owner(key: &[u8]) -> Result<AccountId> {
    Ok(AccountId(reader(key, APP_PASSWORD)?.u64()?))
}

/// The app passwords of an account.
pub(super) fn app_passwords(account: AccountId) -> KeyRange {
    rest_of(writer(APP_PASSWORD).u64(account.0).finish(), None)
}

/// Key of a token for the admin API.
pub(super) fn api_token(account: AccountId, id: [u8; 16]) -> Bytes {
    writer(API_TOKEN).u64(account.0).fixed(&id).finish()
}

/// Keys of all API tokens of an account.
pub(super) fn api_tokens(account: AccountId) -> KeyRange {
    rest_of(writer(API_TOKEN).u64(account.0).finish(), None)
}

/// The app passwords of all accounts, starting after the key `after`.
pub(super) fn all_app_passwords(after: Option<Bytes>) -> KeyRange {
    rest_of(writer(APP_PASSWORD).finish(), after)
}

/// The second factor of an account.
pub(super) fn second_factor(account: AccountId) -> Bytes {
    writer(SECOND_FACTOR).u64(account.0).finish()
}

/// The second factors of all accounts.
pub(super) fn all_second_factors() -> KeyRange {
    rest_of(writer(SECOND_FACTOR).finish(), None)
}

/// Reads the account from the key of a second factor.
pub(super) fn read_second_factor_owner(key: &[u8]) -> Result<AccountId> {
    Ok(AccountId(reader(key, SECOND_FACTOR)?.u64()?))
}

/// The link of an entry of a source.
pub(super) fn link(source: &str, kind: LinkKind, id: &str) -> Bytes {
    writer(LINK).text(source).u8(kind as u8).text(id).finish()
}

/// The links of a source whose ids sort after `after`.
pub(super) fn links(source: &str, kind: LinkKind, after: Option<&str>) -> KeyRange {
    rest_of(writer(LINK).text(source).u8(kind as u8).finish(), after.map(|id| link(source, kind, id)))
}

/// Maps an account or group to the key of its link.
pub(super) fn link_of(object: Linked) -> Bytes {
    match object {
        Linked::Account(id) => writer(LINK_INDEX).u8(b'a').u64(id.0).finish(),
        Linked::Group(domain, id) => writer(LINK_INDEX).u8(b'g').u64(domain.0).u64(id).finish(),
    }
}

/// The keys of [`link_of`] for the groups of a domain.
pub(super) fn links_of_groups(domain: DomainId) -> KeyRange {
    rest_of(writer(LINK_INDEX).u8(b'g').u64(domain.0).finish(), None)
}

/// The number of a source's links.
pub(super) fn link_count(source: &str, kind: LinkKind) -> Bytes {
    writer(LINK_INDEX).u8(b'n').text(source).u8(kind as u8).finish()
}

/// A rename by a source, while groups may still have the old address.
pub(super) fn pending_rename(source: &str, account: AccountId, old: &Address) -> Bytes {
    writer(LINK_INDEX).u8(b'r').text(source).u64(account.0).text(&canonical_address(old)).finish()
}

/// The keys of [`pending_rename`] for a source.
pub(super) fn pending_renames(source: &str) -> KeyRange {
    rest_of(writer(LINK_INDEX).u8(b'r').text(source).finish(), None)
}

/// Marks an account as under a legal hold.
pub(super) fn held(account: AccountId) -> Bytes {
    writer(HELD).u64(account.0).finish()
}

/// Marks an account that a restore has created, until its scripts and aliases are restored too.
pub(super) fn unfinished_restore(account: AccountId) -> Bytes {
    writer(UNFINISHED_RESTORE).u64(account.0).finish()
}

/// What this account, or the latest one that was restored from it, could do when it was deleted.
pub(super) fn last_access(account: AccountId, created: Timestamp) -> Bytes {
    writer(LAST_ACCESS).u8(0).u64(account.0).u64(created.as_millis().cast_unsigned()).finish()
}

/// For an account that a restore has created: the [`last_access`] key of the original.
pub(super) fn restored_from(account: AccountId, created: Timestamp) -> Bytes {
    writer(LAST_ACCESS).u8(1).u64(account.0).u64(created.as_millis().cast_unsigned()).finish()
}

/// An address that an account had before a rename. The value is non-empty while groups may still contain the
/// old address, and becomes empty once the new address has replaced it in all groups.
pub(super) fn former_address(account: AccountId, old: &Address, new: &Address) -> Bytes {
    let name = if old.domain() == new.domain() { folded(old.local_part()) } else { canonical_address(old) };
    writer(FORMER_ADDRESS).u64(account.0).text(&name).finish()
}

/// All former addresses of an account.
pub(super) fn former_addresses(account: AccountId) -> KeyRange {
    rest_of(writer(FORMER_ADDRESS).u64(account.0).finish(), None)
}

/// Owner and expiry of a personal alias.
pub(super) fn personal_alias(domain: DomainId, address: &Address) -> Bytes {
    writer(PERSONAL_ALIAS).u64(domain.0).text(&folded(address.local_part())).finish()
}

/// The records of all personal aliases of a domain.
pub(super) fn personal_aliases(domain: DomainId) -> KeyRange {
    rest_of(writer(PERSONAL_ALIAS).u64(domain.0).finish(), None)
}

/// Entry in the index of personal aliases by owner.
pub(super) fn owned_alias(owner: AccountId, address: &Address) -> Bytes {
    writer(OWNED_ALIAS).u64(owner.0).text(&folded(address.local_part())).finish()
}

/// Reads the case-folded local part from an [`owned_alias`] key.
pub(super) fn read_owned_alias(key: &[u8]) -> Result<String> {
    let mut reader = reader(key, OWNED_ALIAS)?;
    reader.u64()?;
    reader.text()
}

/// The index entries for all personal aliases of an account.
pub(super) fn owned_aliases(owner: AccountId) -> KeyRange {
    rest_of(writer(OWNED_ALIAS).u64(owner.0).finish(), None)
}

/// Entry in the index of personal aliases by expiry time.
pub(super) fn alias_expiry(due: Timestamp, domain: DomainId, address: &Address) -> Bytes {
    let due = due.as_millis().max(0) as u64;
    writer(ALIAS_EXPIRY).u64(due).u64(domain.0).text(&folded(address.local_part())).finish()
}

/// The index entries for the personal aliases that expire at or before `now`.
pub(super) fn aliases_expired_at(now: Timestamp) -> KeyRange {
    KeyRange::new(
        writer(ALIAS_EXPIRY).finish(),
        writer(ALIAS_EXPIRY).u64(now.as_millis().max(0) as u64 + 1).finish(),
    )
}

/// A group's record.
pub(super) fn group(domain: DomainId, id: u64) -> Bytes {
    writer(GROUP).u64(domain.0).u64(id).finish()
}

/// The groups of all domains.
pub(super) fn all_groups() -> KeyRange {
    rest_of(writer(GROUP).finish(), None)
}

/// The members of a group whose lookup keys start with `start`.
pub(super) fn group_members_starting(domain: DomainId, group: u64, start: &str) -> KeyRange {
    starting(writer(GROUP_MEMBER).u64(domain.0).u64(group), start)
}

/// The record of a group member, by the member's lookup key.
pub(super) fn group_member(domain: DomainId, group: u64, member: &str) -> Bytes {
    writer(GROUP_MEMBER).u64(domain.0).u64(group).text(member).finish()
}

/// The members of a group that sort after `after`.
pub(super) fn group_members(domain: DomainId, group: u64, after: Option<&str>) -> KeyRange {
    let all = writer(GROUP_MEMBER).u64(domain.0).u64(group).finish();
    rest_of(all, after.map(|member| group_member(domain, group, member)))
}

/// Maps a member's token to the member's lookup key.
pub(super) fn group_token(domain: DomainId, group: u64, token: &str) -> Bytes {
    writer(GROUP_TOKEN).u64(domain.0).u64(group).text(token).finish()
}

/// The tokens of a group's members.
pub(super) fn group_tokens(domain: DomainId, group: u64) -> KeyRange {
    rest_of(writer(GROUP_TOKEN).u64(domain.0).u64(group).finish(), None)
}

/// All data of a domain's groups.
pub(super) fn groups_of(domain: DomainId) -> impl Iterator<Item = KeyRange> {
    let of_kind = move |kind| rest_of(writer(kind).u64(domain.0).finish(), None);
    [GROUP, GROUP_MEMBER, GROUP_TOKEN].into_iter().map(of_kind)
}

/// A deleted account's record.
pub(super) fn deleted_account(id: AccountId) -> Bytes {
    writer(DELETED_ACCOUNT).u64(id.0).finish()
}

/// The deleted accounts with ids after `after`.
pub(super) fn deleted_accounts(after: Option<AccountId>) -> KeyRange {
    rest_of(writer(DELETED_ACCOUNT).finish(), after.map(deleted_account))
}

/// The record of a deleted account that can be restored until `due`.
pub(super) fn restorable_account(
    domain: DomainId,
    address: &Address,
    due: Timestamp,
    id: AccountId,
) -> Bytes {
    restorable_writer(domain, address.local_part()).u64(due.as_millis().max(0) as u64).u64(id.0).finish()
}

fn restorable_writer(domain: DomainId, local_part: &str) -> KeyWriter {
    writer(RESTORABLE_ACCOUNT).u64(domain.0).text(&folded(local_part))
}

/// The restorable accounts that had this address, in the order of their deletion.
pub(super) fn restorable_at(domain: DomainId, address: &Address) -> KeyRange {
    rest_of(restorable_writer(domain, address.local_part()).finish(), None)
}

/// The restorable accounts of a domain, starting after the key `after`.
pub(super) fn restorable_accounts(domain: DomainId, after: Option<Bytes>) -> KeyRange {
    rest_of(writer(RESTORABLE_ACCOUNT).u64(domain.0).finish(), after)
}

/// The restorable accounts of all domains.
pub(super) fn all_restorable_accounts() -> KeyRange {
    rest_of(writer(RESTORABLE_ACCOUNT).finish(), None)
}

/// Reads `due` from a key of [`restorable_account`].
pub(super) fn read_restorable_due(key: &[u8]) -> Result<Timestamp> {
    let mut reader = reader(key, RESTORABLE_ACCOUNT)?;
    reader.u64()?;
    reader.text()?;
    Ok(Timestamp::from_millis(reader.u64()? as i64))
}

/// Entry in the index of restorable accounts by expiry time. Its value is the key of the account's record.
pub(super) fn account_expiry(due: Timestamp, id: AccountId) -> Bytes {
    writer(ACCOUNT_EXPIRY).u64(due.as_millis().max(0) as u64).u64(id.0).finish()
}

/// The index entries for the restorable accounts that expire at or before `now`.
pub(super) fn accounts_expired_at(now: Timestamp) -> KeyRange {
    KeyRange::new(writer(ACCOUNT_EXPIRY).finish(), account_expiry(now, AccountId(u64::MAX)))
}

/// What a deleted account was to the group or personal alias at `address`.
pub(super) fn former_place(account: AccountId, address: &Address) -> Bytes {
    writer(FORMER_PLACE).u64(account.0).text(&canonical_address(address)).finish()
}

/// All former places of a deleted account.
pub(super) fn former_places(account: AccountId) -> KeyRange {
    rest_of(writer(FORMER_PLACE).u64(account.0).finish(), None)
}

/// Marks an account whose latest deletion, restoration or change of domain the mail store may not know yet.
pub(super) fn unsettled(account: AccountId) -> Bytes {
    writer(UNSETTLED).u64(account.0).finish()
}

/// The marks of [`unsettled`] for the accounts with ids after `after`.
pub(super) fn all_unsettled(after: Option<AccountId>) -> KeyRange {
    rest_of(writer(UNSETTLED).finish(), after.map(unsettled))
}

/// Reads the account from a key of [`all_unsettled`].
pub(super) fn read_unsettled(key: &[u8]) -> Result<AccountId> {
    reader(key, UNSETTLED)?.u64().map(AccountId)
}

/// Marks an account whose latest change the index of accounts may not know yet.
pub(super) fn changed_account(account: AccountId) -> Bytes {
    writer(CHANGED_ACCOUNT).u64(account.0).finish()
}

/// The marks of [`changed_account`] for the accounts with ids after `after`.
pub(super) fn changed_accounts(after: Option<AccountId>) -> KeyRange {
    rest_of(writer(CHANGED_ACCOUNT).finish(), after.map(changed_account))
}

/// Reads the account from a key of [`changed_accounts`].
pub(super) fn read_changed_account(key: &[u8]) -> Result<AccountId> {
    reader(key, CHANGED_ACCOUNT)?.u64().map(AccountId)
}

/// The keys in which a text that begins with `start` follows the parts in `writer`.
fn starting(writer: KeyWriter, start: &str) -> KeyRange {
    let key = writer.text(start).finish();
    // Leaves out the octet that ends the text.
    KeyRange::prefix(&key[..key.len() - 1])
}

/// The domain names that begin with `start`.
pub(super) fn names_starting(start: &str) -> KeyRange {
    starting(writer(NAME), start)
}

/// The addresses of a domain, and its restorable accounts, whose case-folded local parts begin with `start`, or
/// with `is_whole` equal it.
pub(super) fn addresses_starting(domain: DomainId, start: &str, is_whole: bool) -> [KeyRange; 2] {
    [ADDRESS, RESTORABLE_ACCOUNT].map(|kind| match is_whole {
        true => KeyRange::prefix(&writer(kind).u64(domain.0).text(start).finish()),
        false => starting(writer(kind).u64(domain.0), start),
    })
}

/// Marks that accounts of `user` may have bodies that are encrypted with the key of `domain`.
pub(super) fn key_user(domain: DomainId, user: DomainId) -> Bytes {
    writer(KEY_USER).u64(domain.0).u64(user.0).finish()
}

/// The other domains that use the key of a domain.
pub(super) fn key_users(domain: DomainId) -> KeyRange {
    rest_of(writer(KEY_USER).u64(domain.0).finish(), None)
}

/// Reads the other domain from a key of [`key_users`].
pub(super) fn read_key_user(key: &[u8]) -> Result<DomainId> {
    let mut reader = reader(key, KEY_USER)?;
    reader.u64()?;
    reader.u64().map(DomainId)
}

/// The link that logs an account in.
pub(super) fn login_link(account: AccountId) -> Bytes {
    writer(LOGIN_LINK).u64(account.0).finish()
}

/// The link that sets an account's password.
pub(super) fn password_link(account: AccountId) -> Bytes {
    writer(PASSWORD_LINK).u64(account.0).finish()
}

/// A deleted domain.
pub(super) fn deleted_domain(id: DomainId) -> Bytes {
    writer(DELETED_DOMAIN).u64(id.0).finish()
}

/// All deleted domains.
pub(super) fn deleted_domains() -> KeyRange {
    rest_of(writer(DELETED_DOMAIN).finish(), None)
}

/// Reads the domain from a key of [`deleted_domains`].
pub(super) fn read_deleted_domain(key: &[u8]) -> Result<DomainId> {
    reader(key, DELETED_DOMAIN)?.u64().map(DomainId)
}

/// The settings.
pub(super) fn settings() -> Bytes {
    writer(SETTINGS).finish()
}

/// The first id that is not reserved yet.
pub(super) fn next_id() -> Bytes {
    writer(NEXT_ID).finish()
}

/// Returns the key of a change log entry, and the offset of its versionstamp.
pub(super) fn log_entry(versionstamp: [u8; 10]) -> (Bytes, usize) {
    (writer(LOG).fixed(&versionstamp).finish(), 2)
}

/// The change log entries after the versionstamp `after`.
pub(super) fn log(after: [u8; 10]) -> KeyRange {
    rest_of(writer(LOG).finish(), Some(log_entry(after).0))
}

/// Reads the versionstamp from a key of [`log`].
pub(super) fn read_log_entry(key: &[u8]) -> Result<[u8; 10]> {
    reader(key, LOG)?.fixed()
}

/// The change log entries up to and including the versionstamp `last`.
pub(super) fn log_until(last: [u8; 10]) -> KeyRange {
    KeyRange::new(writer(LOG).finish(), KeyRange::key(&log_entry(last).0).end)
}

/// The versionstamp of the last entry that was trimmed from the log.
pub(super) fn trimmed_through() -> Bytes {
    writer(LOG_START).finish()
}

/// The entries of the change log, and the keys `trimmed_through` and `latest`. A migration to another
/// database skips all these keys for two reasons: versionstamps are valid only within one database, and only
/// running processes need the log.
pub fn all_of_log() -> impl Iterator<Item = KeyRange> {
    [LOG, LOG_START, LATEST].into_iter().map(|kind| KeyRange::prefix(&writer(kind).finish()))
}

/// The versionstamp of the latest change. Every node watches this key.
pub(super) fn latest() -> Bytes {
    writer(LATEST).finish()
}

/// The key of an address, by its case-folded local part.
pub(super) fn address_of(domain: DomainId, address: &Address) -> Bytes {
    self::address(domain, &folded(address.local_part()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merge_knows_every_kind_of_record() {
        let kinds = include_str!("keys.rs").lines().filter(|line| line.starts_with("const "));
        let kinds: Vec<_> = kinds.filter_map(|line| line.split_once(": u8 = b'")).collect();
        assert!(kinds.len() > 40);
        for (name, letter) in kinds {
            assert_ne!(merged_as(&[SUBSPACE, letter.as_bytes()[0]]), MergedAs::Unknown, "{name}");
        }
    }
}
