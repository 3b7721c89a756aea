//! `sterna audit`

use clap::Args;
use serde_json::Value;
use sterna_node_api::client::requests;
use sterna_node_api::{AuditQuery, AuditValueView, AuditView};

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{format_value, shown, time};

/// `sterna audit`
#[derive(Debug, Args)]
pub struct AuditArgs {
    /// The filters.
    #[command(flatten)]
    pub query: AuditQuery,
    /// Maximum number of changes to show. The newest come first
    #[arg(long, default_value_t = 100, value_name = "NUMBER")]
    pub limit: usize,
}

impl ApiCommands {
    pub(in crate::cli) async fn audit(&self, wanted: AuditArgs) -> anyhow::Result<()> {
        let items = self.client.list_first(&requests::audit_log(&wanted.query), wanted.limit).await?;
        if self.output.json {
            return Ok(self.output.value(&items)?);
        }
        items.iter().try_for_each(|item| self.print_change(item))
    }

    fn print_change(&self, item: &AuditView) -> anyhow::Result<()> {
        let mut line = format!("{}  {}  {}", time(item.at), shown(&item.actor), shown(&item.summary));
        if !item.objects.is_empty() {
            line += &format!(": {}", shown(&item.objects));
        }
        if !item.client.is_empty() {
            line += &format!("  from {}", item.client);
        }
        self.output.say(line)?;
        if item.mail_access {
            self.output.say("    access to mail")?;
        }
        Ok(item.changes.iter().try_for_each(|change| self.output.say(format!("    {}", in_words(change))))?)
    }
}

/// Describes a changed field, or a parameter of the request.
fn in_words(AuditValueView { field, old, new }: &AuditValueView) -> String {
    let name = field.trim_matches(['?', '{', '}']);
    // The key of a setting stays as it is typed.
    let label =
        if name.contains('.') { name.to_owned() } else { name.trim_end_matches("_octets").replace('_', " ") };
    // The log has strings as they are, and other values as JSON.
    let value = |text: &str| match serde_json::from_str::<Value>(text) {
        Ok(value) if !value.is_string() && !value.is_f64() && !value.is_null() => format_value(name, &value),
        _ => shown(&text),
    };
    match (old, new) {
        (Some(old), Some(new)) if !["", "[]"].contains(&old.as_str()) => {
            format!("{label}: {} -> {}", value(old), value(new))
        }
        (Some(old), None) => format!("{label}: was {}", value(old)),
        (_, new) => format!("{label}: {}", value(new.as_deref().unwrap_or_default())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_in_words() {
        for (field, old, new, expected) in [
            ("?older_than_seconds", None, Some("60"), "older than seconds: 60"),
            ("{to}", None, Some("a.example"), "to: a.example"),
            ("quota_octets", Some("2000000"), None, "quota: was 2.0 MB"),
            ("smtp.message_octets", Some("2000000"), None, "smtp.message_octets: was 2.0 MB"),
            ("forward", Some("[]"), Some(r#"["a@b.c","d@e.f"]"#), "forward: a@b.c, d@e.f"),
            ("name", Some("1e3"), Some(r#""Ann""#), r#"name: 1e3 -> "Ann""#),
        ] {
            let [old, new] = [old, new].map(|text| text.map(str::to_owned));
            assert_eq!(in_words(&AuditValueView { field: field.to_owned(), old, new }), expected);
        }
    }
}
