//! `sterna account`, except for its subcommand `import`.

use anyhow::Context as _;
use clap::Subcommand;
use serde_json::{Value, json};
use sterna_node_api::byte_size::quota_octets;
use sterna_node_api::client::{Refusal, requests};
use sterna_node_api::setting_flags::SettingFlags;
use sterna_node_api::{
    AccountChange, AccountDetails, AccountQuery, AccountRename, AccountView, ForwardingView, HoldsQuery,
    NewAccountView, TypedAddress,
};
use sterna_node_config::Config;
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::{Address, DomainName};

use super::account_list::AccountListArgs;
use super::app_passwords::AppPasswordArgs;
use super::deleted::UndeleteArgs;
use super::devices::{PausedArgs, SessionsArgs};
use super::hold::HoldArgs;
use super::import::AccountImportArgs;
use super::many_accounts::ManyAccounts;
use super::roles::{RoleArguments, TokenArgs};
use super::setting_change::{SettingChange, ensure_given, given_addresses};
use super::share::ShareArgs;
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::old_server::OldServerArgs;
use crate::cli::output::{Column, columns, time};
use crate::cli::password::{self, PasswordInput, PasswordSource};

/// `sterna account`
#[derive(Debug, Subcommand)]
pub enum AccountCommand {
    /// Create an account; prompts for its password
    Add {
        /// Address of the account
        address: TypedAddress,
        /// Display name of the user
        #[arg(long, default_value = "")]
        name: String,
        /// Storage limit, for example 500MB or 20GiB; 0 for none. Default: the domain's default quota
        #[arg(long, value_name = "SIZE", value_parser = quota_octets)]
        quota: Option<u64>,
        /// Create a shared mailbox for a team, without a password. `sterna account share` adds its members
        #[arg(long, conflicts_with_all = ["password_stdin", "generate", "link"])]
        shared: bool,
        /// Which server gets its mail.
        #[command(flatten)]
        server: OldServerArgs,
        /// Source of the password.
        #[command(flatten)]
        password: PasswordSource,
    },
    /// Create accounts from a file: a table (columns address, name, password, quota, forward, active), a Dovecot
    /// passwd-file, an LDIF export, JSON, or a list of addresses. Existing accounts are skipped, so an
    /// interrupted import can be run again
    Import(AccountImportArgs),
    /// List the accounts of one domain, or of all
    List {
        /// Domain name
        domain: Option<DomainName>,
        /// List the deleted accounts that can still be restored
        #[arg(long, conflicts_with = "AccountListArgs")]
        deleted: bool,
        /// Order and filters.
        #[command(flatten)]
        selection: AccountListArgs,
    },
    /// List the accounts that forward mail, by their settings or by their own mail filters
    Forwardings {
        /// Domain name
        domain: Option<DomainName>,
    },
    /// Show an account and its storage use
    Show {
        /// Address of the account
        address: Address,
    },
    /// Change one or more accounts
    Set {
        /// The accounts.
        #[command(flatten)]
        accounts: ManyAccounts,
        /// Only show what would change
        #[arg(long)]
        dry_run: bool,
        /// The settings to change.
        #[command(flatten)]
        settings: SettingFlags<AccountChange>,
    },
    /// Give an account another address, in any domain. The old address becomes an alias
    Rename {
        /// Address of the account
        address: Address,
        /// New address of the account
        new: TypedAddress,
    },
    /// Change an account's password; prompts for it
    Password {
        /// Address of the account
        address: Address,
        /// Source of the password.
        #[command(flatten)]
        password: PasswordSource,
        /// Secure a stolen account: also delete its other credentials and its second factor, put its queued mail on hold,
        /// and pause its forwards, filters and shares
        #[arg(long)]
        revoke_all: bool,
    },
    /// Show to which user of an identity provider an account is bound, or reset that binding
    Identity {
        /// Address of the account
        address: Address,
        /// Remove the binding. The next login with a token binds the account again
        #[arg(long)]
        reset: bool,
    },
    /// Print a link that logs an account in to the console without password and second factor, for example
    /// while the identity provider is down. It works once, for 10 minutes
    LoginLink {
        /// Address of the account
        address: Address,
    },
    /// Create and print a second password, for a tool that copies the account's mail. The password is valid
    /// for one day, and each login with it is logged
    TemporaryPassword {
        /// Address of the account
        address: Address,
        /// Remove the temporary password before it expires
        #[arg(long)]
        remove: bool,
    },
    /// Show or change what an account may administer in the console and through the API. Without an address,
    /// list all administrators
    Role(RoleArguments),
    /// List, create or delete API tokens. A token lets a program use the admin API on behalf of an
    /// administrator
    Token(TokenArgs),
    /// List, create or delete app passwords. An app password is an additional password for one phone or
    /// program
    AppPassword(AppPasswordArgs),
    /// List or end an account's browser sessions, or disconnect all its devices
    Sessions(SessionsArgs),
    /// List the forwards, filters and shares that wait for the confirmation of an account's owner
    Paused(PausedArgs),
    /// List the logins of an account's mail programs in the last 30 days
    Logins {
        /// Address of the account
        address: Address,
    },
    /// Share an account's mailboxes with a user, or change the user's rights
    Share(ShareArgs),
    /// List the accounts that may use an account's mailboxes
    Shares {
        /// Address of the account
        address: Address,
        /// Remove the entries of deleted accounts, and correct which shared mailboxes other users see
        #[arg(long)]
        repair: bool,
    },
    /// Show whether an account has a second factor, or remove the second factor after a phone was lost
    SecondFactor {
        /// Address of the account
        address: Address,
        /// Remove the second factor. The account can then log in with its password alone
        #[arg(long)]
        remove: bool,
    },
    /// Show the address that gets a link if the account's password is forgotten, or remove it
    RecoveryAddress {
        /// Address of the account
        address: Address,
        /// Remove the recovery address, and end the link that was sent to it
        #[arg(long)]
        remove: bool,
    },
    /// Send a link that resets the password to the recovery address that the user has confirmed
    SendResetLink {
        /// Address of the account
        address: Address,
    },
    /// End the locks of an account after wrong passwords
    Unlock {
        /// Address of the account
        address: Address,
    },
    /// List the mailboxes that have restorable deleted messages, or list the deleted messages of one mailbox
    Deleted {
        /// Address of the account
        address: Address,
        /// List the messages of this mailbox
        #[arg(long, value_name = "NAME")]
        mailbox: Option<MailboxName>,
    },
    /// Restore a deleted account. With --mailbox or --since, restore deleted messages and mailboxes
    Undelete(UndeleteArgs),
    /// Show, begin or release a legal hold. A hold keeps all mail that the account deletes, and prevents the
    /// deletion of the account
    Hold(HoldArgs),
    /// List the legal holds of all accounts
    Holds(HoldsQuery),
    /// Delete an account and its mail. `sterna account undelete` restores it within 14 days
    Delete {
        /// Address of the account
        address: Address,
        /// Do not ask for confirmation. Without a terminal, as in a script, the command never asks
        #[arg(long)]
        yes: bool,
    },
    /// Remove a deleted account and its mail permanently, before its 14 days are over
    Purge {
        /// Former address of the account
        address: Address,
        /// Id of the account, from `sterna account list --deleted`. Default: the one deleted last
        #[arg(long)]
        id: Option<u64>,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
    /// Show what is left of a person, where, and until when
    Remains {
        /// Present or last address of the account
        address: Address,
    },
}

const ACCOUNT_COLUMNS: &[Column<AccountView>] = columns![
    "ADDRESS": address,
    "NAME": name,
    "ENABLED": enabled,
    "QUOTA": quota_octets,
    "FORWARD": forward,
    "ON OLD SERVER": on_old_server,
    "SECOND FACTOR": has_second_factor,
];

const FORWARDING_COLUMNS: &[Column<ForwardingView>] = columns![
    "ADDRESS": address,
    "ENABLED": enabled,
    "FORWARD": forward,
    "BY FILTER": filter_forwards,
    "STOPPED": stopped,
];

impl ApiCommands {
    /// Returns the account with this address, if there is one.
    pub(in crate::cli) async fn find_account(
        &self,
        address: &Address,
    ) -> anyhow::Result<Option<AccountDetails>> {
        self.client.find(&requests::account(address)).await
    }

