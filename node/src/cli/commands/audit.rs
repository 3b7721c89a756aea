//! `sterna audit`

use serde_json::Value;

use crate::cli::api_client::query_string;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::AuditArgs;
use crate::cli::output::cell;

impl ApiCommands {
    pub(in crate::cli) async fn audit(&self, wanted: AuditArgs) -> anyhow::Result<()> {
        let milliseconds = |moment: Option<crate::cli::moment::Moment>| {
            moment.map(|moment| moment.0.as_millis().to_string())
        };
        let query = query_string([
            ("actor", wanted.actor),
            ("object", wanted.object),
            ("since", milliseconds(wanted.since)),
            ("until", milliseconds(wanted.until)),
        ]);
        let items = self.newest("/audit", &query, wanted.limit).await?;
        if self.output.json {
            return Ok(self.output.value(&items.into())?);
        }
        items.iter().try_for_each(|item| self.print_change(item))
    }

    fn print_change(&self, item: &Value) -> anyhow::Result<()> {
        let [at, actor, summary, client] = ["at", "actor", "summary", "client"].map(|name| cell(item, name));
        let objects = cell(item, "objects");
        self.output.say(format!("{at}  {actor}  {summary}: {objects}  from {client}"))?;
        if item["mail_access"] == true {
            self.output.say("    access to mail")?;
        }
        for change in item["changes"].as_array().into_iter().flatten() {
            let [field, old, new] = ["field", "old", "new"].map(|name| cell(change, name));
            self.output.say(format!("    {field}: {old} -> {new}"))?;
        }
        Ok(())
    }
}
