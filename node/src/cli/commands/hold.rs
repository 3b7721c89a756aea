//! `sterna account hold` and `holds`

use anyhow::ensure;
use clap::Args;
use sterna_node_api::client::requests;
use sterna_node_api::{AccountHoldView, HoldView, HoldsQuery, NewHoldView};
use sterna_storage_types::Address;

use super::many_accounts::ManyAccounts;
use super::setting_change::Outcome;
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns, time};

/// `sterna account hold`
#[derive(Debug, Args)]
pub struct HoldArgs {
    /// The accounts.
    #[command(flatten)]
    pub accounts: ManyAccounts,
    /// Begin a hold with this name, such as that of a case. Other holds of the account stay
    #[arg(long, value_name = "NAME", visible_alias = "name")]
    pub reason: Option<String>,
    /// End the hold that --name names, or the only one. After the last hold, the mail that was kept is deleted
    /// permanently within 16 days
    #[arg(long)]
    pub release: bool,
    /// Confirmation of a release.
    #[command(flatten)]
    pub consent: Consent,
}

const COLUMNS: &[Column<AccountHoldView>] = columns![
    "ACCOUNT": address,
    "HOLD": hold.name,
    "BEGUN": hold.created,
    "BEGUN BY": hold.created_by,
    "RELEASED": hold.released,
    "RELEASED BY": hold.released_by,
];

impl ApiCommands {
    pub(super) async fn holds(&self, query: &HoldsQuery) -> anyhow::Result<()> {
        self.show_all(&requests::holds(query), COLUMNS).await
    }

    pub(super) async fn hold(&self, arguments: HoldArgs) -> anyhow::Result<()> {
        let HoldArgs { accounts, reason, release, consent } = arguments;
        if release {
            consent.require("the mail that only this hold keeps")?;
        }
        if let Some(address) = accounts.single().filter(|_| reason.is_none() && !release) {
            let view = self.client.send(&requests::hold(address)).await?;
            self.print_outcome(&outcome(address, &view))?;
            if !self.output.json && !view.holds.is_empty() {
                let row = |hold| AccountHoldView { address: address.clone(), hold };
                self.output.table(&Vec::from_iter(view.holds.into_iter().map(row)), COLUMNS)?;
            }
            return Ok(());
        }
        let each = async |address: &Address| -> anyhow::Result<Outcome> {
            let view = match reason.clone() {
                name if release => self.release_hold(address, name).await?,
                Some(reason) => {
                    self.client.send(&requests::begin_hold(address, &NewHoldView { reason })).await?
                }
                None => self.client.send(&requests::hold(address)).await?,
            };
            Ok(outcome(address, &view))
        };
        self.for_accounts(&accounts, each).await
    }

    async fn release_hold(&self, address: &Address, name: Option<String>) -> anyhow::Result<HoldView> {
        if name.is_some() {
            let view = self.client.send(&requests::hold(address)).await?;
            // Such a node would ignore the name.
            ensure!(
                !view.held || !view.holds.is_empty(),
                "this node runs Sterna 1.1, whose holds have no names"
            );
        }
        self.client.send(&requests::release_hold(address, name)).await
    }
}

fn outcome(address: &Address, view: &HoldView) -> Outcome {
    let text = match view.created.zip(view.reason.as_ref()) {
        Some((since, names)) => format!("{address} is under a legal hold since {}: {names}", time(since)),
        None => format!("{address} is under no legal hold."),
    };
    Outcome::new(text, view)
}
