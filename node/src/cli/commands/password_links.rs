//! The password links of `sterna account add`, `password` and `import`.

use anyhow::bail;
use serde_json::{Value, json};
use sterna_node_api::client::{Refusal, requests};
use sterna_node_api::{
    AccountLinkView, NewAccountView, PASSWORD_LINKS_BATCH, PasswordLinkView, PasswordLinksRequest,
};
use sterna_storage_types::Address;

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::time;
use crate::cli::password;

/// Number of imported accounts that are examined for the warning that they cannot log in.
const EXAMINED_ACCOUNTS: usize = 1_000;
const NO_HTTPS: &str = "Warning: public.https is not set, so the link leads to the admin API's port.";

impl ApiCommands {
    /// Fails if this account, once it is created, could not get a link.
    pub(super) async fn check_link_works(&self, new: &NewAccountView) -> anyhow::Result<()> {
        if new.shared {
            bail!("a shared mailbox has no password: leave out --link");
        }
        let domain = new.address.domain();
        match self.client.send(&requests::domain_logins(domain)).await {
            Ok(logins) if logins.external_passwords => {
                bail!("LDAP or SQL checks the passwords of {domain}: use --no-password in place of --link")
            }
            // The creation reports an unknown domain.
            Err(error) if !Refusal::is(&error, "not_found") => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) async fn replace_password_link(
        &self,
        address: &Address,
        revoke_all: bool,
    ) -> anyhow::Result<()> {
        if !revoke_all {
            self.warn_of_credentials(address).await?;
            return self.with_password_link("The password is unchanged for now.", json!({}), address).await;
        }
        // This fails, before anything is changed, if the account cannot get a link.
        self.client.send(&requests::create_password_link(address)).await?;
        // The old password must not create new credentials. Without any password, one in LDAP or SQL would apply.
        let (secured, found) = self.secure(address, Some(password::generate().expose().clone())).await?;
        self.with_password_link("The old password no longer works.", json!({ "secured": secured }), address)
            .await?;
        Ok(found.iter().try_for_each(|line| self.output.say(line))?)
    }

    /// Like [`ApiCommands::changed`]; also creates and prints a link that sets the password.
    pub(super) async fn with_password_link(
        &self,
        text: &str,
        mut value: Value,
        address: &Address,
    ) -> anyhow::Result<()> {
        let link = self.client.send(&requests::create_password_link(address)).await?;
        let until = time(link.expires);
        if link.url.is_none() {
            self.output.warn(NO_HTTPS)?;
        }
        let url = self.url_of(&link);
        value["password_link"] = json!(url);
        self.changed(&format!("{text} This link sets the password once, until {until}: {url}"), &value)
    }

    /// Warns if some of these imported accounts have no way to log in.
    pub(super) async fn warn_of_missing_passwords(&self, addresses: &[Address]) -> anyhow::Result<()> {
        let mut count = 0;
        for batch in addresses[..addresses.len().min(EXAMINED_ACCOUNTS)].chunks(PASSWORD_LINKS_BATCH) {
            let request = PasswordLinksRequest { addresses: batch.to_vec(), replace: true, dry_run: true };
            // The import has succeeded, so an error only costs the warning.
            let Ok(found) = self.request_links(&request).await else { break };
            count += found.len();
        }
        if count > 0 {
            let more = if addresses.len() > EXAMINED_ACCOUNTS { " or more" } else { "" };
            self.output.warn(format!(
                "Accounts without a password, to which nobody can log in yet: {count}{more}. Repeat the command with \
                 --link for links with which their users set one."
            ))?;
        }
        Ok(())
    }

    /// Creates and prints links for those of these accounts that have no way to log in, and adds them to `totals`.
    /// After an error, `totals` has the links that were created before it.
    pub(super) async fn print_links(
        &self,
        addresses: &[Address],
        replace: bool,
        totals: &mut Value,
    ) -> anyhow::Result<()> {
        let width = addresses.iter().map(|address| address.to_string().chars().count()).max().unwrap_or(0);
        let mut links = Vec::new();
        let mut result = Ok(());
        for batch in addresses.chunks(PASSWORD_LINKS_BATCH) {
            let request = PasswordLinksRequest { addresses: batch.to_vec(), replace, dry_run: false };
            let found = match self.request_links(&request).await {
                Ok(found) => found,
                Err(error) => {
                    result = Err(error.context("the accounts are imported, but some have no link"));
                    break;
                }
            };
            for AccountLinkView { address, link } in found {
                let Some(link) = link else { continue };
                if links.is_empty() {
                    self.print_heading(&link, width)?;
                }
                let url = self.url_of(&link);
                // A table would cut the links to the width of the terminal.
                self.output.say(format!("{:width$}  {url}", address.to_string()))?;
                links.push(json!({ "address": address, "url": url, "expires": link.expires }));
            }
        }
        if result.is_ok() && links.len() < addresses.len() {
            self.output.warn(
                "No link is created for an account that has a password, a directory or single sign-on, or that is \
                 suspended. A link that is still valid stays, unless you add --replace-links.",
            )?;
        }
        totals["password_links"] = links.into();
        result
    }

    fn print_heading(&self, first: &PasswordLinkView, width: usize) -> anyhow::Result<()> {
        if first.url.is_none() {
            self.output.warn(NO_HTTPS)?;
        }
        let until = time(first.expires);
        self.output.say(format!("Each link sets the password once, until {until}."))?;
        Ok(self.output.say(format!("{:width$}  LINK", "ADDRESS"))?)
    }

    async fn request_links(&self, request: &PasswordLinksRequest) -> anyhow::Result<Vec<AccountLinkView>> {
        Ok(self.client.send(&requests::create_password_links(request)).await?.items)
    }

    fn url_of(&self, link: &PasswordLinkView) -> String {
        link.url.clone().unwrap_or_else(|| format!("{}{}", self.client.base(), link.path))
    }
}
