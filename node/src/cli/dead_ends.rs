//! Finds aliases, forwardings, catch-alls and contact addresses that point to a nonexistent local address.

use std::collections::HashMap;
use std::ops::Deref;

use sterna_node_api::client::requests;
use sterna_node_api::field;
use sterna_storage_types::Address;

use super::api_commands::ApiCommands;
use super::output::{Column, cell};

const COLUMNS: &[Column] =
    &[("ADDRESS", |item| cell(item, "address")), ("LEADS TO", |item| cell(item, "missing_target"))];

impl ApiCommands {
    /// Warns of each target that is in a local domain but does not exist.
    pub(super) async fn warn_of_missing(
        &self,
        targets: &[impl Deref<Target = Address>],
    ) -> anyhow::Result<()> {
        for target in targets.iter().map(Deref::deref) {
            if self.is_missing(&target.to_string()).await? {
                self.output.warn(format!("Warning: {target} does not exist: mail to it is rejected."))?;
            }
        }
        Ok(())
    }

    /// Lists all addresses that forward to a local address that does not exist. Fails if there are any.
    pub(super) async fn check_directory(&self) -> anyhow::Result<()> {
        let mut known = HashMap::new();
        let mut found = Vec::new();
        for domain in self.client.list(&requests::domains()).await? {
            let name = field!(domain, name).parse()?;
            let mut leads = vec![
                (format!("catch-all of {name}"), field!(domain, catch_all).text()),
                (format!("contact of {name}"), field!(domain, contact).text()),
            ];
            for alias in self.client.list(&requests::aliases(&name)).await? {
                let from = field!(alias, address).text();
                leads.extend(field!(alias, targets).items().iter().map(|to| (from.clone(), to.text())));
            }
            for account in self.client.list(&requests::accounts(&name)).await? {
                let from = field!(account, address).text();
                leads.extend(field!(account, forward).items().iter().map(|to| (from.clone(), to.text())));
            }
            for (from, target) in leads.iter().filter(|(_, target)| !target.is_empty()) {
                let is_missing = match known.get(target) {
                    Some(is_missing) => *is_missing,
                    None => self.is_missing(target).await?,
                };
                known.insert(target.to_owned(), is_missing);
                if is_missing {
                    found.push(serde_json::json!({ "address": from, "missing_target": target }));
                }
            }
        }
        if found.is_empty() && !self.output.json {
            return Ok(self.output.say("All aliases and forwardings lead to an existing address.")?);
        }
        self.output.table(&found, COLUMNS)?;
        anyhow::ensure!(
            found.is_empty(),
            "mail to {} addresses is rejected, or does not reach all targets",
            found.len()
        );
        Ok(())
    }

    /// Returns whether the address is in a local domain but does not exist there.
    async fn is_missing(&self, address: &str) -> anyhow::Result<bool> {
        let found = self.client.send(&requests::resolve(address)).await?;
        Ok(field!(found, local).or_default()
            && field!(found, accounts).items().is_empty()
            && field!(found, forwards).items().is_empty())
    }
}
