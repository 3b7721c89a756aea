//! `[[login.oidc]]`: identity providers for logins by token, and to the console. Settings that cannot work
//! are refused when the table is read.

use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use sterna_gateway_login::{
    ClaimRules, ConsoleConfig, GroupRole, HostedDomain, IdentityProviderConfig, InlinePassword,
    IntrospectionConfig, PasswordSource,
};
use sterna_storage_types::DomainName;

/// The issuer of Google's tokens.
const GOOGLE: &str = "https://accounts.google.com";
/// The start of the issuers of Entra ID.
const ENTRA_ID: &str = "https://login.microsoftonline.";

/// A validated `[[login.oidc]]` table.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "OidcTable")]
pub struct OidcSection(IdentityProviderConfig);

/// The table as written in the file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OidcTable {
    issuer: String,
    #[serde(default)]
    audience: Vec<String>,
    #[serde(default)]
    clients: Vec<String>,
    #[serde(default)]
    domains: Vec<DomainName>,
    #[serde(default = "email")]
    claim: String,
    #[serde(default)]
    trust_addresses: bool,
    hosted_domains: Option<Vec<DomainName>>,
    bind_subject: Option<bool>,
    source_id_claims: Option<Vec<String>>,
    authority: Option<PathBuf>,
    client_id: Option<String>,
    client_secret: Option<InlinePassword>,
    client_secret_file: Option<PathBuf>,
    introspection_url: Option<String>,
    console_url: Option<String>,
    console_client_id: Option<String>,
    console_secret: Option<InlinePassword>,
    console_secret_file: Option<PathBuf>,
    console_name: Option<String>,
    console_scopes: Option<Vec<String>>,
    groups_claim: Option<String>,
    groups_claim_optional: Option<bool>,
    #[serde(default)]
    roles: Vec<GroupRole>,
    role_seconds: Option<u64>,
}

fn email() -> String {
    "email".into()
}

impl OidcTable {
    /// Returns the settings for the console, if the table has any.
    fn console(&self) -> Result<Option<ConsoleConfig>, String> {
        let secret = PasswordSource::either(
            "console_secret",
            self.console_secret.as_ref(),
            self.console_secret_file.as_ref(),
        )?;
        let (Some(url), Some(client_id)) = (self.console_url.clone(), self.console_client_id.clone()) else {
            let texts = [&self.console_url, &self.console_client_id, &self.console_name, &self.groups_claim];
            let is_meant = texts.iter().any(|text| text.is_some())
                || secret.is_some()
                || self.console_scopes.is_some()
                || self.groups_claim_optional.is_some()
                || self.role_seconds.is_some()
                || !self.roles.is_empty();
            return match is_meant {
                true => Err("for logins to the console, set both console_url and console_client_id".into()),
                false => Ok(None),
            };
        };
        if !is_console_url(&url) {
            return Err(format!(
                "{url:?} is not a console_url: write https://HOST/, with the final slash and without a query"
            ));
        }
        if let Some(role) = self.roles.iter().find(|role| !role.server && role.domains.is_empty()) {
            return Err(format!("the role of the group {:?} needs server = true, or domains", role.group));
        }
        let host = self.issuer.split('/').nth(2).unwrap_or_default();
        let mut scopes = self.console_scopes.clone().unwrap_or_else(|| vec![email(), "profile".into()]);
        // Without this scope, Entra ID's ID tokens lack `oid`, to which accounts are bound.
        if self.issuer.starts_with(ENTRA_ID) && scopes.iter().all(|scope| scope != "profile") {
            scopes.push("profile".into());
        }
        Ok(Some(ConsoleConfig {
            url,
            client_id,
            secret,
            name: self.console_name.clone().unwrap_or_else(|| host.to_owned()),
            scopes,
            groups_claim: self.groups_claim.clone().unwrap_or_else(|| "groups".into()),
            groups_claim_optional: self.groups_claim_optional.unwrap_or_default(),
            roles: self.roles.clone(),
            // By default as long as the session of that login.
            role_lifetime: Some(Duration::from_secs(self.role_seconds.unwrap_or(12 * 60 * 60)))
                .filter(|lifetime| !lifetime.is_zero()),
        }))
    }

