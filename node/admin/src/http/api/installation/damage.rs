//! Handlers for the record of damage and the scrubs.

use std::collections::BTreeMap;

use axum::Json;
use sterna_node_api::{DamageAcceptance, DamageView, Empty, Page, PageQuery, ScrubView, ScrubsView};
use sterna_storage_kv::damage_record::{Finding, Place, ScrubKind};
use sterna_storage_transfer::OwnerNames;

use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiQuery};
use crate::http::reply::{AuditObjects, Naming};
use crate::http::state::{ApiState, Context};

/// Findings in one page. Each needs up to three reads for each of its messages.
const DAMAGE_PAGE_FINDINGS: usize = 20;
/// Maximum number of messages that a finding of damage names.
///
/// Past the limit: `sterna damage list` says that there are more. `sterna bodies verify --read` names those of 1,000
/// bodies.
const DAMAGE_MESSAGES: usize = 50;

/// Returns what names messages for this caller. The names of folders are part of users' mail.
pub(super) fn owner_names(state: &ApiState, has_mail_access: bool) -> OwnerNames<'_> {
    OwnerNames { directory: &state.directory, mail: &state.mail, hides_folders: !has_mail_access }
}

async fn findings_by_id(state: &ApiState) -> ApiResult<BTreeMap<String, Finding>> {
    let findings = state.bodies.damage_record().all().await?;
    Ok(findings.into_iter().map(|finding| (finding.id(), finding)).collect())
}

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<DamageView>>> {
    let PageQuery { after, limit } = query.0;
    let limit = limit.unwrap_or(DAMAGE_PAGE_FINDINGS).clamp(1, DAMAGE_PAGE_FINDINGS);
    let mut findings = findings_by_id(&state).await?;
    findings.retain(|id, _| Some(id) > after.as_ref());
    let next = findings.keys().nth(limit - 1).filter(|_| findings.len() > limit).cloned();
    let names = owner_names(&state, caller.has_mail_access());
    let mut items = Vec::new();
    for (id, finding) in findings.into_iter().take(limit) {
        let (bodies, count) = state.bodies.touched_bodies(&finding).await?;
        let (messages, has_more) = names.describe_bodies(&bodies, DAMAGE_MESSAGES).await?;
        items.push(DamageView {
            id,
            place: finding.place.kind().to_owned(),
            node: if let Place::Node(node) = finding.place { Some(node) } else { None },
            name: finding.name,
            what: finding.what,
            at: finding.found,
            accepted: finding.is_accepted,
            messages,
            more_messages: has_more || count > bodies.len() as u64,
        });
    }
    Ok(Json(Page { items, next }))
}

/// Changes nothing if one of the ids is unknown.
pub(crate) async fn accept(
    state: Context,
    given: ApiJson<DamageAcceptance>,
) -> ApiResult<Naming<Json<Empty>>> {
    let DamageAcceptance { ids, accepted } = given.0;
    let findings = findings_by_id(&state).await?;
    let chosen: Option<BTreeMap<_, _>> = ids.iter().map(|id| findings.get_key_value(id)).collect();
    let chosen = chosen.ok_or_else(|| ApiError::not_found("finding").in_field("ids"))?;
    for finding in chosen.values() {
        state.bodies.damage_record().accept(finding.place, &finding.name, accepted).await?;
    }
    let names = chosen.values().map(|finding| format!("{}: {}", finding.place.kind(), finding.name));
    Ok(Naming(AuditObjects(names.collect()), Json(Empty {})))
}

pub(crate) async fn scrubs(state: Context) -> ApiResult<Json<ScrubsView>> {
    let record = state.bodies.damage_record();
    let mut kinds = vec![ScrubKind::Bodies, ScrubKind::Backups];
    let nodes = record.scrubbed_nodes().await?;
    kinds.extend(nodes.iter().copied().map(ScrubKind::Metadata));
    if state.cluster.as_ref().is_some_and(|cluster| cluster.uses_raft()) {
        kinds.extend(nodes.into_iter().map(ScrubKind::Replicas));
    }
    let mut completed = Vec::new();
    for kind in kinds {
        let node =
            if let ScrubKind::Metadata(node) | ScrubKind::Replicas(node) = kind { Some(node) } else { None };
        let at = record.last_scrub(kind).await?.map(|last| last.date);
        completed.push(ScrubView { kind: kind.name().to_owned(), node, at });
    }
    Ok(Json(ScrubsView { bodies_running: state.bodies.is_scrubbing().await?, completed }))
}

pub(crate) async fn start_scrub(state: Context) -> ApiResult<Json<Empty>> {
    state.bodies.start_scrub().await?;
    Ok(Json(Empty {}))
}

pub(crate) async fn start_metadata_scrub(state: Context) -> ApiResult<Json<Empty>> {
    match &state.cluster {
        Some(cluster) => cluster.request_scrub().await,
        None => state.mail.database().files().iter().for_each(|store| store.health().request_scrub()),
    }
    Ok(Json(Empty {}))
}

pub(crate) async fn stop_scrub(state: Context) -> ApiResult<Json<Empty>> {
    state.bodies.stop_scrub().await?;
    Ok(Json(Empty {}))
}
