//! `sterna account`, except for its subcommand `import`.

use std::io::{self, IsTerminal as _};

use hyper::Method;
use serde_json::{Value, json};
use sterna_node_api::{
    AccountChange, AccountDetails, AccountRename, NewAccountView, NewApiTokenView, RoleView,
};
use sterna_node_config::Config;
use sterna_storage_types::Address;

use crate::cli::api_client::percent_encode;
use crate::cli::api_commands::{ApiCommands, ensure_change, switch};
use crate::cli::args::{AccountChanges, AccountCommand, PasswordSource, RoleArguments, TokenArgs};
use crate::cli::failure::Refusal;
use crate::cli::output::{Column, cell};
use crate::cli::password::{self, PasswordInput};

const ACCOUNT_COLUMNS: &[Column] = &[
    ("ADDRESS", |item| cell(item, "address")),
    ("NAME", |item| cell(item, "name")),
    ("ENABLED", |item| cell(item, "enabled")),
    ("QUOTA", |item| cell(item, "quota_octets")),
    ("FORWARD", |item| cell(item, "forward")),
];

const ADMINISTRATOR_COLUMNS: &[Column] = &[
    ("ADDRESS", |item| cell(item, "address")),
    ("SERVER", |item| cell(&item["role"], "server")),
    ("DOMAINS", |item| cell(&item["role"], "domains")),
    ("MAIL ACCESS", |item| cell(&item["role"], "mail_access")),
];

const TOKEN_COLUMNS: &[Column] = &[
    ("ID", |item| cell(item, "id")),
    ("NAME", |item| cell(item, "name")),
    ("EXPIRES", |item| cell(item, "expires")),
    ("READ ONLY", |item| cell(item, "read_only")),
    ("DOMAINS", |item| cell(item, "domains")),
    ("MAIL ACCESS", |item| cell(item, "mail_access")),
];

pub(in crate::cli) fn at_account(address: &Address) -> String {
    format!("/accounts/{}", percent_encode(address.to_string()))
}

impl ApiCommands {
    /// Returns the account with this address, if there is one.
    pub(in crate::cli) async fn find_account(
        &self,
        address: &Address,
    ) -> anyhow::Result<Option<AccountDetails>> {
        match self.client.get(&at_account(address)).await {
            Err(error) if Refusal::is(&error, "not_found") => Ok(None),
            found => Ok(Some(serde_json::from_value(found?)?)),
        }
    }

    pub(in crate::cli) async fn account(
        &self,
        config: &Config,
        command: AccountCommand,
    ) -> anyhow::Result<()> {
        match command {
            AccountCommand::Add { address, name, quota, shared, mut password } => {
                password.no_password |= shared;
                let obtained = password::obtain(&password)?;
                let new = NewAccountView {
                    address: address.clone(),
                    name,
                    password: obtained.password.as_ref().map(|password| password.expose().clone()),
                    password_hash: None,
                    quota_octets: quota.map(|quota| quota.0),
                    shared,
                };
                let made = self.client.call(Method::POST, "/accounts", Some(&new)).await?;
                self.warn_of_references(&address, &made)?;
                self.with_password(&format!("Account {address} is created."), made, &obtained)
            }
            AccountCommand::Import(given) => self.import(&given, config.login.password_characters).await,
            AccountCommand::List { domain } => self.list(domain, "accounts", ACCOUNT_COLUMNS).await,
            AccountCommand::Show { address } => {
                Ok(self.output.value(&self.client.get(&at_account(&address)).await?)?)
            }
            AccountCommand::Set(changes) => self.change_account(changes).await,
            AccountCommand::Rename { address, new } => {
                let text = format!("The account is {new} now, and logs in with that address.");
                let (path, rename) =
                    (format!("{}/rename", at_account(&address)), AccountRename { address: new });
                self.changed(&text, &self.client.call(Method::POST, &path, Some(&rename)).await?)
            }
            AccountCommand::Password { address, password, revoke_all } => {
                self.set_password(&address, &password).await?;
                // The password changes first, so that the old one cannot create new credentials.
                if revoke_all { self.revoke_all(&address).await } else { Ok(()) }
            }
            AccountCommand::Identity { address, reset } => self.identity(&address, reset).await,
            AccountCommand::TemporaryPassword { address, remove } => {
                self.set_temporary_password(&address, remove).await
            }
            AccountCommand::Role(arguments) => self.role(arguments).await,
            AccountCommand::AppPassword(arguments) => self.app_passwords(arguments).await,
            AccountCommand::Token(arguments) => self.api_token(arguments).await,
            AccountCommand::Sessions(arguments) => self.sessions(arguments).await,
            AccountCommand::Logins { address } => self.logins(&address).await,
            AccountCommand::Share(arguments) => self.share(arguments).await,
            AccountCommand::Shares { address, repair } => self.shares(&address, repair).await,
            AccountCommand::SecondFactor { address, remove } => {
                let path = format!("{}/second-factor", at_account(&address));
                if !remove {
                    return Ok(self.output.value(&self.client.get(&path).await?)?);
                }
                let result = self.client.delete(&path).await?;
                self.changed(&format!("The second factor of {address} is removed."), &result)
            }
            AccountCommand::Deleted { address, mailbox } => self.deleted(&address, mailbox).await,
            AccountCommand::Undelete(arguments) => self.undelete(arguments).await,
            AccountCommand::Hold { address, reason, release } => self.hold(&address, reason, release).await,
            AccountCommand::Delete { address, yes } => {
                if !yes && !self.confirm_deletion(&address).await? {
                    return Ok(self.output.say("Nothing is deleted.")?);
                }
                let result = self.client.delete(&at_account(&address)).await?;
                self.changed(&format!("Account {address} is deleted."), &result)?;
                self.name_former_references(&address, &result)
            }
        }
    }

