//! Finds aliases, forwardings, catch-alls and contact addresses that point to a nonexistent local address.

use std::collections::HashMap;
use std::ops::Deref;

use serde_json::Value;
use sterna_storage_types::Address;

use super::api_client::percent_encode;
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
        let (mut known, mut found) = (HashMap::new(), Vec::new());
        for domain in self.client.list_all("/domains").await? {
            let name = domain["name"].as_str().unwrap_or_default();
            let path = format!("/domains/{}", percent_encode(name));
            let mut leads: Vec<(String, Value)> = vec![
                (format!("catch-all of {name}"), domain["catch_all"].clone()),
                (format!("contact of {name}"), domain["contact"].clone()),
            ];
            for (kind, field) in [("aliases", "targets"), ("accounts", "forward")] {
                for item in self.client.list_all(&format!("{path}/{kind}")).await? {
                    let from = item["address"].as_str().unwrap_or_default();
                    let targets = item[field].as_array().into_iter().flatten();
                    leads.extend(targets.map(|target| (from.to_owned(), target.clone())));
                }
            }
            for (from, target) in leads {
                let Some(target) = target.as_str() else { continue };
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
        let found = self.client.get(&format!("/resolve/{}", percent_encode(address))).await?;
        let is_empty = |field: &str| found[field].as_array().is_none_or(Vec::is_empty);
        Ok(found["local"] == true && is_empty("accounts") && is_empty("forwards"))
    }
}
