//! Handlers for backups.

use std::collections::HashMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use sterna_gateway_message::header;
use sterna_node_api::{
    BackupProblemView, BackupQuery, BackupVerificationView, BackupsView, FailedBackupView,
    RestoreProgressView, RestoreQuery, RestoredMailboxView, RestoredView, StoredBackupView,
    VerifyBackupsQuery,
};
use sterna_node_operations::backups::{BackupService, RestoreOutcome};
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_transfer::backup::{
    BackupProgress, BackupSummary, BackupVerification, HeaderFilter, RestoreSelection,
};
use sterna_storage_types::Timestamp;
use tokio::sync::watch;

use super::statistics::last_backup;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::progress::progress_response;
use crate::http::reply::{Lines, Naming};
use crate::http::subjects::Maintenance;

fn service(state: &Maintenance) -> ApiResult<BackupService> {
    let configured = state.backups.clone().filter(BackupService::is_configured);
    configured.ok_or_else(|| ApiError::invalid("no place for backups is configured: set backup.store"))
}

/// Lists all backups.
pub(crate) async fn list(state: State<Maintenance>) -> ApiResult<Json<BackupsView>> {
    let backups = service(&state)?;
    let failure = backups.state().await?.failure;
    let failure =
        failure.map(|failure| FailedBackupView { at: failure.at.as_millis(), reason: failure.reason });
    let (store, items) = backups.list().await?;
    let damage = backups.known_damage().await?;
    let items = items.into_iter().map(|(at, summary)| match summary {
        Ok(summary) => view(&summary, &damage),
        Err(_) => damaged(at),
    });
    let last = Some(last_backup(&backups).await?);
    let restore_points = backups.points().await?.into_iter().map(|at| at.as_millis()).collect();
    let restore =
        backups.uncopied().progress().await?.map(|(state, remaining_objects)| RestoreProgressView {
            at: state.backup_at.as_millis(),
            objects: state.objects,
            remaining_objects,
            complete: state.is_complete,
        });
    Ok(Json(BackupsView { store, failure, last, items: items.collect(), restore_points, restore }))
}

/// Makes a backup.
pub(crate) async fn run(
    state: State<Maintenance>,
    query: ApiQuery<BackupQuery>,
) -> ApiResult<Lines<StoredBackupView>> {
    let backups = service(&state)?;
    let BackupQuery { new_target, give_up_objects } = query.0;
    Ok(progress_response(async move |progress| {
        let (reached, seen) = watch::channel(0);
        let on_progress = move |on_progress| {
            let (BackupProgress::Keys(done) | BackupProgress::Objects(done)) = on_progress;
            reached.send_replace(done);
        };
        let running = backups.clone();
        let work = async move {
            if let Some(objects) = give_up_objects {
                running.give_up_objects(objects).await?;
            }
            running.run(new_target, None, &on_progress).await
        };
        let summary = progress.follow(seen, Box::pin(work)).await?;
        // The backup is complete even if this cannot be read.
        let damage = backups.known_damage().await.unwrap_or_default();
        summary.map(|summary| view(&summary, &damage)).ok_or_else(|| ApiError::internal("no backup was made"))
    }))
}

/// Verifies all backups.
pub(crate) async fn verify(
    state: State<Maintenance>,
    query: ApiQuery<VerifyBackupsQuery>,
) -> ApiResult<Lines<BackupVerificationView>> {
    let backups = service(&state)?;
    let is_quick = query.quick;
    Ok(progress_response(async move |progress| {
        let (reached, seen) = watch::channel(0);
        let on_progress = move |done| {
            reached.send_replace(done);
        };
        let work = async move { backups.verify(is_quick, &on_progress).await };
        Ok(verification(progress.follow(seen, Box::pin(work)).await?))
    }))
}

