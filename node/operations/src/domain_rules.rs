//! The rules for creating and changing a domain. They know nothing of HTTP. Unlike those for accounts
//! (`sterna_node_provision::administration`), they need the DKIM keys and the names of the installation.

use std::net::{IpAddr, UdpSocket};
use std::sync::Arc;

use sterna_node_api::{DomainChange, NewDomainView, RelayTarget, TypedAddress};
use sterna_node_cluster::mail_hosts::MailHostSource;
use sterna_node_provision::administration::{
    Actor, AdminError, AdminResult, Administration, InField as _, changed_fields, check_setting_of_server,
};
use sterna_storage_directory::{DigestLanguage, DkimAlgorithm, Domain, DomainRelay, NewDomain, Precondition};
use sterna_storage_types::{Address, DomainId, DomainName, Error, Result, Timestamp, boxed};

use crate::dkim::{KeyManager, generate};

const NOT_RELAYED: &str = "any_recipient is for domains that relay their mail: set relay_to";

/// Checks and makes the changes of domains.
pub struct DomainRules<'a> {
    /// The directory, and the checks that domains share with accounts.
    pub administration: &'a Administration,
    /// Publishes the DKIM keys of a new domain.
    pub dkim: &'a KeyManager,
    /// Provides the names of the installation's mail servers.
    pub mail_hosts: MailHostSource,
    /// The server's host name.
    pub host_name: &'a DomainName,
    /// Ports on which this installation accepts mail from other servers.
    pub mx_ports: &'a [u16],
    /// Whether the server has a public HTTPS port.
    pub serves_https: bool,
}

