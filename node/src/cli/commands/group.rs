//! `sterna group`

use std::io::Read as _;
use std::path::Path;

use hyper::Method;
use serde_json::json;
use sterna_node_api::{GroupChange, MembersChange, NewGroupView, TypedAddress};
use sterna_storage_stores::directory::GROUP_MEMBERS_BATCH;
use sterna_storage_types::Address;

use super::import::open;
use crate::cli::api_client::percent_encode;
use crate::cli::api_commands::{ApiCommands, ensure_change};
use crate::cli::args::{GroupChanges, GroupCommand, MemberArgs};
use crate::cli::output::{Column, cell};

const GROUP_COLUMNS: &[Column] = &[
    ("GROUP", |item| cell(item, "address")),
    ("NAME", |item| cell(item, "name")),
    ("LIST", |item| cell(item, "list")),
    ("MEMBERS", |item| cell(item, "members")),
    ("SENDERS", |item| cell(item, "senders")),
    ("OWNERS", |item| cell(item, "owners")),
];

const MEMBER_COLUMNS: &[Column] = &[
    ("MEMBER", |item| cell(item, "address")),
    ("BOUNCES", |item| cell(item, "bounces")),
    ("SUSPENDED", |item| cell(item, "suspended")),
];

fn at_group(address: &Address) -> String {
    format!("/groups/{}", percent_encode(address.to_string()))
}

impl ApiCommands {
    pub(in crate::cli) async fn group(&self, command: GroupCommand) -> anyhow::Result<()> {
        match command {
            GroupCommand::Add { address, owners, list, members } => {
                let new = NewGroupView { address, list, owners };
                let mut made = self.client.call(Method::POST, "/groups", Some(&new)).await?;
                if !members.is_empty() {
                    let added = self.change_members(&new.address, &members, true).await?;
                    made["members"] = json!(added);
                }
                self.changed(&format!("Group {} is created.", new.address), &made)
            }
            GroupCommand::List { domain } => self.list(domain, "groups", GROUP_COLUMNS).await,
            GroupCommand::Show { address } => {
                Ok(self.output.value(&self.client.get(&at_group(&address)).await?)?)
            }
            GroupCommand::Set(changes) => {
                let GroupChanges { address, name, owners, senders, named_senders, no_named_senders, send_as } =
                    changes;
                let change = GroupChange {
                    name,
                    owners: Some(owners).filter(|owners| !owners.is_empty()),
                    senders: senders.map(Into::into),
                    named_senders: (no_named_senders || !named_senders.is_empty()).then_some(named_senders),
                    send_as: send_as.map(Into::into),
                };
                ensure_change(&change, "group")?;
                let changed = self.client.call(Method::PATCH, &at_group(&address), Some(&change)).await?;
                self.changed(&format!("Group {address} is changed."), &changed)
            }
            GroupCommand::Delete { address } => {
                let result = self.client.delete(&at_group(&address)).await?;
                self.changed(&format!("Group {address} is deleted."), &result)
            }
            GroupCommand::Members { address } => {
                let members = self.client.list_all(&format!("{}/members", at_group(&address))).await?;
                Ok(self.output.table(&members, MEMBER_COLUMNS)?)
            }
            GroupCommand::AddMember(arguments) => {
                let (address, members) = members_of(arguments)?;
                let added = self.change_members(&address, &members, true).await?;
                self.changed(&format!("Members of {address} added: {added}."), &json!({ "added": added }))
            }
            GroupCommand::DeleteMember(arguments) => {
                let (address, members) = members_of(arguments)?;
                let removed = self.change_members(&address, &members, false).await?;
                let text = format!("Members of {address} removed: {removed}.");
                self.changed(&text, &json!({ "removed": removed }))
            }
        }
    }

    /// Adds or removes members, in as many requests as necessary. Returns how many members were added or
    /// removed.
    async fn change_members(
        &self,
        group: &Address,
        members: &[TypedAddress],
        is_added: bool,
    ) -> anyhow::Result<u64> {
        let mut count = 0;
        for part in members.chunks(GROUP_MEMBERS_BATCH) {
            let change = match is_added {
                true => MembersChange { add: part.to_vec(), remove: Vec::new() },
                false => MembersChange { add: Vec::new(), remove: part.to_vec() },
            };
            let path = format!("{}/members", at_group(group));
            let result = self.client.call(Method::PATCH, &path, Some(&change)).await?;
            let field = if is_added { "added" } else { "removed" };
            count += result[field].as_u64().unwrap_or_default();
        }
        Ok(count)
    }
}

fn members_of(arguments: MemberArgs) -> anyhow::Result<(Address, Vec<TypedAddress>)> {
    let members = match &arguments.file {
        Some(file) => read_members(file)?,
        None => arguments.members,
    };
    Ok((arguments.address, members))
}

/// Reads one address from each line. An invalid address fails the command before anything changes.
fn read_members(file: &Path) -> anyhow::Result<Vec<TypedAddress>> {
    let mut text = String::new();
    open(file)?.read_to_string(&mut text)?;
    let lines = (1..).zip(text.lines().map(str::trim));
    let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let read = |(number, line): (u32, &str)| {
        line.parse::<TypedAddress>().map_err(|error| anyhow::anyhow!("line {number}: {error}"))
    };
    lines.map(read).collect()
}
