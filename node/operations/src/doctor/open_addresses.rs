//! Names the groups of a domain that accept mail from anyone, its aliases from earlier releases that all targets
//! may send as, and its suspended accounts that forward mail. Some are meant to be so, so this raises no alert.

use sterna_node_api::finding::{Finding, State};
use sterna_node_api::text;
use sterna_storage_directory::{Directory, Domain, GroupSenders};
use sterna_storage_types::{Result, boxed};

/// Addresses that are read at once.
const READ_ADDRESSES: usize = 500;
/// Addresses that a finding names.
const NAMED_ADDRESSES: usize = 20;

/// Returns a finding if the domain has groups that anyone may write to.
#[boxed]
pub async fn check_open_groups(directory: &Directory, domain: &Domain) -> Result<Option<Finding>> {
    let mut open = Vec::new();
    let mut after = None;
    loop {
        let groups = directory.groups_by_id(domain.id, after, READ_ADDRESSES).await?;
        let Some(last) = groups.last() else { break };
        after = Some(last.id);
        let groups = groups.iter().filter(|group| group.senders == GroupSenders::Anyone);
        open.extend(groups.map(|group| group.address.to_string()));
    }
    open.sort_by_cached_key(|address| address.to_lowercase());
    let groups = first_of(&open);
    let text = text!("groups that accept mail from anyone ({count}): {groups}", count = open.len(), groups);
    let cure =
        text!("unless outsiders are to write to them, run `sterna group set ADDRESS --senders domain`");
    let finding = Finding::new(domain.name.as_str(), &text!("groups"), State::Optional, text);
    Ok((!open.is_empty()).then(|| finding.with_cure(cure)))
}

/// Returns a finding if the domain has aliases with several targets whose senders nobody has chosen.
#[boxed]
pub async fn check_open_aliases(directory: &Directory, domain: &Domain) -> Result<Option<Finding>> {
    let mut open = Vec::new();
    let mut after: Option<String> = None;
    loop {
        let page = directory.aliases(&domain.name, after.as_deref(), READ_ADDRESSES).await?;
        let aliases = page.items.iter().filter(|alias| alias.send_as.is_none() && alias.targets.len() > 1);
        open.extend(aliases.map(|alias| alias.address.to_string()));
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    let aliases = first_of(&open);
    let text =
        text!("aliases that all targets may send as ({count}): {aliases}", count = open.len(), aliases);
    let cure = text!("run `sterna alias set ADDRESS` with `--send-as TARGETS` or `--no-send-as`");
    let finding = Finding::new(domain.name.as_str(), &text!("aliases"), State::Optional, text);
    Ok((!open.is_empty()).then(|| finding.with_cure(cure)))
}

/// Returns a finding if suspended accounts forward mail out of the domain, by addresses that were set during the
/// suspension. The targets are left out, because not every reader may see them.
#[boxed]
pub async fn check_leavers(directory: &Directory, domain: &Domain) -> Result<Option<Finding>> {
    let mut open = Vec::new();
    let mut after: Option<String> = None;
    loop {
        let page = directory.accounts(&domain.name, after.as_deref(), READ_ADDRESSES).await?;
        for account in page.items.iter().filter(|account| account.pauses_filter()) {
            for target in &account.forward {
                let to = directory.receiving_domain(target.domain()).await?.map(|to| to.id);
                if to != Some(domain.id) && !directory.pauses_forward_to(account, to) {
                    open.push(account.address.to_string());
                    break;
                }
            }
        }
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    let accounts = first_of(&open);
    let text = text!(
        "suspended accounts that forward mail to other domains ({count}): {accounts}",
        count = open.len(),
        accounts
    );
    let cure = text!("see `sterna account forwardings`, and remove unwanted targets");
    let finding = Finding::new(domain.name.as_str(), &text!("forwarding"), State::Optional, text);
    Ok((!open.is_empty()).then(|| finding.with_cure(cure)))
}

fn first_of(addresses: &[String]) -> String {
    addresses[..addresses.len().min(NAMED_ADDRESSES)].join(", ")
}
