//! `sterna account app-password`.

use hyper::Method;
use sterna_node_api::NewAppPasswordView;

use super::account::at_account;
use crate::cli::api_client::percent_encode;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::AppPasswordArgs;
use crate::cli::output::{Column, cell};

const COLUMNS: &[Column] = &[
    ("ID", |item| cell(item, "id")),
    ("NAME", |item| cell(item, "name")),
    ("PROTOCOLS", |item| if item["protocols"].is_null() { "all".into() } else { cell(item, "protocols") }),
    ("EXPIRES", |item| cell(item, "expires")),
    ("LAST USE", |item| cell(item, "last_used")),
];

impl ApiCommands {
    pub(super) async fn app_passwords(&self, arguments: AppPasswordArgs) -> anyhow::Result<()> {
        let AppPasswordArgs { address, add, protocols, days, remove } = arguments;
        let path = format!("{}/app-passwords", at_account(&address));
        if let Some(name) = add {
            let new = NewAppPasswordView { name, protocols, days, password: None, code: None };
            let made = self.client.call(Method::POST, &path, Some(&new)).await?;
            self.changed(&cell(&made, "password"), &made)
        } else if let Some(id) = remove {
            let result = self.client.delete(&format!("{path}/{}", percent_encode(id))).await?;
            self.changed("The app password is deleted.", &result)
        } else {
            Ok(self.output.table(&self.client.list_all(&path).await?, COLUMNS)?)
        }
    }
}
