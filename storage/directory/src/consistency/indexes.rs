//! Inspects all that depends on domains and accounts: the records that they own, and the indexes.

use bytes::Bytes;
use sterna_storage_kv::consistency::{Entries, Fault, Inspection, Scan, SourceOf};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::Conversion;
use sterna_storage_kv::table::{Deletion, OwnerKind, Undelete};
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use super::accounts::{Presence, Roster};
use super::{groups, sources};
use crate::domains::domain_shards::COMPLETE;
use crate::model::{Account, Settings};
use crate::records::{
    AccountRecord, AddressRecord, DkimTask, DomainRecord, NameRecord, PersonalAliasRecord, SettingsRecord,
};
use crate::referrers::{self, addresses_in};
use crate::tables::{
    ACCOUNTS, ACTIVE_ACCOUNT_SCRIPTS, ACTIVE_DOMAIN_SCRIPTS, ADDRESSES, ALIAS_DOMAIN_NAMES,
    ALIASES_BY_TARGET, ALIASES_INDEXED, DELETED_ACCOUNTS, DELETED_DOMAINS, DKIM_TASKS, DKIM_TASKS_BY_TIME,
    DOMAIN_ACCOUNTS, DOMAIN_NAMES, DOMAIN_SHARDS_STATE, DOMAINS, DOMAINS_BY_COMPANY, DOMAINS_BY_SHARD,
    GROUP_MEMBERSHIPS, GROUPS, LAST_ACCESSES, NEXT_ID, PERSONAL_ALIAS_OWNERS, PERSONAL_ALIASES_BY_OWNER,
    PERSONAL_ALIASES_BY_TIME, REFERRERS, RESTORABLE_ACCOUNTS, RESTORABLE_ACCOUNTS_BY_TIME,
    RESTORABLE_DOMAINS, SCRIPTS_OF_ACCOUNTS, SCRIPTS_OF_DOMAINS, SETTINGS, TABLES, address_of,
    alias_by_target, company_hash, domain_in_shard, referrer,
};

/// For indexes whose value is the key of the record.
const IN_VALUE: SourceOf<'static> = &|_, value| Ok(value.clone());

/// Inspects the rest of the directory, once no further account is adopted.
#[boxed]
pub async fn inspect_dependents(config: &mut Inspection<'_>, mut roster: Roster) -> Result<()> {
    remove_unowned(config, &mut roster).await?;
    inspect_settings(config).await?;
    groups::inspect(config, &mut roster).await?;
    inspect_domain_indexes(config).await?;
    inspect_account_indexes(config).await?;
    inspect_aliases(config).await?;
    inspect_referrers(config).await?;
    sources::inspect_links(config).await?;
    sources::inspect_scim(config).await?;
    for table in [DELETED_ACCOUNTS.schema(), DELETED_DOMAINS.schema(), LAST_ACCESSES.schema()] {
        let mut deleted = Scan::new(Some(table), table.range());
        while let Some((key, _)) = deleted.next(config).await? {
            roster.note_id(table.owner_of(&key).unwrap_or(0));
        }
    }
    if config.get(NEXT_ID.at()).await?.unwrap_or(1) <= roster.highest_id {
        config.replace(NEXT_ID.at(), &roster.highest_id.saturating_add(1), Fault::Wrong, None);
    }
    config.flush().await
}

/// Removes the pairs that the deletion of their owner would have cleared, according to the fates of their tables.
async fn remove_unowned(config: &mut Inspection<'_>, roster: &mut Roster) -> Result<()> {
    for table in TABLES.to_vec() {
        if table.fates.deletion != Deletion::Cleared {
            continue;
        }
        let mut pairs = Scan::new(Some(table), table.range());
        while let Some((key, _)) = pairs.next(config).await? {
            let Some(id) = table.owner_of(&key) else { continue };
            roster.note_id(id);
            let is_owned = match table.owner {
                OwnerKind::Account => match roster.presence(config, AccountId(id)).await? {
                    Presence::Open(_) => true,
                    Presence::Closed(_) | Presence::Deleted => {
                        !matches!(table.fates.undelete, Undelete::Cleared(_))
                    }
                    Presence::Purged | Presence::Unknown => false,
                },
                OwnerKind::Domain | OwnerKind::Installation => {
                    config.has(&DOMAINS.key(DomainId(id))).await?
                        || config.has(&DELETED_DOMAINS.key(DomainId(id))).await?
                }
            };
            if !is_owned {
                config.lose(key);
            }
        }
    }
    Ok(())
}

