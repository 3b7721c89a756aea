//! Creates, changes and deletes groups and mailing lists.

use std::collections::HashSet;

use sterna_node_api::{GroupChange, MembersChange, MembersChanged, NewGroupView, into_addresses};
use sterna_storage_directory::{
    AddressGroup, GROUP_MEMBERS_BATCH, NewGroup, Precondition, SendersOrigin, check_display_name,
};
use sterna_storage_types::{Address, Error, boxed};

use super::actor::Actor;
use super::changed_fields::changed_fields;
use super::error::{AdminResult, InField as _};
use super::services::Administration;

#[boxed]
impl Administration {
    /// Creates a group without members.
    pub async fn create_group(&self, actor: Actor<'_>, given: NewGroupView) -> AdminResult<AddressGroup> {
        let NewGroupView { address, list, owners, name, senders, named_senders, send_as, hidden } = given;
        let settings = GroupChange { owners: None, name, senders, named_senders, send_as, hidden };
        let field = if owners.is_empty() || owners.contains(&address) { "owners" } else { "address" };
        let new = NewGroup { address: address.into_inner(), is_list: list, owners: into_addresses(owners) };
        self.check_domain(actor, new.address.domain()).await.in_field("address")?;
        self.check_receivers(actor, &new.address, &new.owners).await.in_field("owners")?;
        settings.name.as_deref().map(check_display_name).transpose().in_field("name")?;
        let configure = |group: &mut AddressGroup| apply_change(&settings, group);
        let group = self.directory.create_group_with(new, &configure).await.in_field(field)?;
        tracing::info!(group = %group.address, "group created");
        Ok(group)
    }

    /// Changes the settings of a group. Once its senders were chosen here, they no longer follow its source.
    pub async fn change_group(
        &self,
        actor: Actor<'_>,
        address: &Address,
        change: GroupChange,
        precondition: Precondition,
    ) -> AdminResult<AddressGroup> {
        self.check_group(actor, address).await?;
        let fields = changed_fields(&change);
        change.name.as_deref().map(check_display_name).transpose().in_field("name")?;
        if let Some(owners) = change.owners.clone().map(into_addresses) {
            let group = self.group(address).await?;
            let before: HashSet<String> = group.owners.iter().map(Address::lookup_key).collect();
            let new: Vec<Address> =
                owners.iter().filter(|owner| !before.contains(&owner.lookup_key())).cloned().collect();
            self.check_receivers(actor, address, &new).await.in_field("owners")?;
            // Owners get mail that no pause stops, and that counts against no account.
            for owner in new.iter().filter(|_| !actor.administers(group.domain)) {
                match self.directory.receiving_domain(owner.domain()).await? {
                    Some(domain) if self.directory.are_colleagues(group.domain, domain.id).await? => {}
                    _ => {
                        let text = "only an administrator can add an owner outside the company";
                        return Err(Error::Denied(text.into())).in_field("owners");
                    }
                }
            }
        }
        let apply = |group: &mut AddressGroup| apply_change(&change, group);
        let group = match self.directory.only_if(precondition).update_group(address, apply).await {
            // The name was checked above, so the error must concern the owners.
            refused @ Err(Error::Invalid(_)) => refused.in_field("owners")?,
            changed => changed?,
        };
        tracing::info!(group = %group.address, fields, "group changed");
        Ok(group)
    }

    /// Removes members of a group, and then adds others.
    pub async fn change_members(
        &self,
        actor: Actor<'_>,
        address: &Address,
        change: MembersChange,
    ) -> AdminResult<MembersChanged> {
        self.check_group(actor, address).await?;
        let add = into_addresses(change.add);
        let remove = into_addresses(change.remove);
        let group = self.group(address).await?;
        self.check_members(actor, &group, &add).await?;
        let removed = match remove.is_empty() {
            true => 0,
            false => self.directory.remove_group_members(address, &remove).await?,
        };
        let owner =
            actor.acting().filter(|_| !actor.administers(group.domain)).map(|acting| acting.account.id);
        let added = match add.is_empty() {
            true => 0,
            false => self.directory.add_group_members_as(address, &add, owner).await?,
        };
        tracing::info!(group = %address, added, removed, "members changed");
        Ok(MembersChanged { added, removed })
    }

    /// Fails unless the actor may add these members to the group.
    pub async fn check_members(
        &self,
        actor: Actor<'_>,
        group: &AddressGroup,
        add: &[Address],
    ) -> AdminResult<()> {
        // Anybody may be on a mailing list, which sends in its own name and which its members can leave. The directory
        // refuses a longer batch.
        if !group.is_list {
            for member in add.iter().take(GROUP_MEMBERS_BATCH) {
                let checked = self.check_receivers(actor, &group.address, std::slice::from_ref(member)).await;
                if checked.is_err() && !self.directory.is_group_member(group, member).await? {
                    checked.in_field("add")?;
                }
            }
        }
        Ok(())
    }

    /// Deletes a group, with its list of members.
    pub async fn delete_group(
        &self,
        actor: Actor<'_>,
        address: &Address,
        precondition: Precondition,
    ) -> AdminResult<()> {
        self.check_group(actor, address).await?;
        self.directory.only_if(precondition).delete_group(address).await?;
        tracing::info!(group = %address, "group deleted");
        Ok(())
    }

    /// Checks addresses that are to get the mail of a group, like the targets of an alias. The group's own domain
    /// is always allowed.
    async fn check_receivers(
        &self,
        actor: Actor<'_>,
        group: &Address,
        receivers: &[Address],
    ) -> AdminResult<()> {
        if actor.is_server_admin() {
            return Ok(());
        }
        let own = self.directory.domain(group.domain()).await?.map(|domain| domain.id);
        for receiver in receivers {
            if self.directory.domain(receiver.domain()).await?.map(|domain| domain.id) != own {
                self.check_targets(actor, std::slice::from_ref(receiver), &[]).await?;
            }
        }
        Ok(())
    }
}

fn apply_change(change: &GroupChange, group: &mut AddressGroup) {
    let GroupChange { name, owners, senders, named_senders, send_as, hidden } = change.clone();
    let named_senders = named_senders.map(into_addresses);
    // A form sends all fields, so there an unchanged value is no choice.
    if senders.is_some_and(|senders| owners.is_none() || senders != group.senders)
        || named_senders.as_ref().is_some_and(|named| *named != group.named_senders)
    {
        group.senders_origin = SendersOrigin::Administrator;
        group.refused_senders.clear();
    }
    group.name = name.unwrap_or_else(|| group.name.clone());
    group.owners = owners.map_or_else(|| group.owners.clone(), into_addresses);
    group.senders = senders.unwrap_or(group.senders);
    group.named_senders = named_senders.unwrap_or_else(|| group.named_senders.clone());
    group.send_as = send_as.unwrap_or(group.send_as);
    group.hidden = hidden.unwrap_or(group.hidden);
}