    /// Returns whether a new account needs the quota 0 to have no limit. A server of 1.1, which has no defaults, would
    /// store the 0 and refuse all mail.
    pub(super) async fn has_default_quota(&self, domain: &DomainName) -> anyhow::Result<bool> {
        let found = self.client.find(&requests::domain(domain)).await?;
        Ok(found.is_some_and(|domain| domain.default_quota_octets.is_some()))
    }

    pub(in crate::cli) async fn account(
        &self,
        config: &Config,
        command: AccountCommand,
    ) -> anyhow::Result<()> {
        match command {
            AccountCommand::Add { address, name, quota, shared, server, mut password } => {
                password.no_password |= shared;
                let new = NewAccountView {
                    address,
                    name,
                    password: None,
                    password_hash: None,
                    quota_octets: quota,
                    shared,
                    on_old_server: server.choice(),
                };
                self.add_account(new, &password).await
            }
            AccountCommand::Import(given) => self.import(&given, config.login.password_characters).await,
            AccountCommand::List { domain, deleted: true, .. } => self.deleted_accounts(domain).await,
            AccountCommand::List { domain, selection, .. } if selection != Default::default() => {
                self.sorted_accounts(domain, selection).await
            }
            AccountCommand::List { domain, .. } => self.list_accounts(domain).await,
            AccountCommand::Forwardings { domain } => {
                self.list(domain, requests::forwardings, FORWARDING_COLUMNS).await
            }
            AccountCommand::Show { address } => self.show(&requests::account(&address)).await,
            AccountCommand::Set { accounts, dry_run, settings } => {
                self.change_accounts(&accounts, &settings, dry_run).await
            }
            AccountCommand::Rename { address, new } => self.rename_account(&address, new).await,
            AccountCommand::Password { address, password, revoke_all } if password.link => {
                self.replace_password_link(&address, revoke_all).await
            }
            AccountCommand::Password { address, password, revoke_all } => {
                self.set_password(&address, &password, revoke_all).await?;
                if revoke_all { Ok(()) } else { self.warn_of_credentials(&address).await }
            }
            AccountCommand::Identity { address, reset } => self.identity(&address, reset).await,
            AccountCommand::LoginLink { address } => self.login_link(&address).await,
            AccountCommand::TemporaryPassword { address, remove } => {
                self.set_temporary_password(&address, remove).await
            }
            AccountCommand::Role(arguments) => self.role(arguments).await,
            AccountCommand::AppPassword(arguments) => self.app_passwords(arguments).await,
            AccountCommand::Token(arguments) => self.api_token(arguments).await,
            AccountCommand::Sessions(arguments) => self.sessions(arguments).await,
            AccountCommand::Paused(arguments) => self.paused(arguments).await,
            AccountCommand::Logins { address } => self.logins(&address).await,
            AccountCommand::Share(arguments) => self.share(arguments).await,
            AccountCommand::Shares { address, repair } => self.shares(&address, repair).await,
            AccountCommand::SecondFactor { address, remove } => {
                if !remove {
                    return self.show(&requests::second_factor(&address)).await;
                }
                self.change(
                    &requests::remove_second_factor(&address),
                    &format!("The second factor of {address} is removed."),
                )
                .await
            }
            AccountCommand::SendResetLink { address } => {
                self.change(&requests::send_reset_link(&address), "The link is sent.").await
            }
            AccountCommand::Unlock { address } => {
                self.change(&requests::unlock(&address), "The account is unlocked.").await
            }
            AccountCommand::RecoveryAddress { address, remove } => {
                self.recovery_address(&address, remove).await
            }
            AccountCommand::Deleted { address, mailbox } => self.deleted(&address, mailbox).await,
            AccountCommand::Undelete(arguments) => self.undelete(arguments).await,
            AccountCommand::Hold(arguments) => self.hold(arguments).await,
            AccountCommand::Holds(query) => self.holds(&query).await,
            AccountCommand::Delete { address, yes } => self.delete_account(&address, yes).await,
            AccountCommand::Remains { address } => self.remains(&address).await,
            AccountCommand::Purge { address, id, consent } => {
                self.purge_account(&address, id, &consent).await
            }
        }
    }

