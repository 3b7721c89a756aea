//! Compares the links of outside sources and the resources of SCIM with their indexes and counts.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_kv::consistency::{Entries, Fault, Inspection};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Value;
use sterna_storage_types::{AccountId, Result};

use crate::records::{Link, ScimKind, ScimResource, ScimUser};
use crate::tables::{
    LINK_COUNTS, LINKS, SCIM_COUNTS, SCIM_IDS, SCIM_MEMBERS, SCIM_MEMBERSHIPS, SCIM_RESOURCES, SCIM_TERMS,
    SCIM_USERS_OF_ACCOUNTS, link_of, scim_term,
};

/// `LINKS_OF_ACCOUNTS` and `LINKS_OF_GROUPS` may have further entries, for accounts whose link has moved on.
pub(super) async fn inspect_links(config: &mut Inspection<'_>) -> Result<()> {
    let mut counts = BTreeMap::<Bytes, u64>::new();
    let mut links = LINKS.rows();
    while let Some((key, (source, kind, _), link)) = links.next(config).await? {
        if let Some(other) = config.get(link_of(link.object)).await?.filter(|other| *other != key)
            && let Some(value) = config.value(&other).await?
            && Link::decode(&value).is_ok_and(|other| other.object == link.object)
        {
            config.lose(key);
            continue;
        }
        config.require(link_of(link.object).pair(&key)).await?;
        *counts.entry(LINK_COUNTS.key(&source, kind)).or_default() += u64::from(!link.is_gone);
    }
    config.mirror_counts(LINK_COUNTS.scan(), counts).await
}

pub(super) async fn inspect_scim(config: &mut Inspection<'_>) -> Result<()> {
    let mut counts = BTreeMap::<Bytes, u64>::new();
    let mut resources = SCIM_RESOURCES.rows();
    while let Some((_, (domain, kind, id), resource)) = resources.next(config).await? {
        *counts.entry(SCIM_COUNTS.key(domain, kind, id.0[0])).or_default() += 1;
        let Some(account) = resource.account.map(AccountId) else { continue };
        let indexed = match config.get(SCIM_USERS_OF_ACCOUNTS.at(account)).await? {
            Some(user) => config.get(SCIM_RESOURCES.at(user.domain, ScimKind::User, user.id)).await?,
            None => None,
        };
        if indexed.is_none_or(|user| user.account != resource.account) {
            config.replace(
                SCIM_USERS_OF_ACCOUNTS.at(account),
                &ScimUser { domain, id },
                Fault::Missing,
                None,
            );
        }
    }
    let counts = counts.into_iter().map(|(key, count)| (key, count.to_value())).collect();
    config.mirror(SCIM_COUNTS.scan(), counts).await?;

    let entries: Entries<'_> = &|key, value| {
        let (domain, kind, id) = SCIM_RESOURCES.parse(key)?;
        let terms = ScimResource::decode(value)?.terms;
        let terms = terms.iter().map(|term| scim_term(domain, kind, term).and(id).row().pair(&()));
        Ok(terms.chain([SCIM_IDS.at(domain, kind, id).pair(&())]).collect())
    };
    config.fill(SCIM_RESOURCES.scan(), entries).await?;
    let of_id = |key: &Bytes, _: &Bytes| {
        SCIM_IDS.parse(key).map(|(domain, kind, id)| SCIM_RESOURCES.key(domain, kind, id))
    };
    config.prune(SCIM_IDS.scan(), &of_id, entries).await?;
    let of_term = |key: &Bytes, _: &Bytes| {
        SCIM_TERMS.parse(key).map(|(domain, kind, _, id)| SCIM_RESOURCES.key(domain, kind, id))
    };
    config.prune(SCIM_TERMS.scan(), &of_term, entries).await?;
    inspect_scim_members(config).await
}

async fn inspect_scim_members(config: &mut Inspection<'_>) -> Result<()> {
    let mut members = SCIM_MEMBERS.rows();
    while let Some((key, (domain, group, user), ())) = members.next(config).await? {
        let has_both = config.has(&SCIM_RESOURCES.key(domain, ScimKind::Group, group)).await?
            && config.has(&SCIM_RESOURCES.key(domain, ScimKind::User, user)).await?;
        match has_both {
            true => config.require(SCIM_MEMBERSHIPS.at(domain, user, group).pair(&())).await?,
            false => config.lose(key),
        }
    }
    let mut memberships = SCIM_MEMBERSHIPS.rows();
    while let Some((key, (domain, user, group), ())) = memberships.next(config).await? {
        if !config.has(&SCIM_MEMBERS.key(domain, group, user)).await? {
            config.remove(key, None);
        }
    }
    Ok(())
}
