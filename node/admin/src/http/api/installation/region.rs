//! Handlers for regions, and for the mail that a backup region holds.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_node_api::{
    BackupView, BodyCopyView, DrillView, Empty, FailoverView, Page, PageQuery, QueueView, RegionView,
    SwitchRequest,
};
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::regions::{FailoverStatus, RegionStatus};
use sterna_storage_transfer::standby::{BodyCopyStatus, Rehearsal};
use sterna_storage_types::QueueId;

use crate::http::api::flow::queue;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::state::RegionState;

/// Returns the owner of this node's held mail.
fn backup(state: &RegionState) -> ApiResult<BackupMx> {
    state.holder().ok_or_else(|| ApiError::invalid("this node is not in a backup region"))
}

pub(crate) async fn status(State(state): State<RegionState>) -> ApiResult<Json<RegionView>> {
    let cluster = state.cluster.as_ref();
    let region = cluster.and_then(|cluster| cluster.site().region.as_ref());
    let members = cluster.map(|cluster| cluster.peers().current());
    let primary_region = members.and_then(|members| members.primary_region.clone());
    let standby = cluster.and_then(|cluster| cluster.standby());
    let reached_by_leader = match cluster.filter(|_| state.backup.is_some()) {
        Some(cluster) => Some(cluster.is_reached_by_leaders().await),
        None => None,
    };
    let backup = match &state.backup {
        Some(mx) => Some(BackupView {
            primary_available: mx.primary().is_available(),
            reached_by_leader,
            directory_age_seconds: Some(state.directory.age())
                .filter(|age| *age != Duration::MAX)
                .map(|age| age.as_secs()),
            is_standby: standby.is_some(),
            copy_age_seconds: standby
                .as_ref()
                .and_then(|standby| standby.copy_age())
                .map(|age| age.as_secs()),
            bodies: standby
                .as_ref()
                .and_then(|standby| standby.bodies())
                .map(|copy| body_copy(copy.status())),
            messages: queue::counts_of(mx.store().queue()).await?,
            kept_messages: mx.store().count_kept().await?,
            region_nodes: mx.region_nodes().await? as u64,
            copies: mx.store().count_copies().await?,
            orphaned_copies: mx.orphans().messages,
        }),
        None => None,
    };
    let RegionStatus { switching_to, is_changing, failover } =
        cluster.map(|cluster| cluster.region_status()).unwrap_or_default();
    let unfinished_merges = match cluster {
        Some(cluster) => cluster.unfinished_merges().await.len() as u64,
        None => 0,
    };
    Ok(Json(RegionView {
        unfinished_merges,
        switching_to: switching_to.map(|region| region.to_string()),
        is_changing,
        failover: failover.map(|FailoverStatus { witness_problem, obstacle, lease }| FailoverView {
            witness_problem,
            obstacle,
            lease_seconds: lease.map(|lease| lease.as_secs()),
        }),
        region: region.map(ToString::to_string),
        primary_region: primary_region.map(|region| region.to_string()),
        backup,
    }))
}

fn cluster(state: &RegionState) -> ApiResult<&ClusterNode> {
    state.cluster.as_deref().ok_or_else(|| ApiError::invalid("this server is not a node of a cluster"))
}

/// Begins to switch the primary region, and names the new one.
pub(crate) async fn switch(
    State(state): State<RegionState>,
    given: ApiJson<SwitchRequest>,
) -> ApiResult<Json<SwitchRequest>> {
    let region = given.0.region.map(|name| name.parse()).transpose()?;
    let region = Box::pin(cluster(&state)?.begin_switch(region)).await?;
    Ok(Json(SwitchRequest { region: Some(region.to_string()) }))
}

/// Begins to promote this node's region.
pub(crate) async fn promote(State(state): State<RegionState>) -> ApiResult<Json<Empty>> {
    Box::pin(cluster(&state)?.begin_promotion()).await?;
    Ok(Json(Empty {}))
}

/// Performs a dry run of promoting this region to the primary region. Changes nothing.
pub(crate) async fn drill(State(state): State<RegionState>) -> ApiResult<Json<DrillView>> {
    let cluster = state.cluster.as_ref();
    let standby = cluster.and_then(|cluster| Some((cluster, cluster.standby()?)));
    let (cluster, standby) =
        standby.ok_or_else(|| ApiError::invalid("this node is not a standby: cluster.standby is not set"))?;
    let drill = standby.rehearse(cluster.registrar().cluster_key().clone()).await?;
    let Rehearsal { missing, has_bodies, read_bodies, damaged } = drill.result;
    let seconds = |age: Option<Duration>| age.map(|age| age.as_secs());
    Ok(Json(DrillView {
        copy_age_seconds: seconds(standby.copy_age()),
        bodies_age_seconds: seconds(standby.bodies().and_then(|copy| copy.status().age)),
        has_own_bodies: standby.bodies().is_some(),
        missing_messages: missing.map_or(0, |missing| missing.messages + missing.queued),
        lost_objects: standby.bodies().map_or(0, |copy| copy.status().lost_objects),
        bodies_problem: standby.bodies().and_then(|copy| copy.status().problem),
        reached_by_leader: Some(cluster.is_reached_by_leaders().await),
        has_bodies,
        read_bodies,
        damaged_bodies: damaged.into_iter().map(|(id, reason)| format!("{id}: {reason}")).collect(),
        promotion_seconds: drill.promotion.as_secs(),
        mail_hosts: cluster.replicated_mail_hosts().await?.iter().map(ToString::to_string).collect(),
    }))
}

fn body_copy(status: BodyCopyStatus) -> BodyCopyView {
    let BodyCopyStatus { age, waiting_objects, copied_objects, lost_objects, problem } = status;
    BodyCopyView {
        age_seconds: age.map(|age| age.as_secs()),
        waiting_objects,
        copied_objects,
        lost_objects,
        problem,
    }
}

/// Lists the held messages, oldest first.
pub(crate) async fn held(
    State(state): State<RegionState>,
    query: ApiQuery<PageQuery>,
) -> ApiResult<Json<Page<QueueView>>> {
    queue::page_of(backup(&state)?.store().queue(), query.0).await
}

/// Retries the hand-over of a message that the primary region has refused.
pub(crate) async fn retry(State(state): State<RegionState>, id: ApiPath<String>) -> ApiResult<Json<Empty>> {
    let id: QueueId = id.0.parse()?;
    backup(&state)?.retry(id).await?;
    tracing::info!(%id, "retrying hand-over of held message");
    Ok(Json(Empty {}))
}

/// Deletes a held message. The message is not delivered, and its sender gets no DSN.
pub(crate) async fn cancel(State(state): State<RegionState>, id: ApiPath<String>) -> ApiResult<Json<Empty>> {
    let id: QueueId = id.0.parse()?;
    backup(&state)?.store().cancel(id).await?;
    tracing::info!(%id, "held message deleted");
    Ok(Json(Empty {}))
}
