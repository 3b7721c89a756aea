//! `sterna account app-password`.

use sterna_node_api::client::requests;
use sterna_node_api::{AppPasswordView, NewAppPasswordView, field};

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::AppPasswordArgs;
use crate::cli::output::{ApiColumn, shown};

const COLUMNS: &[ApiColumn<AppPasswordView>] = &[
    ("ID", |item| shown!(item, id)),
    ("NAME", |item| shown!(item, name)),
    ("PROTOCOLS", |item| {
        if field!(item, protocols).present().is_none() { "all".into() } else { shown!(item, protocols) }
    }),
    ("EXPIRES", |item| shown!(item, expires)),
    ("LAST USE", |item| shown!(item, last_used)),
];

impl ApiCommands {
    pub(super) async fn app_passwords(&self, arguments: AppPasswordArgs) -> anyhow::Result<()> {
        let AppPasswordArgs { address, add, protocols, days, remove } = arguments;
        if let Some(name) = add {
            let new = NewAppPasswordView { name, protocols, days, password: None, code: None };
            let made = self.client.send(&requests::create_app_password(&address, &new)).await?;
            self.changed(&shown!(made, password), &made)
        } else if let Some(id) = remove {
            let result = self.client.send(&requests::delete_app_password(&address, &id)).await?;
            self.changed("The app password is deleted.", &result)
        } else {
            self.show_all(&requests::app_passwords(&address), COLUMNS).await
        }
    }
}