/// Removes the settings that name a domain or a script which does not exist.
async fn inspect_settings(config: &mut Inspection<'_>) -> Result<()> {
    let settings = config.get(SETTINGS.at()).await?.map(Settings::from).unwrap_or_default();
    if let Some(domain) = settings.default_domain
        && !config.has(&DOMAINS.key(domain)).await?
    {
        let record = SettingsRecord::from(&Settings { default_domain: None, ..settings });
        config.replace(SETTINGS.at(), &record, Fault::Wrong, None);
    }
    let mut of_accounts = ACTIVE_ACCOUNT_SCRIPTS.rows();
    while let Some((key, account, active)) = of_accounts.next(config).await? {
        if !config.has(&SCRIPTS_OF_ACCOUNTS.key(account, &active.name)).await? {
            config.lose(key);
        }
    }
    let mut of_domains = ACTIVE_DOMAIN_SCRIPTS.rows();
    while let Some((key, (domain, _), active)) = of_domains.next(config).await? {
        if !config.has(&SCRIPTS_OF_DOMAINS.key(domain, &active.name)).await? {
            config.lose(key);
        }
    }
    Ok(())
}

async fn inspect_domain_indexes(config: &mut Inspection<'_>) -> Result<()> {
    let mut names = DOMAIN_NAMES.rows();
    while let Some((key, _, record)) = names.next(config).await? {
        if let NameRecord::AliasOf(id) = record
            && !config.has(&DOMAINS.key(DomainId(id))).await?
        {
            config.lose(key);
        }
    }
    let aliases: Entries<'_> = &|key, value| match NameRecord::decode(value)? {
        NameRecord::AliasOf(id) => {
            Ok(vec![ALIAS_DOMAIN_NAMES.at(DomainId(id), &DOMAIN_NAMES.parse(key)?).pair(&())])
        }
        NameRecord::Domain(_) => Ok(Vec::new()),
    };
    config.fill(DOMAIN_NAMES.scan(), aliases).await?;
    let name: SourceOf<'_> = &|key, _| Ok(DOMAIN_NAMES.key(&ALIAS_DOMAIN_NAMES.parse(key)?.1));
    config.prune(ALIAS_DOMAIN_NAMES.scan(), name, aliases).await?;

    let shards: Entries<'_> = &|key, _| Ok(vec![domain_in_shard(DOMAINS.parse(key)?).pair(&())]);
    if config.get(DOMAIN_SHARDS_STATE.at()).await?.as_deref() == Some(COMPLETE) {
        config.fill(DOMAINS.scan(), shards).await?;
    }
    let domain: SourceOf<'_> = &|key, _| Ok(DOMAINS.key(DOMAINS_BY_SHARD.parse(key)?.1));
    config.prune(DOMAINS_BY_SHARD.scan(), domain, shards).await?;
    let companies: Entries<'_> = &|key, value| {
        let domain = DOMAINS.parse(key)?;
        let company = DomainRecord::decode(value)?.company;
        Ok(company
            .iter()
            .map(|company| DOMAINS_BY_COMPANY.at(company_hash(company), domain).pair(&()))
            .collect())
    };
    config.fill(DOMAINS.scan(), companies).await?;
    let member: SourceOf<'_> = &|key, _| Ok(DOMAINS.key(DOMAINS_BY_COMPANY.parse(key)?.1));
    config.prune(DOMAINS_BY_COMPANY.scan(), member, companies).await?;
    let deleted: Entries<'_> = &|key, value| {
        let entry = RESTORABLE_DOMAINS.at(DOMAINS.parse(key)?).pair(&());
        Ok(Vec::from_iter(DomainRecord::decode(value)?.deletion.map(|_| entry)))
    };
    config.fill(DOMAINS.scan(), deleted).await?;
    let record: SourceOf<'_> = &|key, _| Ok(DOMAINS.key(RESTORABLE_DOMAINS.parse(key)?));
    config.prune(RESTORABLE_DOMAINS.scan(), record, deleted).await?;

    let times: Entries<'_> = &|key, value| {
        Ok(vec![DKIM_TASKS_BY_TIME.at(DkimTask::decode(value)?.due, DKIM_TASKS.parse(key)?).pair(&())])
    };
    config.fill(DKIM_TASKS.scan(), times).await?;
    let task: SourceOf<'_> = &|key, _| Ok(DKIM_TASKS.key(DKIM_TASKS_BY_TIME.parse(key)?.1));
    config.prune(DKIM_TASKS_BY_TIME.scan(), task, times).await
}

