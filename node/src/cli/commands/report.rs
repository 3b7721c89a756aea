//! `sterna report`

use std::collections::BTreeSet;

use sterna_node_api::client::{Reply, Request, requests};
use sterna_node_api::{DmarcSourceView, Page, ReportQuery, TlsResultView, field};

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::{ReportCommand, ReportSelection};
use crate::cli::output::{ApiColumn, shown};

const DMARC_COLUMNS: &[ApiColumn<DmarcSourceView>] = &[
    ("SOURCE", |item| shown!(item, source)),
    ("MESSAGES", |item| shown!(item, messages)),
    ("PASSED", |item| shown!(item, passed)),
    ("DKIM", |item| shown!(item, dkim_passed)),
    ("SPF", |item| shown!(item, spf_passed)),
    ("JUNK", |item| shown!(item, quarantined)),
    ("REFUSED", |item| shown!(item, rejected)),
    ("REPORTED BY", |item| joined(&field!(item, reporters))),
];

const TLS_COLUMNS: &[ApiColumn<TlsResultView>] = &[
    ("RESULT", |item| shown!(item, result)),
    ("MAIL HOST", |item| shown!(item, host)),
    ("CONNECTIONS", |item| shown!(item, sessions)),
    ("REPORTED BY", |item| joined(&field!(item, reporters))),
];

fn joined(names: &Reply<BTreeSet<String>>) -> String {
    Vec::from_iter(names.or_default()).join(", ")
}

impl ApiCommands {
    pub(in crate::cli) async fn report(&self, command: ReportCommand) -> anyhow::Result<()> {
        let query = |ReportSelection { domain, days }| ReportQuery { domain, days: Some(days) };
        match command {
            ReportCommand::Dmarc(selection) => {
                self.show_reports(&requests::dmarc_reports(&query(selection)), DMARC_COLUMNS).await
            }
            ReportCommand::Tls(selection) => {
                self.show_reports(&requests::tls_reports(&query(selection)), TLS_COLUMNS).await
            }
        }
    }

    async fn show_reports<T>(
        &self,
        request: &Request<Page<T>>,
        columns: &[ApiColumn<T>],
    ) -> anyhow::Result<()> {
        let items = field!(self.client.send(request).await?, items).items();
        if items.is_empty() && !self.output.json {
            let text = "No reports yet. Other servers send them to the address in `sterna domain dns`.";
            return Ok(self.output.say(text)?);
        }
        Ok(self.output.table(&items, columns)?)
    }
}
