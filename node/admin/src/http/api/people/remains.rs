//! The handler that says what is left of a person, where, and until when (invariant I16).

use std::ops::Range;
use std::time::Duration;

use axum::Json;
use sterna_node_api::{Page, RemainsView};
use sterna_node_config::MetadataEngine;
use sterna_node_operations::backups::BackupService;
use sterna_storage_bodies::{Orphans, PURGE_DEADLINE};
use sterna_storage_directory::Erasure;
use sterna_storage_kv::late_rewrite::late_node;
use sterna_storage_kv::lsm::rewrite::DELETED_VALUE_LIFETIME;
use sterna_storage_types::{AccountId, Address, Result, Timestamp};

use crate::http::error::ApiResult;
use crate::http::extract::ApiPath;
use crate::http::state::{ApiState, Context};

fn row(account: AccountId, place: &str, until: Option<Timestamp>) -> RemainsView {
    RemainsView { account: account.0, place: place.to_owned(), until, detail: None }
}

pub(crate) async fn list(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Page<RemainsView>>> {
    let mut items = Vec::new();
    let account = state.directory.account_by_address(&address).await?;
    let erasures = state.directory.erasures_of(&address).await?;
    // The accounts of a deleted domain are open until its purge.
    if let Some(account) =
        account.filter(|account| erasures.iter().all(|erasure| erasure.account != account.id))
    {
        items.push(row(account.id, "account", None));
        for name in state.mail.holds(account.id).await?.names() {
            items.push(RemainsView { detail: Some(name.to_owned()), ..row(account.id, "hold", None) });
        }
    }
    for erasure in erasures {
        items.extend(remains_of(&state, erasure).await?);
    }
    Ok(Json(Page { items, next: None }))
}

async fn remains_of(state: &ApiState, erasure: Erasure) -> Result<Vec<RemainsView>> {
    let Erasure { account, created, purge, is_purged } = erasure;
    let config = state.config.current();
    let expired = |age: Duration| purge.plus(age).plus(DELETED_VALUE_LIFETIME);
    let of_mail = [
        ("bodies", state.bodies.erased_by(purge).plus(state.bodies.erasure_delay().await?)),
        ("metadata", purge.plus(PURGE_DEADLINE)),
        ("trace", expired(config.trace.retention().age)),
    ];
    let gone = of_mail.iter().fold(purge, |gone, (_, until)| gone.max(*until));
    let now = Timestamp::now();
    let mut rows = Vec::from_iter((!is_purged).then(|| row(account, "deleted_account", Some(purge))));
    let dated = of_mail.into_iter().chain([("audit_log", expired(config.audit.retention().age))]);
    rows.extend(
        dated.filter(|(_, until)| *until > now).map(|(place, until)| row(account, place, Some(until))),
    );
    if late_node(state.mail.database()).await?.is_some() {
        rows.retain(|row| row.place != "metadata");
        rows.push(row(account, "metadata", None));
    }
    match state.bodies.orphans().await? {
        Orphans::Absent => {}
        Orphans::ErasedIn(time) => {
            let has_holds = !state.directory.held_accounts().await?.is_empty();
            rows.push(row(account, "orphans", (!has_holds).then(|| now.plus(time))));
        }
        Orphans::Unknown => {
            rows.push(RemainsView { detail: Some("unsearched".to_owned()), ..row(account, "orphans", None) });
        }
        Orphans::Kept => rows.push(row(account, "orphans", None)),
    }
    if config.metadata.involves(MetadataEngine::FoundationDb) {
        rows.push(row(account, "foundationdb", None));
    }
    if let Some(backups) = state.maintenance.backups.clone().filter(BackupService::is_configured) {
        // The row stays without backups, because a bucket may keep versions of expired ones.
        rows.push(
            in_backups(&backups, account, created..gone)
                .await
                .unwrap_or_else(|_| row(account, "backups", None)),
        );
    }
    rows.push(row(account, "purge_record", None));
    Ok(rows)
}

/// Returns the row for the backups that were made, or will be made, while the store has the account's mail.
async fn in_backups(
    backups: &BackupService,
    account: AccountId,
    stored: Range<Timestamp>,
) -> Result<RemainsView> {
    let now = Timestamp::now();
    let (_, mut listed) = backups.list().await?;
    listed.retain(|(at, _)| stored.contains(at));
    let newest = if now < stored.end { Some(stored.end) } else { listed.iter().map(|(at, _)| *at).max() };
    let until = newest.zip(backups.longest_retention()).map(|(at, kept)| at.plus(kept));
    let until = until.filter(|until| *until > now);
    Ok(RemainsView { detail: Some(listed.len().to_string()), ..row(account, "backups", until) })
}
