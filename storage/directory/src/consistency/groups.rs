//! Compares groups with their addresses, their members and the members' tokens.

use bytes::Bytes;
use sterna_storage_kv::consistency::{Entries, Fault, Inspection, SourceOf};
use sterna_storage_types::{DomainId, Result, Secret};

use super::accounts::Roster;
use crate::groups::group_members::MemberToken;
use crate::records::{AddressRecord, GroupRecord};
use crate::tables::{ADDRESSES, DOMAINS, GROUP_MEMBERSHIPS, GROUPS, MAIL_SECRET, MEMBER_TOKENS, address_of};

pub(super) async fn inspect(config: &mut Inspection<'_>, roster: &mut Roster) -> Result<()> {
    let mut groups = GROUPS.rows();
    while let Some((key, (domain, id), record)) = groups.next(config).await? {
        roster.note_id(id);
        // The groups and addresses of a deleted domain are cleared in several steps.
        if !config.has(&DOMAINS.key(domain)).await? {
            continue;
        }
        let place = address_of(domain, &record.address).key();
        let is_taken = match config.get(address_of(domain, &record.address)).await? {
            Some(AddressRecord::Group(other)) => {
                other != id && has_address(config, domain, other, &place).await?
            }
            Some(AddressRecord::Account(_) | AddressRecord::Alias(..)) => true,
            Some(AddressRecord::Relayed) | None => false,
        };
        if is_taken {
            config.lose(key);
            continue;
        }
        config.require(address_of(domain, &record.address).pair(&AddressRecord::Group(id))).await?;
        let members = GROUP_MEMBERSHIPS.scan_in(GROUP_MEMBERSHIPS.of(domain).and(id).range());
        let members = u32::try_from(members.count(config).await?).unwrap_or(u32::MAX);
        if members != record.members {
            let loss = config.loss_of(&key).filter(|_| members < record.members);
            config.replace(GROUPS.at(domain, id), &GroupRecord { members, ..record }, Fault::Wrong, loss);
        }
    }
    let mut addresses = ADDRESSES.rows();
    while let Some((key, (domain, _), record)) = addresses.next(config).await? {
        if let AddressRecord::Group(id) = record
            && config.has(&DOMAINS.key(domain)).await?
            && !has_address(config, domain, id, &key).await?
        {
            roster.note_id(id);
            config.lose(key);
        }
    }
    let mut members = GROUP_MEMBERSHIPS.rows();
    while let Some((key, (domain, group, _), _)) = members.next(config).await? {
        if !config.has(&GROUPS.key(domain, group)).await? {
            roster.note_id(group);
            config.lose(key);
        }
    }
    inspect_tokens(config).await
}

async fn has_address(config: &mut Inspection<'_>, domain: DomainId, id: u64, key: &[u8]) -> Result<bool> {
    let group = config.get(GROUPS.at(domain, id)).await?;
    Ok(group.is_some_and(|group| address_of(domain, &group.address).key() == key))
}

async fn inspect_tokens(config: &mut Inspection<'_>) -> Result<()> {
    let stored = config.get(MAIL_SECRET.at()).await?;
    let secret = stored.clone().unwrap_or_else(|| Bytes::copy_from_slice(&rand::random::<[u8; 32]>()));
    if stored.is_none() && config.first(GROUP_MEMBERSHIPS.all()).await?.is_some() {
        config.replace(MAIL_SECRET.at(), &secret, Fault::Missing, None);
    }
    let secret = Secret::new(secret.to_vec());
    let tokens: Entries<'_> = &|key, _| {
        let (domain, group, member) = GROUP_MEMBERSHIPS.parse(key)?;
        let token = MemberToken::of_lookup_key(&secret, group, &member);
        Ok(vec![MEMBER_TOKENS.at(domain, group, token.as_str()).pair(&member.into())])
    };
    let member: SourceOf<'_> = &|key, member| {
        let (domain, group, _) = MEMBER_TOKENS.parse(key)?;
        Ok(GROUP_MEMBERSHIPS.key(domain, group, &String::from_utf8_lossy(member)))
    };
    config.fill(GROUP_MEMBERSHIPS.scan(), tokens).await?;
    config.prune(MEMBER_TOKENS.scan(), member, tokens).await
}
