//! `[[login.oidc]]`: identity providers for logins by token. Settings that cannot work are refused when the
//! table is read.

use std::path::PathBuf;

use serde::Deserialize;
use sterna_gateway_login::{ClaimRules, IdentityProviderConfig, IntrospectionConfig};
use sterna_storage_types::DomainName;

/// A validated `[[login.oidc]]` table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "OidcTable")]
pub struct OidcSection(IdentityProviderConfig);

/// The table as written in the file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OidcTable {
    issuer: String,
    audience: Vec<String>,
    #[serde(default)]
    clients: Vec<String>,
    #[serde(default)]
    client_ids_as_audience: bool,
    #[serde(default)]
    domains: Vec<DomainName>,
    #[serde(default = "email")]
    claim: String,
    #[serde(default)]
    trust_addresses: bool,
    bind_subject: Option<bool>,
    authority: Option<PathBuf>,
    client_id: Option<String>,
    client_secret_file: Option<PathBuf>,
    introspection_url: Option<String>,
}

fn email() -> String {
    "email".into()
}

impl OidcSection {
    /// Returns the settings for the gateway.
    pub(super) fn provider_config(&self) -> IdentityProviderConfig {
        self.0.clone()
    }

    /// Returns the file with the OAuth client secret, if one is configured.
    pub(super) fn secret_file(&self) -> Option<PathBuf> {
        Some(self.0.introspection.as_ref()?.secret_file.clone())
    }

    /// Returns the paths in the table.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let secret = self.0.introspection.iter_mut().map(|client| &mut client.secret_file);
        secret.chain(&mut self.0.authority)
    }
}

impl TryFrom<OidcTable> for OidcSection {
    type Error = String;

    fn try_from(table: OidcTable) -> Result<Self, Self::Error> {
        let OidcTable {
            issuer,
            audience,
            clients,
            client_ids_as_audience,
            domains,
            claim,
            trust_addresses,
            bind_subject,
            authority,
            client_id,
            client_secret_file,
            introspection_url: url,
        } = table;
        if !issuer.starts_with("https://") || issuer.len() == "https://".len() {
            return Err(format!("{issuer:?} is not an issuer URL: write https://HOST/…, as in the tokens"));
        }
        if audience.is_empty() {
            return Err(
                "audience is empty: list the names that tokens for this server have in `aud`; otherwise a token \
                 for any service of this provider would be accepted"
                    .into(),
            );
        }
        if url.as_ref().is_some_and(|url| !url.starts_with("https://")) {
            return Err("introspection_url must begin with https://".into());
        }
        let introspection = match (client_id, client_secret_file, url) {
            (Some(client_id), Some(secret_file), url) => {
                Some(IntrospectionConfig { client_id, secret_file, url })
            }
            (None, None, None) => None,
            _ => {
                return Err(
                    "to ask the provider about tokens, set both client_id and client_secret_file".into()
                );
            }
        };
        let rules = ClaimRules { audience, clients, client_ids_as_audience, claim, trust_addresses };
        let binds_subject = bind_subject.unwrap_or(true);
        Ok(Self(IdentityProviderConfig { issuer, rules, binds_subject, domains, authority, introspection }))
    }
}