    async fn list_accounts(&self, domain: Option<DomainName>) -> anyhow::Result<()> {
        match self.list(domain.clone(), requests::accounts, ACCOUNT_COLUMNS).await {
            Err(error) if Refusal::is(&error, "forbidden") => {}
            result => return result,
        }
        // Most limited roles may search accounts, but not read domains.
        let query = AccountQuery { domain, ..AccountQuery::default() };
        let rows = self.client.list_first(&requests::sorted_accounts(&query), usize::MAX).await?;
        let mut accounts: Vec<AccountView> = rows.into_iter().map(|row| row.account).collect();
        accounts.sort_by_cached_key(|account| account.address.to_string());
        Ok(self.output.table(&accounts, ACCOUNT_COLUMNS)?)
    }

    async fn add_account(&self, mut new: NewAccountView, source: &PasswordSource) -> anyhow::Result<()> {
        if source.link {
            self.check_link_works(&new).await?;
        }
        if new.quota_octets == Some(0) && !self.has_default_quota(new.address.domain()).await? {
            new.quota_octets = None;
        }
        let obtained = password::obtain(source, &new.address, &new.name)?;
        new.password = obtained.password.as_ref().map(|password| password.expose().clone());
        let was_relayed = new.on_old_server.is_none() && self.is_relayed(&new.address).await;
        let made = self.client.send(&requests::create_account(&new)).await?;
        if made.what.what.on_old_server {
            self.note_staying(&[new.address.to_string().as_str()])?;
        } else if was_relayed {
            self.warn_of_taken_accounts(&[new.address.to_string().as_str()])?;
        }
        self.warn_of_references(&new.address, &made.what.references)?;
        let text = format!("Account {} is created.", new.address);
        if !source.link {
            return self.with_password(&text, json!(made), &obtained);
        }
        let shown = self.with_password_link(&text, json!(made), &new.address).await;
        shown.context("the account is created, but has no link")
    }