    async fn role(&self, arguments: RoleArguments) -> anyhow::Result<()> {
        let RoleArguments { address, whole_server: server, domains, mail_access, no_mail_access, none } =
            arguments;
        let Some(address) = address else {
            let administrators = self.client.list_all("/administrators").await?;
            return Ok(self.output.table(&administrators, ADMINISTRATOR_COLUMNS)?);
        };
        let path = format!("{}/role", at_account(&address));
        let mut role = RoleView { server, domains, mail_access: switch(mail_access, no_mail_access) };
        if !server && !none && role.domains.is_empty() {
            let present = self.client.get(&path).await?;
            if role.mail_access.is_none() {
                return Ok(self.output.value(&present)?);
            }
            role = RoleView { mail_access: role.mail_access, ..serde_json::from_value(present)? };
            if !role.server && role.domains.is_empty() {
                anyhow::bail!("{address} has no role: add --domains or --whole-server");
            }
        }
        let changed = self.client.call(Method::PUT, &path, Some(&role)).await?;
        self.changed(&format!("The role of {address} is changed."), &changed)
    }

    async fn api_token(&self, arguments: TokenArgs) -> anyhow::Result<()> {
        let TokenArgs { address, add, days, read_only, domains, mail_access, remove } = arguments;
        let path = format!("{}/tokens", at_account(&address));
        if let Some(name) = add {
            let new =
                NewApiTokenView { name, days, read_only, domains, mail_access, password: None, code: None };
            let made = self.client.call(Method::POST, &path, Some(&new)).await?;
            self.changed(&format!("Valid until {}: {}", cell(&made, "expires"), cell(&made, "token")), &made)
        } else if let Some(id) = remove {
            let result = self.client.delete(&format!("{path}/{}", percent_encode(id))).await?;
            self.changed("The token is deleted.", &result)
        } else {
            Ok(self.output.table(&self.client.list_all(&path).await?, TOKEN_COLUMNS)?)
        }
    }

    /// Asks whether to delete the account, if the command runs interactively.
    async fn confirm_deletion(&self, address: &Address) -> anyhow::Result<bool> {
        if !io::stdin().is_terminal() {
            return Ok(true);
        }
        let account = self.client.get(&at_account(address)).await?;
        let question = format!(
            "Delete {address} with {} messages ({})? This cannot be undone. [y/N] ",
            cell(&account, "messages"),
            cell(&account, "used_octets")
        );
        password::confirm(&question)
    }

    async fn change_account(&self, changes: AccountChanges) -> anyhow::Result<()> {
        let forwards = !changes.forward.is_empty() || changes.no_forward;
        let targets = changes.forward.clone();
        let change = AccountChange {
            name: changes.name,
            enabled: switch(changes.enable, changes.disable),
            password: None,
            temporary_password: None,
            quota_octets: changes.quota.map(|quota| Some(quota.0)).or(changes.no_quota.then_some(None)),
            forward: forwards.then_some(changes.forward),
            keep_copy: switch(changes.keep_copy, changes.no_copy),
            shared: switch(changes.shared, changes.personal),
            recipients_per_day: changes
                .recipients_per_day
                .map(Some)
                .or(changes.default_recipients_per_day.then_some(None)),
        };
        ensure_change(&change, "account")?;
        let changed = self.client.call(Method::PATCH, &at_account(&changes.address), Some(&change)).await?;
        self.changed(&format!("Account {} is changed.", changes.address), &changed)?;
        self.warn_of_missing(&targets).await
    }

    async fn set_password(&self, address: &Address, source: &PasswordSource) -> anyhow::Result<()> {
        let obtained = password::obtain(source)?;
        let password = obtained.password.as_ref().map(|password| password.expose().clone());
        let change = AccountChange { password: Some(password), ..AccountChange::default() };
        let changed = self.client.call(Method::PATCH, &at_account(address), Some(&change)).await?;
        self.with_password(&format!("The password of {address} is changed."), changed, &obtained)
    }

    async fn set_temporary_password(&self, address: &Address, remove: bool) -> anyhow::Result<()> {
        let password = (!remove).then(password::generate);
        let text = password.as_ref().map(|password| password.expose().clone());
        let change = AccountChange { temporary_password: Some(text), ..AccountChange::default() };
        let mut changed = self.client.call(Method::PATCH, &at_account(address), Some(&change)).await?;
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