/// Restores an account, a mailbox or a message.
pub(crate) async fn restore(
    state: State<Maintenance>,
    query: ApiQuery<RestoreQuery>,
) -> ApiResult<Naming<Lines<RestoredView>>> {
    let backups = service(&state)?;
    let RestoreQuery { account, to, folder, message_id, at, into, skip_erasures } = query.0;
    let name = |text: Option<String>| text.map(|text| text.parse::<MailboxName>()).transpose();
    let filter = message_id.map(|wanted| -> HeaderFilter { Arc::new(move |text| has_id(text, &wanted)) });
    let selection = RestoreSelection {
        address: account.clone(),
        to,
        folder: name(folder)?,
        filter,
        into: name(into)?,
        skips_erasure: skip_erasures,
    };
    let at = at.map(Timestamp::from_millis);
    let response = progress_response(async move |progress| {
        let (reached, seen) = watch::channel(0);
        let on_progress = move |more| reached.send_modify(|done| *done += more);
        let work = async move { backups.restore(at, selection, &on_progress).await };
        Ok(restored(progress.follow(seen, Box::pin(work)).await?))
    });
    Ok(Naming::one(&account, response))
}

/// Returns whether a message has this Message-ID, with or without its brackets.
fn has_id(text: &[u8], wanted: &str) -> bool {
    let bare = |id: &str| id.trim().trim_start_matches('<').trim_end_matches('>').to_owned();
    let mut fields = header::fields(&text[..header::length(text)]);
    fields
        .any(|field| field.is("Message-ID") && bare(&String::from_utf8_lossy(&field.text())) == bare(wanted))
}

fn view(summary: &BackupSummary, damage: &HashMap<Timestamp, u64>) -> StoredBackupView {
    let damaged_objects = damage.get(&summary.at).copied().unwrap_or(0);
    let state = match (damaged_objects, summary.missing_objects) {
        (0, 0) => "good",
        (0, _) => "incomplete",
        _ => "damaged",
    };
    StoredBackupView {
        at: summary.at.as_millis(),
        state: state.to_owned(),
        accounts: summary.accounts,
        messages: summary.messages,
        octets: summary.metadata_octets + summary.object_octets,
        written_octets: summary.written_octets,
        seconds: summary.finished.since(summary.at).as_secs(),
        exact: summary.is_exact,
        missing_objects: summary.missing_objects,
        damaged_objects,
    }
}

fn damaged(at: Timestamp) -> StoredBackupView {
    StoredBackupView { at: at.as_millis(), state: "damaged".to_owned(), ..StoredBackupView::default() }
}

fn verification(report: BackupVerification) -> BackupVerificationView {
    let problems = report.problems.into_iter();
    BackupVerificationView {
        backups: report.backups,
        pieces: report.pieces,
        objects: report.objects,
        octets: report.octets,
        missing_spares: report.missing_spares,
        problem_count: report.problem_count,
        problems: problems
            .map(|one| BackupProblemView { at: one.backup.as_millis(), problem: one.what })
            .collect(),
    }
}

fn restored(outcome: RestoreOutcome) -> RestoredView {
    let RestoreOutcome { at, is_point, later_point, has_used_spare, is_exact, totals } = outcome;
    let mailboxes = totals.folders.into_iter().map(|folder| RestoredMailboxView {
        name: folder.name.to_string(),
        restored: folder.restored,
        present: folder.present,
        unreadable: folder.unreadable,
        recalled: folder.recalled,
    });
    let mailboxes: Vec<_> = mailboxes.collect();
    RestoredView {
        at: at.as_millis(),
        restore_point: is_point,
        later_point: later_point.map(Timestamp::as_millis),
        used_spare: has_used_spare,
        inexact: !is_exact,
        account_created: totals.is_account_new,
        account_suspended: totals.is_suspended,
        password_removed: totals.is_password_removed,
        script_inactive: totals.is_script_inactive,
        left_out: totals.left_out,
        holds_and_erasures: totals.holds_and_erasures,
        check_failure: totals.check_failure,
        objects_restored: totals.groupware.restored,
        objects_failed: totals.groupware.failed,
        recalled: mailboxes.iter().map(|mailbox| mailbox.recalled).sum(),
        restored: mailboxes.iter().map(|mailbox| mailbox.restored).sum(),
        mailboxes,
    }
}
