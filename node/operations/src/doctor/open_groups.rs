//! Names the large groups of a domain that accept mail from anyone. Some are meant to, so this raises no alert.

use std::collections::HashSet;

use sterna_node_api::finding::{Finding, State};
use sterna_node_api::text;
use sterna_storage_directory::{AddressGroup, Directory, GroupSenders};
use sterna_storage_types::{DomainName, Result, boxed};

/// Members from which a group counts as large, with those of the groups in it.
const LARGE_GROUP_MEMBERS: usize = 20;
/// Groups that are read at once.
const READ_GROUPS: usize = 100;
/// Groups that the finding names.
const NAMED_GROUPS: usize = 20;

/// Returns a finding if the domain has large groups that anyone may write to.
#[boxed]
pub async fn check_open_groups(directory: &Directory, domain: &DomainName) -> Result<Option<Finding>> {
    let Some(id) = directory.domain(domain).await?.map(|domain| domain.id) else { return Ok(None) };
    let mut open = Vec::new();
    let mut after = None;
    loop {
        let groups = directory.groups_by_id(id, after, READ_GROUPS).await?;
        let Some(last) = groups.last() else { break };
        after = Some(last.id);
        for group in groups {
            if group.senders == GroupSenders::Anyone && is_large(directory, group.clone()).await? {
                open.push(group.address.to_string());
            }
        }
    }
    open.sort_by_cached_key(|address| address.to_lowercase());
    Ok(finding(domain, &open))
}

async fn is_large(directory: &Directory, group: AddressGroup) -> Result<bool> {
    let mut seen = HashSet::from([group.id]);
    let mut work = vec![group];
    let mut members = 0;
    while let Some(group) = work.pop() {
        members += group.members as usize;
        if members >= LARGE_GROUP_MEMBERS {
            return Ok(true);
        }
        for member in directory.group_members(&group, None, LARGE_GROUP_MEMBERS).await?.items {
            // A group of the same domain accepts what the outer group has accepted.
            if member.address.domain() == group.address.domain()
                && let Some(inner) = directory.group(&member.address).await?
                && seen.insert(inner.id)
            {
                work.push(inner);
            }
        }
    }
    Ok(false)
}

fn finding(domain: &DomainName, open: &[String]) -> Option<Finding> {
    if open.is_empty() {
        return None;
    }
    let groups = open[..open.len().min(NAMED_GROUPS)].join(", ");
    let text =
        text!("large groups that accept mail from anyone ({count}): {groups}", count = open.len(), groups);
    let cure =
        text!("unless outsiders are to write to them, run `sterna group set ADDRESS --senders domain`");
    Some(Finding::new(domain.as_str(), &text!("groups"), State::Optional, text).with_cure(cure))
}