    async fn rename_account(&self, old: &Address, new: TypedAddress) -> anyhow::Result<()> {
        let text = format!("The account is {new} now, and logs in with that address.");
        let had_role = self.has_role(old).await == Some(true);
        let renamed =
            self.client.send(&requests::rename_account(old, &AccountRename { address: new })).await?;
        self.changed(&text, &renamed)?;
        if had_role && self.has_role(&renamed.what.what.address).await == Some(false) {
            self.output.warn("Warning: the account has lost its role. `sterna account role` grants one.")?;
        }
        for reference in renamed.what.references {
            self.output.warn(match reference.is_in_group() {
                true => format!("Warning: the account is no longer {}.", reference.phrase()),
                false => format!("Warning: {old} is still {}.", reference.phrase()),
            })?;
        }
        Ok(())
    }

    /// Returns `None` if the role cannot be read.
    async fn has_role(&self, address: &Address) -> Option<bool> {
        let role = self.client.send(&requests::role(address)).await.ok()?;
        Some(role.is_any())
    }

    async fn recovery_address(&self, address: &Address, remove: bool) -> anyhow::Result<()> {
        if !remove {
            return self.show(&requests::recovery_address(address)).await;
        }
        self.change(
            &requests::remove_recovery_address(address),
            &format!("The recovery address of {address} is removed."),
        )
        .await
    }

    async fn login_link(&self, address: &Address) -> anyhow::Result<()> {
        let mut link = self.client.send(&requests::create_login_link(address)).await?;
        let url = link.url.get_or_insert_with(|| format!("{}{}", self.client.base(), link.path)).clone();
        self.changed(&format!("This link logs in once, until {}: {url}", time(link.expires)), &link)
    }

    async fn change_accounts(
        &self,
        accounts: &ManyAccounts,
        flags: &SettingFlags<AccountChange>,
        dry_run: bool,
    ) -> anyhow::Result<()> {
        ensure_given(flags, "account")?;
        let each = async |address: &Address| {
            if !dry_run && flags.values.get("enabled") == Some(&json!(true)) {
                self.warn_of_hand_over(address).await?;
            }
            let change = SettingChange { object: format!("Account {address}"), flags, dry_run };
            let write = |change: &AccountChange| requests::change_account(address, change);
            self.change_settings(change, &requests::account(address), write).await
        };
        self.for_accounts(accounts, each).await?;
        self.warn_of_missing(&given_addresses(flags, &["forward"])?).await
    }

    async fn set_password(
        &self,
        address: &Address,
        source: &PasswordSource,
        revoke_all: bool,
    ) -> anyhow::Result<()> {
        let obtained = password::obtain(source, address, "")?;
        let password = obtained.password.as_ref().map(|password| password.expose().clone());
        let text = format!("The password of {address} is changed.");
        if !revoke_all || password.is_none() {
            let change = AccountChange { password: Some(password.clone()), ..AccountChange::default() };
            let changed = self.client.send(&requests::change_account(address, &change)).await?;
            if !revoke_all {
                return self.with_password(&text, json!(changed), &obtained);
            }
        }
        let (secured, found) = self.secure(address, password).await?;
        let mut changed = json!(self.client.send(&requests::account(address)).await?);
        changed["secured"] = secured;
        self.with_password(&text, changed, &obtained)?;
        Ok(found.iter().try_for_each(|line| self.output.say(line))?)
    }

    async fn set_temporary_password(&self, address: &Address, remove: bool) -> anyhow::Result<()> {
        let password = (!remove).then(password::generate);
        let text = password.as_ref().map(|password| password.expose().clone());
        let change = AccountChange { temporary_password: Some(text), ..AccountChange::default() };
        let mut changed = json!(self.client.send(&requests::change_account(address, &change)).await?);
        let Some(password) = password else {
            return self.changed(&format!("The temporary password of {address} is removed."), &changed);
        };
        changed["temporary_password"] = json!(password.expose());
        self.changed(&format!("The temporary password of {address} is {}", password.expose()), &changed)
    }

    /// Like [`ApiCommands::changed`]; also prints a generated password.
    fn with_password(&self, text: &str, mut value: Value, obtained: &PasswordInput) -> anyhow::Result<()> {
        match &obtained.password {
            Some(password) if obtained.was_made => {
                value["password"] = json!(password.expose());
                self.changed(&format!("{text} Its password is {}", password.expose()), &value)
            }
            _ => self.changed(text, &value),
        }
    }
}
