//! Handlers for the cluster, its nodes and its Raft groups.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;

use sterna_node_api::{ClusterView, Empty, GroupView, NewTokenView, NodeView, RevokedTokensView, TokenView};
use sterna_node_cluster::ClusterNode;
use sterna_node_cluster::copies::old_copies;
use sterna_node_cluster::join::admission::TokenOwner;
use sterna_node_cluster::pki::certificate::public_key_fingerprint;
use sterna_node_cluster::readiness::STORES_ANSWER_TIMEOUT;
use sterna_storage_raft::cluster::Node;
use sterna_storage_raft::{Group, NodeId};
use sterna_storage_types::Timestamp;

use crate::http::api::flow::webhook::ownership;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

/// Maximum nodes that can join with one join token.
///
/// Past the limit: `sterna cluster token` fails: `400`.
pub(crate) const TOKEN_USES: u32 = 100;
/// Maximum validity of a join token.
///
/// Past the limit: `sterna cluster token` fails: `400`.
pub(crate) const TOKEN_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

fn membership(state: &ApiState) -> ApiResult<&Arc<ClusterNode>> {
    state.cluster.as_ref().ok_or_else(|| ApiError::invalid("this server is not part of a cluster"))
}

fn raft_groups(membership: &ClusterNode) -> ApiResult<Vec<Arc<Group>>> {
    let groups = Some(membership.groups()).filter(|groups| !groups.is_empty());
    groups.ok_or_else(|| ApiError::invalid("a cluster on FoundationDB has no voters, learners or leaders"))
}

pub(crate) async fn create_token(
    state: Context,
    caller: Caller,
    given: ApiJson<NewTokenView>,
) -> ApiResult<Json<TokenView>> {
    let membership = membership(&state)?;
    let NewTokenView { uses, lifetime_seconds } = given.0;
    let most = TOKEN_USES;
    let longest = TOKEN_LIFETIME.as_secs();
    if !(1..=most).contains(&uses) || !(1..=longest).contains(&lifetime_seconds) {
        let text = format!("a token admits 1 to {most} nodes and is valid for 1 to {longest} seconds");
        return Err(ApiError::invalid(text));
    }
    caller.check_confirmed()?;
    let expires = caller.expiry(Duration::from_secs(lifetime_seconds));
    let owner = caller.account().zip(ownership(&state, &caller, None).await?);
    let owner = owner.map(|(account, ownership)| TokenOwner {
        account: account.id,
        ownership,
        created: Timestamp::now(),
    });
    let invitation = membership.registrar().invite(uses, expires, owner).await?;
    tracing::info!(uses, lifetime_seconds, "join token created");
    Ok(Json(TokenView {
        token: invitation.token.expose().to_string(),
        authority: invitation.authority.to_string(),
        address: membership.address().to_string(),
        expires,
    }))
}

/// Revokes all valid join tokens.
pub(crate) async fn revoke_tokens(state: Context) -> ApiResult<Json<RevokedTokensView>> {
    let roster = membership(&state)?.registrar().roster();
    let tokens = roster.revoke_tokens(Timestamp::now()).await?;
    tracing::info!(tokens, "join tokens revoked");
    Ok(Json(RevokedTokensView { tokens }))
}

pub(crate) async fn status(state: Context) -> ApiResult<Json<ClusterView>> {
    let membership = membership(&state)?;
    let identity = membership.identity();
    let authority = &membership.credentials().current().authority;
    let authority = public_key_fingerprint(authority).map_err(ApiError::internal)?;
    // The status is needed most when the node list cannot be read, so the list is read with a short timeout.
    let timeout = STORES_ANSWER_TIMEOUT;
    let roster = membership.registrar().roster();
    let (roster, silent, stopped) = tokio::join!(
        tokio::time::timeout(timeout, roster.nodes()),
        membership.unreachable_nodes(timeout),
        membership.stopped_groups(timeout)
    );
    let (mut nodes, silence): (Vec<NodeView>, _) = match roster {
        Ok(Ok(nodes)) => {
            let listed = nodes.iter().filter(|node| !(node.site.is_frontend && node.removed.is_some()));
            (listed.map(|one| node(membership, one, &silent)).collect(), None)
        }
        _ if !membership.uses_raft() => (
            known(membership, &silent),
            Some("FoundationDB does not answer, showing the last known nodes".into()),
        ),
        _ => (
            known(membership, &silent),
            Some("no quorum: the config group does not answer, showing the last known nodes".into()),
        ),
    };
    for node in &mut nodes {
        let groups = stopped.get(&NodeId(node.id)).into_iter().flatten();
        let reasons: Vec<_> =
            groups.map(|(group, why)| format!("group {group} has stopped: {why}")).collect();
        node.trouble = Some(reasons.join("; ")).filter(|text| !text.is_empty());
    }
    Ok(Json(ClusterView {
        id: identity.cluster.to_string(),
        node: identity.node.0,
        authority: authority.to_string(),
        warning: membership.warning().or(silence),
        nodes,
        groups: membership.groups().iter().map(group).collect(),
    }))
}

fn node(membership: &ClusterNode, node: &Node, silent: &[NodeId]) -> NodeView {
    NodeView {
        id: node.id.0,
        address: node.address.to_string(),
        state: match node.removed {
            Some(_) => "removed",
            None if node.site.is_frontend => "frontend",
            None => state(membership, node.id),
        }
        .to_owned(),
        answers: node.removed.is_none().then(|| !silent.contains(&node.id)),
        certified_until: Some(node.certified_until),
        joined: Some(node.joined),
        region: node.site.region.as_ref().map(ToString::to_string),
        trouble: None,
    }
}