async fn inspect_account_indexes(config: &mut Inspection<'_>) -> Result<()> {
    let members: Entries<'_> = &|_, value| {
        let account = Account::from(AccountRecord::decode(value)?);
        Ok(vec![DOMAIN_ACCOUNTS.at(account.domain, account.id).pair(&())])
    };
    config.fill(ACCOUNTS.scan(), members).await?;
    let account: SourceOf<'_> = &|key, _| Ok(ACCOUNTS.key(DOMAIN_ACCOUNTS.parse(key)?.1));
    config.prune(DOMAIN_ACCOUNTS.scan(), account, members).await?;

    let times: Entries<'_> = &|key, _| {
        let (_, _, due, id) = RESTORABLE_ACCOUNTS.parse(key)?;
        Ok(vec![RESTORABLE_ACCOUNTS_BY_TIME.at(due, id).pair(key)])
    };
    config.fill(RESTORABLE_ACCOUNTS.scan(), times).await?;
    config.prune(RESTORABLE_ACCOUNTS_BY_TIME.scan(), IN_VALUE, times).await
}

async fn inspect_aliases(config: &mut Inspection<'_>) -> Result<()> {
    let targets: Entries<'_> = &|key, value| {
        let AddressRecord::Alias(alias, targets, _) = AddressRecord::decode(value)? else {
            return Ok(Vec::new());
        };
        let domain = ADDRESSES.parse(key)?.0;
        Ok(targets.iter().map(|target| alias_by_target(target, domain, &alias).pair(key)).collect())
    };
    // Until that key exists, the conversion is still adding aliases.
    if config.repairs() || config.has(&ALIASES_INDEXED.key()).await? {
        config.fill(ADDRESSES.scan(), targets).await?;
    }
    config.prune(ALIASES_BY_TARGET.scan(), IN_VALUE, targets).await?;

    let mut personal = PERSONAL_ALIAS_OWNERS.rows();
    while let Some((key, _, record)) = personal.next(config).await? {
        let alias = config.get(address_of(record.domain, &record.address)).await?;
        if !matches!(alias, Some(AddressRecord::Alias(..))) && config.has(&DOMAINS.key(record.domain)).await?
        {
            config.lose(key);
        }
    }
    let entries: Entries<'_> = &|key, value| {
        Ok(PersonalAliasRecord::decode(value)?.index_keys().map(|entry| (entry, key.clone())).collect())
    };
    config.fill(PERSONAL_ALIAS_OWNERS.scan(), entries).await?;
    config.prune(PERSONAL_ALIASES_BY_OWNER.scan(), IN_VALUE, entries).await?;
    config.prune(PERSONAL_ALIASES_BY_TIME.scan(), IN_VALUE, entries).await
}

async fn inspect_referrers(config: &mut Inspection<'_>) -> Result<()> {
    let entries: Entries<'_> = &|key, value| {
        Ok(addresses_in(key, value)?
            .iter()
            .map(|address| (referrer(address, key).key(), Bytes::new()))
            .collect())
    };
    if Conversion::is_marked_done(&mut config.begin().await?, referrers::CONVERSION).await? {
        for records in [
            ACCOUNTS.scan(),
            DOMAINS.scan(),
            GROUP_MEMBERSHIPS.scan(),
            RESTORABLE_ACCOUNTS.scan(),
            ADDRESSES.scan(),
            SCRIPTS_OF_DOMAINS.scan(),
            SCRIPTS_OF_ACCOUNTS.scan(),
            GROUPS.scan(),
        ] {
            config.fill(records, entries).await?;
        }
    }
    let record: SourceOf<'_> = &|key, _| Ok(REFERRERS.parse(key)?.2);
    config.prune(REFERRERS.scan(), record, entries).await
}
