//! `sterna group`

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use sterna_node_api::client::requests;
use sterna_node_api::setting_flags::SettingFlags;
use sterna_node_api::{
    AddressGroupView, GroupChange, GroupMemberView, MembersChange, NewGroupView, TypedAddress,
};
use sterna_storage_directory::GROUP_MEMBERS_BATCH;
use sterna_storage_types::{Address, DomainName};

use super::setting_change::{SettingChange, ensure_given, given_addresses};
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns};

/// `sterna group`
#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// Create a group or mailing list. Without --senders, it accepts no mail from outside
    Add(NewGroupArgs),
    /// List the groups of one domain, or of all
    List {
        /// Domain name
        domain: Option<DomainName>,
    },
    /// Show a group
    Show {
        /// Address of the group
        address: Address,
    },
    /// Change a group
    Set {
        /// Address of the group
        address: Address,
        /// The settings to change.
        #[command(flatten)]
        settings: SettingFlags<GroupChange>,
    },
    /// Delete a group
    Delete {
        /// Address of the group
        address: Address,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
    /// List the members of a group
    Members {
        /// Address of the group
        address: Address,
    },
    /// Add members. Adding a suspended member resumes delivery to that member
    AddMember(MemberArgs),
    /// Remove members
    DeleteMember(MemberArgs),
}

/// `sterna group add`
#[derive(Debug, Args)]
#[command(mut_arg("owner", |owner| owner.required(true)))]
pub struct NewGroupArgs {
    /// Address of the group
    pub address: TypedAddress,
    /// Create a mailing list: members can unsubscribe, and bounces go to the owners
    #[arg(long)]
    pub list: bool,
    /// Addresses of its first members
    #[arg(long = "member", value_delimiter = ',')]
    pub members: Vec<TypedAddress>,
    /// Its settings.
    #[command(flatten)]
    pub settings: SettingFlags<GroupChange, false>,
}

/// Members to add or remove.
#[derive(Debug, Args)]
pub struct MemberArgs {
    /// Address of the group
    pub address: Address,
    /// Addresses of the members
    #[arg(value_delimiter = ',', required_unless_present = "file")]
    pub members: Vec<TypedAddress>,
    /// List of addresses, as text, CSV or a workbook; `-` reads standard input
    #[arg(long, conflicts_with = "members")]
    pub file: Option<PathBuf>,
}

const GROUP_COLUMNS: &[Column<AddressGroupView>] = columns![
    "GROUP": address,
    "NAME": name,
    "LIST": list,
    "MEMBERS": members,
    "SENDERS": senders,
    "OWNERS": owners,
];

const MEMBER_COLUMNS: &[Column<GroupMemberView>] = columns![
    "MEMBER": address,
    "BOUNCES": bounces,
    "SUSPENDED": suspended,
];

impl ApiCommands {
    pub(in crate::cli) async fn group(&self, command: GroupCommand) -> anyhow::Result<()> {
        match command {
            GroupCommand::Add(NewGroupArgs { address, list, members, settings }) => {
                let mut new = Value::from(settings.values);
                new["address"] = json!(address);
                new["list"] = json!(list);
                let new: NewGroupView = serde_json::from_value(new)?;
                let was_relayed = self.is_relayed(&new.address).await;
                let mut made = self.client.send(&requests::create_group(&new)).await?;
                made.what.members = u32::try_from(self.add_first_members(&new.address, &members).await?)?;
                if was_relayed {
                    self.warn_of_taken_lists(&[new.address.to_string().as_str()])?;
                }
                self.changed(&format!("Group {} is created.", new.address), &made)?;
                self.warn_of_missing(&[new.owners, members].concat()).await
            }
            GroupCommand::List { domain } => self.list(domain, requests::groups, GROUP_COLUMNS).await,
            GroupCommand::Show { address } => self.show(&requests::group(&address)).await,
            GroupCommand::Set { address, settings } => {
                ensure_given(&settings, "group")?;
                let change =
                    SettingChange { object: format!("Group {address}"), flags: &settings, dry_run: false };
                let write = |change: &GroupChange| requests::change_group(&address, change);
                self.print_outcome(&self.change_settings(change, &requests::group(&address), write).await?)?;
                self.warn_of_missing(&given_addresses(&settings, &["owners"])?).await
            }
            GroupCommand::Delete { address, consent } => {
                consent.require(&format!("the group {address} with its list of members"))?;
                self.change(&requests::delete_group(&address), &format!("Group {address} is deleted.")).await
            }
            GroupCommand::Members { address } => {
                self.show_all(&requests::members(&address), MEMBER_COLUMNS).await
            }
            GroupCommand::AddMember(arguments) => {
                let (address, members) = self.members_of(arguments)?;
                let added = self.change_members(&address, &members, true).await?;
                self.changed(&format!("Members of {address} added: {added}."), &json!({ "added": added }))?;
                self.warn_of_missing(&members).await
            }
            GroupCommand::DeleteMember(arguments) => {
                let (address, members) = self.members_of(arguments)?;
                let removed = self.change_members(&address, &members, false).await?;
                let text = format!("Members of {address} removed: {removed}.");
                self.changed(&text, &json!({ "removed": removed }))
            }
        }
    }

    /// Adds the members of a group that was just created, or else deletes the group.
    async fn add_first_members(&self, group: &Address, members: &[TypedAddress]) -> anyhow::Result<usize> {
        let added = self.change_members(group, members, true).await;
        if added.is_err()
            && let Err(error) = self.client.send(&requests::delete_group(group)).await
        {
            self.output.warn(format!(
                "Warning: {group} is created, but lacks members. Deleting it failed: {error:#}"
            ))?;
        }
        added
    }

    /// Adds or removes members, in as many requests as necessary. Returns how many members were added or
    /// removed.
    async fn change_members(
        &self,
        group: &Address,
        members: &[TypedAddress],
        is_added: bool,
    ) -> anyhow::Result<usize> {
        let mut count = 0;
        for part in members.chunks(GROUP_MEMBERS_BATCH) {
            let change = match is_added {
                true => MembersChange { add: part.to_vec(), remove: Vec::new() },
                false => MembersChange { add: Vec::new(), remove: part.to_vec() },
            };
            let result = self.client.send(&requests::change_members(group, &change)).await?;
            count += if is_added { result.added } else { result.removed };
        }
        Ok(count)
    }

    /// Returns the group and the given members. An invalid address fails the command before anything changes.
    fn members_of(&self, arguments: MemberArgs) -> anyhow::Result<(Address, Vec<TypedAddress>)> {
        Ok((
            arguments.address,
            match &arguments.file {
                Some(file) => self.read_addresses(file)?,
                None => arguments.members,
            },
        ))
    }
}
