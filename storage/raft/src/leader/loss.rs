//! Replaces a leader whose node is disconnected, without waiting for the election timeout.

use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;

use crate::group::Group;
use crate::transport::NodeId;
use crate::type_config::Vote;

/// After the leader is lost, the voters become candidates one after another, separated by this delay.
const RAFT_ELECTION_STAGGER: Duration = Duration::from_millis(100);

impl Group {
    /// Reacts to a disconnected node. If that node is the leader, this voter drops its leader lease and
    /// starts a pre-vote instead of waiting for the election timeout. An election follows only if a majority
    /// has lost contact with the leader; otherwise nothing changes.
    pub(crate) async fn misses(&self, node: NodeId) {
        let Some(vote) = self.vote_for(node) else { return };
        // This voter must drop its leader lease, and openraft does that only on a leadership transfer. So
        // request a transfer to the node that is already the leader. Such a transfer does not turn any node
        // into a candidate.
        let released = self.raft.handle_transfer_leader(TransferLeaderRequest::new(vote, node.0, None)).await;
        if released.is_err() {
            return;
        }
        let deadline = Instant::now() + self.config.timing.election_min;
        let mut pause = RAFT_ELECTION_STAGGER * self.election_rank(node);
        loop {
            tokio::time::sleep(pause).await;
            if !self.still_has(vote).await || self.vote_for(node) != Some(vote) || Instant::now() > deadline {
                return;
            }
            tracing::info!(group = self.name(), %node, "leader disconnected, starting a pre-vote");
            if self.raft.trigger().elect(true).await.is_err() {
                return;
            }
            pause = RAFT_ELECTION_STAGGER.mul_f64(1.0 + 2.0 * rand::random::<f64>());
        }
    }

    /// Returns this voter's vote if `node` is the leader according to that vote. Returns `None` while this
    /// replica is not a member of the group, because it must not start elections then (see
    /// `watch_membership`).
    fn vote_for(&self, node: NodeId) -> Option<Vote> {
        if !self.is_member() || self.is_absent() {
            return None;
        }
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        (metrics.current_leader == Some(node.0)).then_some(metrics.vote)
    }

    /// Returns whether this voter has cast no vote since `vote`. The metrics show a new vote only once it is
    /// stored, and a pre-vote that is requested in the meantime would depose the new leader. A vote that
    /// arrives right after this check can still do so, and the election timeout then applies.
    async fn still_has(&self, vote: Vote) -> bool {
        let is_same = self.raft.with_raft_state(move |state| *state.vote_ref() == vote);
        matches!(tokio::time::timeout(self.config.timing.election_min, is_same).await, Ok(Ok(true)))
    }

    /// Returns this voter's rank among the voters other than `node`. Pre-votes are staggered by rank.
    fn election_rank(&self, node: NodeId) -> u32 {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let before = |voter: &u64| *voter < self.config.node.0 && *voter != node.0;
        metrics.membership_config.voter_ids().filter(before).count() as u32
    }
}
