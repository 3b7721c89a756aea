//! `sterna statistics`

use sterna_node_api::client::requests;
use sterna_node_api::{StatisticsQuery, StatisticsRowView, field};

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::StatisticsArgs;
use crate::cli::output::{ApiColumn, shown};

const COLUMNS: &[ApiColumn<StatisticsRowView>] = &[
    ("FROM", |row| shown!(row, at)),
    ("RECEIVED", |row| shown!(field!(row, mail), received)),
    ("SENT", |row| shown!(field!(row, mail), sent)),
    ("JUNK", |row| shown!(field!(row, mail), junk)),
    ("REFUSED", |row| shown!(field!(row, mail), refused)),
    ("DEFERRED", |row| shown!(field!(row, mail), deferred)),
    ("FAILED", |row| shown!(field!(row, mail), failed)),
    ("QUEUE AGE", |row| format!("{} s", shown!(row, queue_age_seconds))),
    ("STORAGE", |row| shown!(row, storage_octets)),
];

impl ApiCommands {
    pub(in crate::cli) async fn statistics(&self, wanted: StatisticsArgs) -> anyhow::Result<()> {
        let query = StatisticsQuery { domain: wanted.domain, period: Some(wanted.period) };
        let statistics = self.client.send(&requests::statistics(&query)).await?;
        if self.output.json {
            return Ok(self.output.value(&statistics)?);
        }
        self.output.table(&field!(statistics, rows).items(), COLUMNS)?;
        let total = field!(statistics, total);
        Ok(self.output.say(format!(
            "\nIn all: {} received, {} sent, {} junk, {} refused, {} deferred, {} failed. Accounts: {}",
            shown!(total, received),
            shown!(total, sent),
            shown!(total, junk),
            shown!(total, refused),
            shown!(total, deferred),
            shown!(total, failed),
            shown!(statistics, accounts)
        ))?)
    }
}
