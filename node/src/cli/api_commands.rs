//! Code shared by all commands that use the admin API: the client, lists, and the results of changes.

use serde::{Deserialize as _, Serialize};
use serde_json::{Value, json};
use sterna_node_api::PropagationView;
use sterna_storage_types::DomainName;

use super::api_client::{Client, percent_encode};
use super::output::{Column, Output};

/// Runs the commands that need a running server.
pub(super) struct ApiCommands {
    pub(super) client: Client,
    pub(super) output: Output,
}

impl ApiCommands {
    /// Lists the accounts or aliases of one domain, or of all domains.
    pub(super) async fn list(
        &self,
        domain: Option<DomainName>,
        kind: &str,
        columns: &[Column],
    ) -> anyhow::Result<()> {
        let domains = match domain {
            Some(name) => vec![json!({ "name": name })],
            None => self.client.list_all("/domains").await?,
        };
        let mut items = Vec::new();
        for domain in &domains {
            let name = percent_encode(domain["name"].as_str().unwrap_or_default());
            items.extend(self.client.list_all(&format!("/domains/{name}/{kind}")).await?);
        }
        Ok(self.output.table(&items, columns)?)
    }

    /// Prints the result of a change as JSON or as a sentence. In a cluster, a second sentence says which
    /// nodes have applied the change.
    pub(super) fn changed(&self, text: &str, value: &Value) -> anyhow::Result<()> {
        if self.output.json {
            return Ok(self.output.value(value)?);
        }
        self.output.say(text)?;
        match value.get("in_force") {
            Some(in_force) => Ok(self.output.say(PropagationView::deserialize(in_force)?.sentence())?),
            None => Ok(()),
        }
    }
}

/// Fails if a change has no fields, which means that the command was typed without options.
pub(super) fn ensure_change(change: &impl Serialize, kind: &str) -> anyhow::Result<()> {
    match has_fields(change)? {
        true => Ok(()),
        false => anyhow::bail!("nothing to change: `sterna {kind} set --help` lists the options"),
    }
}

/// Returns whether a change has any fields.
pub(super) fn has_fields(change: &impl Serialize) -> anyhow::Result<bool> {
    Ok(serde_json::to_value(change)?.as_object().is_some_and(|fields| !fields.is_empty()))
}

/// Returns `Some(true)` for the first flag, `Some(false)` for the second, and `None` if neither flag is set.
pub(super) fn switch(on: bool, off: bool) -> Option<bool> {
    (on || off).then_some(on)
}