    fn hosted_domain(&self) -> HostedDomain {
        match &self.hosted_domains {
            Some(domains) if !domains.is_empty() => HostedDomain::Listed(domains.clone()),
            None if self.issuer.trim_end_matches('/') == GOOGLE => HostedDomain::Any,
            _ => HostedDomain::Ignored,
        }
    }
}

/// Returns whether a provider may send codes to this URL. Only the browser's own machine needs no TLS.
fn is_console_url(url: &str) -> bool {
    let is_at = |start: &&str| url.strip_prefix(*start).is_some_and(|rest| rest.starts_with([':', '/']));
    let is_local = ["http://localhost", "http://127.0.0.1", "http://[::1]"].iter().any(is_at);
    let has_host = url.strip_prefix("https://").is_some_and(|rest| rest.len() > 1);
    (is_local || has_host) && url.ends_with('/') && !url.contains(['?', '#', '@'])
}

impl OidcSection {
    /// Returns the settings for the gateway.
    pub(super) fn provider_config(&self) -> IdentityProviderConfig {
        self.0.clone()
    }

    /// Returns the file with the OAuth client secret, if one is configured.
    pub(super) fn secret_file(&self) -> Option<PathBuf> {
        self.0.introspection.as_ref()?.secret.file()
    }

    /// Returns the settings for the console, if it uses this provider.
    pub(super) fn console(&self) -> Option<&ConsoleConfig> {
        self.0.console.as_ref()
    }

    /// Returns the paths in the table.
    pub(super) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let secret = self.0.introspection.iter_mut().map(|client| &mut client.secret);
        let console = self.0.console.iter_mut().flat_map(|console| &mut console.secret);
        secret.chain(console).filter_map(PasswordSource::file_mut).chain(&mut self.0.authority)
    }
}

impl TryFrom<OidcTable> for OidcSection {
    type Error = String;

    fn try_from(table: OidcTable) -> Result<Self, Self::Error> {
        let console = table.console()?;
        let hosted_domain = table.hosted_domain();
        let OidcTable {
            issuer,
            audience,
            clients,
            domains,
            claim,
            trust_addresses,
            bind_subject,
            source_id_claims,
            authority,
            client_id,
            client_secret,
            client_secret_file,
            introspection_url: url,
            ..
        } = table;
        if !issuer.starts_with("https://") || issuer.len() == "https://".len() {
            return Err(format!("{issuer:?} is not an issuer URL: write https://HOST/…, as in the tokens"));
        }
        if audience.is_empty() && console.is_none() {
            return Err(
                "audience is empty: list the names that tokens for this server have in `aud`; otherwise a token \
                 for any service of this provider would be accepted"
                    .into(),
            );
        }
        if url.as_ref().is_some_and(|url| !url.starts_with("https://")) {
            return Err("introspection_url must begin with https://".into());
        }
        let secret =
            PasswordSource::either("client_secret", client_secret.as_ref(), client_secret_file.as_ref())?;
        let introspection = match (client_id, secret, url) {
            (Some(client_id), Some(secret), url) => Some(IntrospectionConfig { client_id, secret, url }),
            (None, None, None) => None,
            _ => {
                return Err(
                    "to ask the provider about tokens, set both client_id and client_secret (or client_secret_file)".into()
                );
            }
        };
        let source_id_claims =
            source_id_claims.unwrap_or_else(|| ["oid", "uid", "sub"].map(String::from).into());
        let rules = ClaimRules { audience, clients, claim, trust_addresses, hosted_domain, source_id_claims };
        let binds_subject = bind_subject.unwrap_or(true);
        Ok(Self(IdentityProviderConfig {
            issuer,
            rules,
            binds_subject,
            domains,
            authority,
            introspection,
            console,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn google_needs_hosted_domain_by_default() {
        let rule = |issuer: &str, rest: &str| {
            let table = format!("issuer = {issuer:?}\naudience = [\"mail\"]\n{rest}");
            toml::from_str::<OidcSection>(&table).expect("valid").0.rules.hosted_domain
        };
        assert_eq!(rule(GOOGLE, ""), HostedDomain::Any);
        assert_eq!(rule(GOOGLE, "hosted_domains = []"), HostedDomain::Ignored);
        assert_eq!(rule("https://login.example", ""), HostedDomain::Ignored);
    }
}