fn state(membership: &ClusterNode, node: NodeId) -> &'static str {
    if membership.has_old_copy(node) { "old copy" } else { "member" }
}

fn known(membership: &ClusterNode, silent: &[NodeId]) -> Vec<NodeView> {
    let members = membership.peers().current();
    let view = |(id, address): (&NodeId, &_)| NodeView {
        id: id.0,
        address: ToString::to_string(address),
        state: state(membership, *id).to_owned(),
        answers: Some(!silent.contains(id)),
        certified_until: None,
        joined: None,
        region: None,
        trouble: None,
    };
    members.addresses.iter().map(view).collect()
}

fn group(group: &Arc<Group>) -> GroupView {
    let status = group.status();
    let those = |is_voter: bool| {
        let members = status.members.iter().filter(move |member| member.is_voter == is_voter);
        members.map(|member| member.node.0).collect()
    };
    GroupView {
        name: status.group.clone(),
        role: format!("{:?}", status.role).to_lowercase(),
        leader: status.leader.map(|leader| leader.0),
        term: status.term,
        voters: those(true),
        learners: those(false),
        applied_entries: status.applied_entries,
        trouble: status.stopped_reason.clone().or_else(|| old_copies::obstacle(group)),
    }
}

/// Makes the node a voter of both Raft groups, `config` and `mail`. Returns `503` while the node is still
/// copying the groups' data; the caller retries.
pub(crate) async fn add_voter(state: Context, id: ApiPath<u64>) -> ApiResult<Json<Empty>> {
    let membership = membership(&state)?;
    let node = NodeId(id.0);
    storing_member(membership, node).await?;
    let groups = raft_groups(membership)?;
    // Continues even if the client disconnects.
    let adding = tokio::spawn(async move {
        // The copy of `mail` can take hours. Meanwhile no majority may depend on the node.
        for group in &groups {
            group.add_learner(node).await?;
        }
        for group in groups.iter().rev() {
            group.add_voter(node).await?;
        }
        tracing::info!(%node, "node is a voter now");
        Ok(Json(Empty {}))
    });
    adding.await.map_err(ApiError::internal)?
}

/// Makes the node a learner of the Raft group `config`: the node keeps a current replica of the directory,
/// but has no vote. Does nothing if the node already has a replica in that group.
pub(crate) async fn add_learner(state: Context, id: ApiPath<u64>) -> ApiResult<Json<Empty>> {
    let membership = membership(&state)?;
    let node = NodeId(id.0);
    storing_member(membership, node).await?;
    raft_groups(membership)?[0].add_learner(node).await?;
    tracing::info!(%node, "node is a learner of the directory now");
    Ok(Json(Empty {}))
}

/// Removes the node from both groups, then from the cluster.
pub(crate) async fn remove(state: Context, id: ApiPath<u64>) -> ApiResult<Json<Empty>> {
    let membership = membership(&state)?;
    let node = NodeId(id.0);
    let roster = membership.registrar().roster();
    if !roster.nodes().await?.iter().any(|known| known.id == node) {
        return Err(ApiError::not_found(format!("node {node}")));
    }
    // The groups for a move may not exist yet. Their leaders drop a removed node by themselves.
    let groups = if membership.uses_raft() { membership.groups() } else { Vec::new() };
    if let Some(group) = groups.iter().find(|group| is_last(group, node)) {
        return Err(ApiError::invalid(format!(
            "node {node} is the last voter of the group {} and cannot be removed",
            group.name()
        )));
    }
    membership.check_removal(node).await?;
    for group in groups {
        group.remove(node).await?;
    }
    roster.remove(node, Timestamp::now()).await?;
    tracing::info!(%node, "node removed from the cluster");
    Ok(Json(Empty {}))
}

/// Whether the node is the group's only voter.
fn is_last(group: &Group, node: NodeId) -> bool {
    let members = group.status().members;
    let mut voters = members.iter().filter(|member| member.is_voter);
    voters.next().is_some_and(|voter| voter.node == node) && voters.next().is_none()
}

/// Transfers the leadership of both groups to the node.
pub(crate) async fn transfer_leadership(state: Context, id: ApiPath<u64>) -> ApiResult<Json<Empty>> {
    let membership = membership(&state)?;
    let node = NodeId(id.0);
    member(membership, node).await?;
    for group in raft_groups(membership)? {
        group.transfer(node).await?;
    }
    tracing::info!(%node, "leadership transferred");
    Ok(Json(Empty {}))
}

/// Fails if the node cannot hold a replica: it is a frontend, was removed, or is unknown.
async fn storing_member(membership: &ClusterNode, node: NodeId) -> ApiResult<()> {
    match member(membership, node).await? {
        known if known.site.is_frontend => {
            Err(ApiError::invalid(format!("node {node} is a frontend, which stores nothing")))
        }
        _ => Ok(()),
    }
}

async fn member(membership: &ClusterNode, node: NodeId) -> ApiResult<Node> {
    let nodes = membership.registrar().roster().nodes().await?;
    match nodes.into_iter().find(|known| known.id == node) {
        Some(known) if known.removed.is_none() => Ok(known),
        Some(_) => Err(ApiError::invalid(format!("node {node} was removed"))),
        None => Err(ApiError::not_found(format!("node {node}"))),
    }
}
