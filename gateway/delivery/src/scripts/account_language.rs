//! Finds the language in which an account reads what the server writes.

use sterna_gateway_language::Language;
use sterna_storage_directory::{Account, Domain};
use sterna_storage_types::{Result, boxed};

use super::notices::Notices;

/// The annotation in which the webmail stores its preference `language`, as a pair of key and value.
const PREFERENCE: &str = "/vendor/sterna/webmail/language";

#[boxed]
impl Notices {
    /// Returns the language that the user has chosen in the webmail. Fails only with a temporary error.
    pub async fn chosen_language(&self, account: &Account) -> Result<Option<Language>> {
        let stored = match self.deliverer.local().mail().own_annotation(account.id, PREFERENCE).await {
            Err(error) if error.is_temporary() => return Err(error),
            stored => stored.ok().flatten().unwrap_or_default(),
        };
        let pair = sterna_gateway_net::json::from_slice::<(String, String)>(&stored);
        Ok(pair.ok().and_then(|(_, tag)| Language::named(&tag)))
    }

    /// Returns the language that the user has chosen, or else the one that its domain has been given. Fails only with a
    /// temporary error.
    pub async fn known_language(&self, account: &Account) -> Result<Option<Language>> {
        if let Some(chosen) = self.chosen_language(account).await? {
            return Ok(Some(chosen));
        }
        match self.directory.domain_by_id(account.domain).await {
            Err(error) if error.is_temporary() => Err(error),
            domain => Ok(domain.ok().flatten().and_then(|domain| given_language(&domain))),
        }
    }

    /// Returns the language of a notice to an account. English is better than no notice, so this does not fail.
    pub async fn language(&self, account: &Account) -> Language {
        self.known_language(account).await.ok().flatten().unwrap_or_default()
    }
}

fn given_language(domain: &Domain) -> Option<Language> {
    Language::named(domain.language.as_ref()?.as_str())
}
