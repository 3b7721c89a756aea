//! Handler for the statistics.

use axum::Json;
use sterna_node_api::{
    LastBackupState, LastBackupView, MailCountsView, StatisticsPeriod, StatisticsQuery, StatisticsRowView,
    StatisticsView,
};
use sterna_node_operations::backups::BackupService;
use sterna_node_operations::doctor::{State, check_backups};
use sterna_storage_auxiliary::statistics::{Measure, Resolution, Row, Subject};
use sterna_storage_types::{DomainId, Result, Timestamp};

use crate::http::api::domain::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};

pub(crate) async fn show(
    state: Context,
    caller: Caller,
    query: ApiQuery<StatisticsQuery>,
) -> ApiResult<Json<StatisticsView>> {
    let StatisticsQuery { domain, period } = query.0;
    let domains: Option<Vec<DomainId>> = match domain {
        Some(name) => {
            caller.check_domain(&state, &name).await?;
            Some(vec![load_or_404(&state, &name).await?.id])
        }
        None => caller.domains().map(|domains| domains.iter().copied().collect()),
    };
    let subjects = match &domains {
        Some(domains) => domains.iter().copied().map(Subject::Domain).collect(),
        None => vec![Subject::Server],
    };
    let resolution = match period.unwrap_or_default() {
        StatisticsPeriod::Day => Resolution::Hour,
        StatisticsPeriod::Month => Resolution::Day,
    };
    let stored = state.logs.statistics.series(&subjects, resolution, Timestamp::now()).await?;
    let counts = state.mail.account_index().counts(domains.as_deref()).await?;
    let storage_octets = match &domains {
        Some(domains) => Some(used_octets(&state, domains).await?),
        None => counts.map(|counts| counts.octets),
    };
    let mut rows: Vec<_> = stored.iter().map(row).collect();
    if let Some(present) = rows.last_mut() {
        present.storage_octets = storage_octets.or(present.storage_octets);
    }
    let backup = match state.maintenance.backups.as_ref().filter(|_| caller.is_server_admin()) {
        Some(backups) => Some(last_backup(backups).await?),
        None => None,
    };
    let accounts = counts.map(|counts| counts.all);
    Ok(Json(StatisticsView { rows, total: mail(&stored), accounts, storage_octets, backup }))
}

async fn used_octets(state: &ApiState, domains: &[DomainId]) -> Result<u64> {
    let mut octets = 0;
    for domain in domains {
        octets += state.mail.domain_usage(*domain).await?;
    }
    Ok(octets)
}

fn row(row: &Row) -> StatisticsRowView {
    StatisticsRowView {
        at: row.at,
        mail: mail(std::slice::from_ref(row)),
        queue_age_seconds: row.value(Measure::QueueAgeSeconds).unwrap_or(0),
        storage_octets: row.value(Measure::StorageOctets),
    }
}

/// Adds up the counts of these rows.
fn mail(rows: &[Row]) -> MailCountsView {
    let sum = |measure| rows.iter().filter_map(|row| row.value(measure)).sum::<u64>();
    MailCountsView {
        received: sum(Measure::Received),
        sent: sum(Measure::Sent),
        junk: sum(Measure::Junk),
        refused: sum(Measure::Refused),
        deferred: sum(Measure::Deferred),
        failed: sum(Measure::Failed),
    }
}

/// Judges the last backup by the stored state. It does not contact the place of the backups.
pub(in crate::http::api) async fn last_backup(backups: &BackupService) -> Result<LastBackupView> {
    let stored = backups.state().await?;
    let is_late = check_backups(backups).await.state == State::Problem;
    let is_damaged = backups.open_findings().await? > 0;
    let state = match &stored.last {
        _ if !backups.is_configured() => LastBackupState::Off,
        _ if stored.failure.is_some() => LastBackupState::Failed,
        None => LastBackupState::Missing,
        Some(_) if is_damaged => LastBackupState::Damaged,
        Some(last) if last.missing_objects > 0 || !last.is_exact => LastBackupState::Incomplete,
        Some(_) if is_late => LastBackupState::Late,
        Some(_) => LastBackupState::Good,
    };
    let last = stored.last.as_ref();
    Ok(LastBackupView { state, at: last.map(|last| last.at), messages: last.map(|last| last.messages) })
}