#[boxed]
impl DomainRules<'_> {
    /// Creates a domain with two DKIM keys, the phishing checks and a quarantine for executables. Call this only for
    /// administrators of the server.
    pub async fn create(&self, given: NewDomainView) -> AdminResult<Arc<Domain>> {
        let NewDomainView { name, catch_all, contact, quota_octets, relay_to, any_recipient, .. } = given;
        if let Some(target) = &relay_to {
            self.check_relay(target).await.in_field("relay_to")?;
        } else if any_recipient {
            return Err(AdminError::invalid(NOT_RELAYED).in_field("any_recipient"));
        }
        let relay = relay_to.map(|RelayTarget { host, port }| DomainRelay { host, port, any_recipient });
        let catch_all = catch_all.map(TypedAddress::into_inner);
        let contact = contact.map(TypedAddress::into_inner);
        let rsa = generate("rsa1".into(), DkimAlgorithm::RsaSha256).await?;
        let ed25519 = generate("ed1".into(), DkimAlgorithm::Ed25519Sha256).await?;
        let directory = &self.administration.directory;
        let new = NewDomain {
            dkim: vec![rsa, ed25519],
            catch_all,
            contact,
            quota_octets,
            relay,
            ..NewDomain::named(name)
        };
        let domain = directory.create_domain(new).await.in_field("name")?;
        tracing::info!(domain = %domain.name, "domain created");
        if self.dkim.is_automatic(&domain) {
            // After a failure the keys are published a minute later.
            let _ = directory.wake_dkim_tasks(&[domain.id]).await;
        }
        Ok(domain)
    }

    /// Changes the settings of a domain. Call this only for an actor that administers the domain.
    pub async fn change(
        &self,
        actor: Actor<'_>,
        name: &DomainName,
        mut change: DomainChange,
        precondition: Precondition,
    ) -> AdminResult<Arc<Domain>> {
        self.check_change(actor, name, &change)?;
        if let Some(Some(target)) = &change.relay_to {
            self.check_relay(target).await.in_field("relay_to")?;
        }
        let administration = self.administration;
        let domain = administration.domain(name).await?;
        if change.enabled == Some(false) {
            administration.check_domain_loss(actor, domain.id).await.in_field("enabled")?;
        }
        if change.relay_to == Some(None) && domain.relay.is_some() {
            self.check_all_switched(&domain).await?;
        }
        check_digest_language(&domain, &change)?;
        if change.password_reset == Some(true) && !domain.password_reset && !self.serves_https {
            let text = "links that reset a password lead to the HTTPS port: set public.https first";
            return Err(AdminError::invalid(text).in_field("password_reset"));
        }
        let networks = change.login_networks.take();
        change.login_networks =
            administration.domain_login_networks(actor, &domain, networks.as_deref()).await?;
        let before: Vec<Address> = domain.catch_all.iter().chain(&domain.contact).cloned().collect();
        for (field, given) in [("catch_all", &change.catch_all), ("contact", &change.contact)] {
            let target = given.clone().flatten().map(TypedAddress::into_inner);
            administration.check_targets(actor, target.as_slice(), &before).await.in_field(field)?;
        }
        let apply = |domain: &mut Domain| -> Result<()> {
            change.apply(domain)?;
            if change.new_accounts_on_old_server == Some(false) && change.new_accounts_here.is_none() {
                domain.new_accounts_here = true;
            }
            if domain.relay.is_none() && change.new_accounts_on_old_server == Some(true) {
                return Err(Error::Invalid("the domain has no old server: set relay_to first".into()));
            }
            match domain.relay.is_none() && change.any_recipient == Some(true) {
                true => Err(Error::Invalid(NOT_RELAYED.into())),
                false => Ok(()),
            }
        };
        let directory = administration.directory.only_if(precondition);
        if change.dry_run == Some(true) {
            return Ok(directory.preview_domain(name, &apply).await?);
        }
        let domain = directory.update_domain(name, apply).await?;
        let fields = changed_fields(&change);
        tracing::info!(domain = %domain.name, fields, "domain changed");
        Ok(domain)
    }

    /// Fails while accounts of the domain are on its old server.
    async fn check_all_switched(&self, domain: &Domain) -> AdminResult<()> {
        let staying = self.administration.directory.addresses_on_old_server(&domain.name).await?;
        let Some(first) = staying.first() else { return Ok(()) };
        let count = staying.len();
        let text =
            format!("accounts are still on the old server ({count}), such as {first}: switch them first");
        Err(AdminError::invalid(text).in_field("relay_to"))
    }

    /// Validates a change as far as is possible without loading the domain.
    fn check_change(&self, actor: Actor<'_>, name: &DomainName, change: &DomainChange) -> AdminResult<()> {
        check_setting_of_server(actor, change.setting_of_server())?;
        if matches!(change.mta_sts, Some(Some(_))) && !self.serves_https {
            let text = "MTA-STS policies are served by HTTPS: set public.https first";
            return Err(AdminError::invalid(text).in_field("mta_sts"));
        }
        Ok(change.apply(&mut Domain::new(DomainId(0), name.clone(), Timestamp::from_millis(0)))?)
    }

    /// Rejects this installation itself as the target of a relay, because that would be a mail loop.
    async fn check_relay(&self, target: &RelayTarget) -> AdminResult<()> {
        let hosts = self.mail_hosts.hosts().await?;
        let RelayTarget { host, port } = target;
        let mut names = hosts.primary.iter().chain(&hosts.backup).chain([self.host_name]);
        let is_here = match host.parse::<IpAddr>() {
            Ok(address) => is_address_of_this_machine(address),
            Err(_) => names.any(|name| name.as_str() == host.as_str()),
        };
        if is_here && self.mx_ports.contains(port) {
            let text = format!("{host} port {port} is this server: name the server that has the mailboxes");
            return Err(AdminError::invalid(text));
        }
        Ok(())
    }
}

/// Refuses a new `digest_language` that the domain's `language` would override. A return to the default is harmless.
fn check_digest_language(domain: &Domain, change: &DomainChange) -> AdminResult<()> {
    let is_new =
        |wanted: &DigestLanguage| ![domain.digest_language, DigestLanguage::default()].contains(wanted);
    match (change.digest_language.filter(is_new), &change.language, &domain.language) {
        (Some(wanted), None, Some(language)) if wanted.tag() != language.as_str() => {
            let text = "digests have the language of the domain: change that";
            Err(AdminError::invalid(text).in_field("digest_language"))
        }
        _ => Ok(()),
    }
}

/// Returns whether the address belongs to this machine. The test is to bind a socket to it, which succeeds
/// only for a local address.
fn is_address_of_this_machine(address: IpAddr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}
