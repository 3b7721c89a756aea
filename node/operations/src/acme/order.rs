//! Gets one certificate from the authority: account, order, challenges, certificate (RFC 8555 §7).

use std::time::Duration;

use anyhow::{Context, anyhow};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ExternalAccountKey, Identifier, NewAccount,
    NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use sterna_node_config::AcmeSection;
use sterna_storage_auxiliary::certificates::{CertificateStore, IssuedCertificate};
use sterna_storage_types::Secret;
use zeroize::Zeroizing;

use super::challenges::{PublishedChallenges, challenge_type};
use super::error::OrderError;
use super::http_client::{AuthorityClient, RequestedPause};
use super::schedule;

/// How long the authority may take to check the names, and then to issue the certificate.
const ACME_VALIDATION_TIMEOUT: Duration = Duration::from_secs(5 * 60);

const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(ACME_VALIDATION_TIMEOUT);

/// Orders certificates from the configured authority.
pub(super) struct Orders<'a> {
    pub(super) settings: &'a AcmeSection,
    pub(super) store: &'a CertificateStore,
    /// Set if the authority sends `Retry-After`.
    pub(super) pause: RequestedPause,
}

impl Orders<'_> {
    /// Gets a certificate for these names. `replaced` is its predecessor.
    pub(super) async fn obtain(
        &self,
        names: &[String],
        replaced: Option<CertificateIdentifier<'static>>,
    ) -> Result<IssuedCertificate, OrderError> {
        let account = self.account().await?;
        let identifier = |name: &String| match name.parse() {
            Ok(address) => Identifier::Ip(address),
            Err(_) => Identifier::Dns(name.clone()),
        };
        let identifiers: Vec<Identifier> = names.iter().map(identifier).collect();
        let mut order = self.place(&account, &identifiers, replaced).await?;
        let mut published = PublishedChallenges::begin(self.store, self.settings).await?;
        let validated = self.validate(&mut order, &mut published).await;
        published.withdraw().await;
        validated?;
        let key = Box::pin(self.finalize(&mut order, names)).await?;
        let chain = order.poll_certificate(&POLLING).await?;
        let validity = schedule::validity(&chain).map_err(OrderError::Connection)?;
        let key = Secret::new(key.into_bytes());
        Ok(IssuedCertificate { names: names.to_vec(), chain, key, expires: validity.until })
    }

    /// Requests the certificate, and returns its key as PEM.
    async fn finalize(&self, order: &mut Order, names: &[String]) -> Result<String, OrderError> {
        if let Some(key) = self.kept_key(names).await? {
            let request = signing_request(names, &key).map_err(OrderError::Local)?;
            match order.finalize_csr(&request).await.map_err(OrderError::from) {
                Ok(()) => return Ok(key.serialize_pem()),
                // The order stays ready (RFC 8555 §7.4).
                Err(error) if error.is_refused_key() => {
                    // Remedy: if the host has a TLSA record, publish the one that `sterna doctor` names.
                    tracing::warn!(?names, %error, "the authority refuses the former key, using a new one");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(order.finalize().await?)
    }

    /// Returns the key of the certificate with these names, or else of the latest one that has one of them.
    async fn kept_key(&self, names: &[String]) -> Result<Option<KeyPair>, OrderError> {
        if !self.settings.keep_key {
            return Ok(None);
        }
        let (stored, _) = self.store.certificates().await?;
        let former = stored.iter().filter(|one| names.iter().any(|name| one.names.contains(name)));
        let former = former.max_by_key(|one| (one.names == names, one.expires));
        Ok(former.and_then(|one| KeyPair::from_pem(std::str::from_utf8(one.key.expose()).ok()?).ok()))
    }

    async fn place(
        &self,
        account: &Account,
        identifiers: &[Identifier],
        replaced: Option<CertificateIdentifier<'static>>,
    ) -> Result<Order, OrderError> {
        let new = || match &self.settings.profile {
            Some(profile) => NewOrder::new(identifiers).profile(profile),
            None => NewOrder::new(identifiers),
        };
        if let Some(replaced) = replaced {
            match account.new_order(&new().replaces(replaced)).await {
                Ok(order) => return Ok(order),
                Err(error) if self.pause.get().is_some() => return Err(error.into()),
                // The authority lacks the extension, the predecessor is another account's, or an interrupted
                // order has replaced it already (RFC 9773 §5).
                Err(error) => {
                    tracing::debug!(%error, "cannot order a replacement, placing an ordinary order")
                }
            }
        }
        Ok(account.new_order(&new()).await?)
    }

    /// Returns the account at the authority. The first order creates the account.
    async fn account(&self) -> Result<Account, OrderError> {
        let AcmeSection { directory, authority, contact, .. } = self.settings;
        let client =
            AuthorityClient::new(authority.as_deref(), self.pause.clone()).map_err(OrderError::Local)?;
        let builder = Account::builder_with_http(Box::new(client));
        if let Some(credentials) = self.store.account(directory).await? {
            let credentials = serde_json::from_slice(credentials.expose());
            let credentials = credentials.context("stored account").map_err(OrderError::Local)?;
            return Ok(builder.from_credentials(credentials).await?);
        }
        let contact = contact.as_ref().map(|address| format!("mailto:{address}"));
        let contact: Vec<&str> = contact.as_deref().into_iter().collect();
        let new =
            NewAccount { contact: &contact, terms_of_service_agreed: true, only_return_existing: false };
        let external = self.external_account().map_err(OrderError::Local)?;
        let (account, credentials) = builder.create(&new, directory.clone(), external.as_ref()).await?;
        let credentials = serde_json::to_vec(&credentials).expect("credentials are JSON");
        self.store.set_account(directory, Some(&Secret::new(credentials))).await?;
        tracing::info!(%directory, "account at the certificate authority created");
        Ok(account)
    }

    /// Returns the key for external account binding, which links the new ACME account to an existing customer
    /// account at the authority (RFC 8555 §7.3.4).
    fn external_account(&self) -> anyhow::Result<Option<ExternalAccountKey>> {
        let (Some(id), Some(file)) = (&self.settings.account, &self.settings.account_key_file) else {
            return Ok(None);
        };
        let text = std::fs::read_to_string(file).map(Zeroizing::new);
        let text = text.with_context(|| format!("acme.account_key_file: {}", file.display()))?;
        let key = URL_SAFE_NO_PAD.decode(text.trim().trim_end_matches('=')).map(Zeroizing::new);
        let key = key.map_err(|_| anyhow!("acme.account_key_file: {} is not base64url", file.display()))?;
        Ok(Some(ExternalAccountKey::new(id.clone(), &key)))
    }

    /// Proves to the authority that all names of the order belong to this server.
    async fn validate(
        &self,
        order: &mut Order,
        published: &mut PublishedChallenges<'_>,
    ) -> Result<(), OrderError> {
        let kind = challenge_type(self.settings.challenge);
        let mut pending = 0;
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            if authorization.status == AuthorizationStatus::Pending {
                let name = authorization.identifier().to_string();
                let challenge = authorization.challenge(kind.clone());
                published.publish(&challenge.ok_or(OrderError::NoChallenge(name))?).await?;
                pending += 1;
            }
        }
        if pending > 0 {
            published.wait_until_visible().await;
        }
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            if authorization.status == AuthorizationStatus::Pending
                && let Some(mut challenge) = authorization.challenge(kind.clone())
            {
                challenge.set_ready().await?;
            }
        }
        match order.poll_ready(&POLLING).await {
            Ok(OrderStatus::Ready) => Ok(()),
            Ok(_) => Err(failed_validation(order).await.unwrap_or(OrderError::Rejected)),
            Err(error) => Err(failed_validation(order).await.unwrap_or(error.into())),
        }
    }
}

/// Returns a certificate signing request in DER.
fn signing_request(names: &[String], key: &KeyPair) -> anyhow::Result<Vec<u8>> {
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name = DistinguishedName::new();
    Ok(params.serialize_request(key)?.der().to_vec())
}

/// Asks the authority which name it could not validate, and why.
async fn failed_validation(order: &mut Order) -> Option<OrderError> {
    let mut authorizations = order.authorizations();
    while let Some(Ok(mut authorization)) = authorizations.next().await {
        let state = authorization.refresh().await.ok()?;
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.clone()) {
            return Some(OrderError::Validation { name: state.identifier().to_string(), problem });
        }
    }
    None
}
