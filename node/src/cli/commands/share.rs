//! `sterna account share` and `sterna account shares`.

use hyper::Method;
use sterna_node_api::ShareChange;
use sterna_storage_stores::mailstore::Rights;
use sterna_storage_types::Address;

use super::account::at_account;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::ShareArgs;
use crate::cli::output::{Column, cell};

const SHARE_COLUMNS: &[Column] = &[
    ("MAILBOX", |item| if item["mailbox"].is_null() { "(all)".to_owned() } else { cell(item, "mailbox") }),
    ("WITH", |item| cell(item, "with")),
    ("RIGHTS", |item| {
        let sign = if item["negative"] == true { "-" } else { "" };
        format!("{sign}{}", cell(item, "rights"))
    }),
];

impl ApiCommands {
    pub(super) async fn share(&self, arguments: ShareArgs) -> anyhow::Result<()> {
        let ShareArgs { address, with, mailbox, rights, read_only, remove } = arguments;
        let rights = match (read_only, remove) {
            (true, _) => Rights::LOOKUP.union(Rights::READ),
            (_, true) => Rights::NONE,
            _ => rights,
        };
        let what =
            mailbox.as_ref().map_or_else(|| address.to_string(), |name| format!("{name} of {address}"));
        let change = ShareChange { mailbox, with: with.clone(), negative: false, rights };
        let path = format!("{}/shares", at_account(&address));
        let shares = self.client.call(Method::PUT, &path, Some(&change)).await?;
        self.changed(
            &match rights.is_empty() {
                true => format!("{what} is no longer shared with {with}."),
                false => format!("{what} is shared with {with}: {rights}."),
            },
            &shares,
        )
    }

    pub(super) async fn shares(&self, address: &Address, repair: bool) -> anyhow::Result<()> {
        let path = format!("{}/shares", at_account(address));
        if repair {
            let repaired = self.client.call(Method::POST, &format!("{path}/repair"), None::<&()>).await?;
            let removed = cell(&repaired, "removed");
            return self.changed(
                &format!("Repaired. Removed {removed} entries that referred to deleted accounts."),
                &repaired,
            );
        }
        Ok(self.output.table(&self.client.list_all(&path).await?, SHARE_COLUMNS)?)
    }
}
