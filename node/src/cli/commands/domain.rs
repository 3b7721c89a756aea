//! `sterna domain`

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use sterna_gateway_delivery::dkim_import::DKIM_KEY_FILE_OCTETS;
use sterna_node_api::client::requests;
use sterna_node_api::setting_flags::SettingFlags;
use sterna_node_api::{
    AliasDomainView, DnsStage, DomainChange, DomainView, NewDkimView, NewDomainView, NewLogoView,
    TypedAddress,
};
use sterna_node_config::Config;
use sterna_storage_directory::LOGO_OCTETS;
use sterna_storage_types::DomainName;

use super::deleted_domains::DomainDeleteArgs;
use super::dns_publish::PublishArgs;
use super::setting_change::{Outcome, SettingChange, ensure_given, given_addresses};
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns};

/// `sterna domain`
#[derive(Subcommand)]
pub enum DomainCommand {
    /// Create a domain with its DKIM keys
    Add {
        /// The domain.
        #[command(flatten)]
        new: NewDomainView,
        /// File with the valid addresses of the --relay-to server, one per line; `-` reads standard input
        #[arg(long, value_name = "FILE", requires = "relay_to", conflicts_with = "any_recipient")]
        recipients: Option<PathBuf>,
    },
    /// List all domains
    List {
        /// List the deleted domains that can still be restored
        #[arg(long)]
        deleted: bool,
    },
    /// Show a domain
    Show {
        /// Domain name
        name: DomainName,
    },
    /// Change a domain
    Set(DomainSetArgs),
    /// Delete a domain. `sterna domain undelete` restores it within 14 days
    Delete(DomainDeleteArgs),
    /// Restore a deleted domain with its accounts and their mail, but without their roles, app passwords and tokens
    Undelete {
        /// Domain name
        name: DomainName,
    },
    /// Remove a deleted domain and its mail permanently, before its 14 days are over
    Purge {
        /// Domain name
        name: DomainName,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
    /// Set the logo that users see in the webmail and in My account
    SetLogo {
        /// Domain name
        name: DomainName,
        /// A PNG, JPEG or WebP image of at most 64 KiB
        file: PathBuf,
    },
    /// Remove the logo of a domain
    DeleteLogo {
        /// Domain name
        name: DomainName,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
    /// Print the DNS records to publish
    Dns {
        /// Domain name
        name: DomainName,
        /// Also print the server's addresses and its PTR, CAA and TLSA records, and the records for later, as
        /// comments
        #[arg(long)]
        all: bool,
        /// The stage of a move from another provider. Default: the one that the MX records show
        #[arg(long, value_enum)]
        stage: Option<DnsStage>,
    },
    /// Publish the DNS records at a name server (RFC 2136), after showing what changes
    Publish(PublishArgs),
    /// List the recipients of a domain that relays its mail
    Recipients {
        /// Domain name
        name: DomainName,
    },
    /// Add recipients to a domain that relays its mail
    AddRecipient {
        /// Addresses of the recipients
        #[arg(required = true)]
        addresses: Vec<TypedAddress>,
    },
    /// Remove recipients from a domain that relays its mail
    DeleteRecipient {
        /// Addresses of the recipients
        #[arg(required = true)]
        addresses: Vec<TypedAddress>,
    },
    /// Add a domain alias
    AddName {
        /// Alias name
        name: DomainName,
        /// Existing domain that the alias stands for
        target: DomainName,
    },
    /// Delete a domain alias
    DeleteName {
        /// Alias name
        name: DomainName,
    },
    /// List domain aliases
    Names,
    /// Add a DKIM key, which signs once DNS shows it
    AddKey {
        /// Domain name
        name: DomainName,
        /// The key.
        #[command(flatten)]
        new: NewDkimView,
        /// Use the private key of a former server, whose DNS record is published already
        #[arg(long, value_name = "FILE")]
        key_file: Option<PathBuf>,
    },
    /// List the DKIM keys with their states
    Keys {
        /// Domain name
        name: DomainName,
        /// First look for pending keys in DNS, and activate those that are ready
        #[arg(long)]
        check: bool,
    },
    /// Replace the active DKIM keys by new ones, once DNS shows those
    RotateKeys {
        /// Domain name
        name: DomainName,
    },
    /// Sign with a pending or retired DKIM key at once, whatever DNS shows
    ActivateKey {
        /// Domain name
        name: DomainName,
        /// DKIM selector: the label below _domainkey
        selector: String,
    },
    /// Stop signing with a DKIM key, and delete it when no mail with its signature is on its way
    RetireKey {
        /// Domain name
        name: DomainName,
        /// DKIM selector: the label below _domainkey
        selector: String,
    },
    /// Delete a DKIM signing key
    DeleteKey {
        /// Domain name
        name: DomainName,
        /// DKIM selector: the label below _domainkey
        selector: String,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
}

/// `sterna domain set`
#[derive(Debug, Args)]
pub struct DomainSetArgs {
    /// Domain name
    pub name: DomainName,
    /// Only show what would change
    #[arg(long)]
    pub dry_run: bool,
    /// The settings to change.
    #[command(flatten)]
    pub settings: SettingFlags<DomainChange>,
    /// Replace the list of recipients for --relay-to with the addresses in this file; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    pub recipients: Option<PathBuf>,
}

const DOMAIN_COLUMNS: &[Column<DomainView>] = columns![
    "DOMAIN": name,
    "ENABLED": enabled,
    "QUOTA": quota_octets,
    "CATCH-ALL": catch_all,
];

const NAME_COLUMNS: &[Column<AliasDomainView>] = columns![
    "NAME": name,
    "DOMAIN": target,
];

impl ApiCommands {
    pub(in crate::cli) async fn domain(&self, config: &Config, command: DomainCommand) -> anyhow::Result<()> {
        match command {
            DomainCommand::Add { mut new, recipients } => {
                // A server of 1.1 would store a 0, and refuse all mail.
                new.quota_octets = new.quota_octets.filter(|octets| *octets > 0);
                self.add_domain(&new, recipients.as_deref()).await
            }
            DomainCommand::List { deleted: false } => {
                self.show_all(&requests::domains(), DOMAIN_COLUMNS).await
            }
            DomainCommand::List { deleted: true } => self.deleted_domains().await,
            DomainCommand::Show { name } => self.show(&requests::domain(&name)).await,
            DomainCommand::Set(changes) => self.change_domain(changes).await,
            DomainCommand::Delete(given) => self.delete_domain(&given).await,
            DomainCommand::Undelete { name } => self.undelete_domain(&name).await,
            DomainCommand::Purge { name, consent } => self.purge_domain(&name, &consent).await,
            DomainCommand::SetLogo { name, file } => self.set_logo(&name, &file).await,
            DomainCommand::DeleteLogo { name, consent } => self.delete_logo(&name, &consent).await,
            DomainCommand::Dns { name, all, stage } => self.dns(&name, all, stage).await,
            DomainCommand::Publish(given) => self.publish(config, &given).await,
            DomainCommand::Recipients { name } => self.list_recipients(&name).await,
            DomainCommand::AddRecipient { addresses } => self.change_each(&addresses, true).await,
            DomainCommand::DeleteRecipient { addresses } => self.change_each(&addresses, false).await,
            DomainCommand::AddName { name, target } => {
                let new = AliasDomainView { name: name.clone(), target: target.clone() };
                let made = self.client.send(&requests::create_domain_alias(&new)).await?;
                let hint = format!(
                    "{name} is an alias of {target}. `sterna domain dns {name}` prints its DNS records."
                );
                self.changed(&hint, &made)
            }
            DomainCommand::DeleteName { name } => {
                self.change(
                    &requests::delete_domain_alias(&name),
                    &format!("Domain alias {name} is deleted."),
                )
                .await
            }
            DomainCommand::Names => self.show_all(&requests::domain_aliases(), NAME_COLUMNS).await,
            DomainCommand::AddKey { name, new, key_file } => {
                let private_key = key_file.as_deref().map(read_key).transpose()?;
                self.add_key(&name, NewDkimView { private_key, ..new }).await
            }
            DomainCommand::Keys { name, check } => self.show_keys(&name, check).await,
            DomainCommand::RotateKeys { name } => self.rotate_keys(&name).await,
            DomainCommand::ActivateKey { name, selector } => self.activate_key(&name, &selector).await,
            DomainCommand::RetireKey { name, selector } => self.retire_key(&name, &selector).await,
            DomainCommand::DeleteKey { name, selector, consent } => {
                consent.require(&format!("the key {selector} of {name}"))?;
                self.change(
                    &requests::delete_dkim_key(&name, &selector),
                    &format!("The key {selector} of {name} is deleted."),
                )
                .await
            }
        }
    }

    /// Creates a domain. For a relay domain, `recipients` is a file that lists the domain's recipients.
    async fn add_domain(&self, new: &NewDomainView, recipients: Option<&Path>) -> anyhow::Result<()> {
        let name = &new.name;
        let recipients = recipients.map(|file| self.read_recipients(name, file)).transpose()?;
        let made = self.client.send(&requests::create_domain(new)).await?;
        match &recipients {
            Some(recipients) => self.replace_recipients(name, recipients).await?,
            None if new.relay_to.is_some() && !new.any_recipient => {
                let text = format!("{name} has no recipients yet: `sterna domain add-recipient` adds them");
                self.output.warn(text)?;
            }
            None => {}
        }
        let hint =
            format!("Domain {name} is created. `sterna domain dns {name}` prints the records to publish.");
        self.changed(&hint, &made)?;
        // The new domain has no addresses yet.
        let targets = new.catch_all.iter().chain(&new.contact).filter(|target| target.domain() != name);
        self.warn_of_missing(&Vec::from_iter(targets.cloned())).await
    }

    async fn change_domain(&self, arguments: DomainSetArgs) -> anyhow::Result<()> {
        let DomainSetArgs { name, dry_run, settings, recipients } = arguments;
        let recipients = recipients.map(|file| self.read_recipients(&name, &file)).transpose()?;
        if recipients.as_ref().is_some_and(|wanted| !wanted.is_empty()) {
            self.ensure_relay(&name, settings.values.get("relay_to")).await?;
        }
        match &recipients {
            Some(wanted) if settings.is_empty() && !dry_run => {
                return self.replace_recipients(&name, wanted).await;
            }
            Some(_) => {}
            None => ensure_given(&settings, "domain")?,
        }
        let change = SettingChange { object: format!("Domain {name}"), flags: &settings, dry_run };
        let write = |change: &DomainChange| requests::change_domain(&name, change);
        let mut outcome = self.change_settings(change, &requests::domain(&name), write).await?;
        if dry_run && settings.values.get("needs_second_factor") == Some(&Value::Bool(true)) {
            self.name_those_without_factor(&name, &mut outcome).await?;
        }
        match &recipients {
            Some(wanted) if dry_run => {
                let (add, remove) = self.recipient_changes(&name, wanted).await?;
                outcome.lines.push(format!("Recipients: {} to add, {} to remove.", add.len(), remove.len()));
                outcome.value["recipients"] = json!({ "add": add, "remove": remove });
                self.print_outcome(&outcome)?;
            }
            Some(wanted) => self.replace_recipients(&name, wanted).await?,
            None => self.print_outcome(&outcome)?,
        }
        self.warn_of_missing(&given_addresses(&settings, &["catch_all", "contact", "journal"])?).await
    }

    /// Adds the accounts to a preview that could log in, and have no second factor for their mail programs.
    async fn name_those_without_factor(
        &self,
        name: &DomainName,
        outcome: &mut Outcome,
    ) -> anyhow::Result<()> {
        let mut accounts = self.client.list(&requests::accounts(name)).await?;
        accounts.retain(|account| {
            let uses_password = account.has_second_factor != Some(true) || account.factor_only_for_role;
            account.enabled && !account.shared && uses_password
        });
        let addresses: Vec<String> = accounts.iter().map(|account| account.address.to_string()).collect();
        outcome.lines.push(format!(
            "Accounts without a second factor, whose password would stop working in mail programs: {}",
            addresses.len()
        ));
        outcome.lines.extend(addresses.iter().map(|address| format!("  {address}")));
        outcome.value["without_second_factor"] = json!(addresses);
        Ok(())
    }

    async fn set_logo(&self, name: &DomainName, path: &Path) -> anyhow::Result<()> {
        let mut octets = Vec::new();
        let read =
            File::open(path).and_then(|file| file.take(LOGO_OCTETS as u64 + 1).read_to_end(&mut octets));
        read.with_context(|| format!("reading {}", path.display()))?;
        let most = LOGO_OCTETS >> 10;
        anyhow::ensure!(octets.len() <= LOGO_OCTETS, "{} is larger than {most} KiB", path.display());
        let new = NewLogoView { image_base64: STANDARD.encode(octets) };
        self.change(&requests::set_logo(name, &new), &format!("The logo of {name} is set.")).await
    }

    async fn delete_logo(&self, name: &DomainName, consent: &Consent) -> anyhow::Result<()> {
        consent.require(&format!("the logo of {name}"))?;
        self.change(&requests::delete_logo(name), &format!("The logo of {name} is removed.")).await
    }
}

/// Reads a file with a private key. Returns a binary key in base64.
fn read_key(path: &Path) -> anyhow::Result<String> {
    let mut octets = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(DKIM_KEY_FILE_OCTETS as u64 + 1).read_to_end(&mut octets));
    read.with_context(|| format!("reading {}", path.display()))?;
    Ok(String::from_utf8(octets).unwrap_or_else(|binary| STANDARD.encode(binary.as_bytes())))
}
