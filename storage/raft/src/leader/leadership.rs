//! Reports to the proposer when this node starts and stops leading.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::{Raft, ReadPolicy, ServerState};
use tokio::sync::watch;

use crate::storage::event::Event;
use crate::storage::state_machine::{ReplicaState, StateMachine};
use crate::type_config::Types;

/// How often a new leader checks whether it may start to propose.
const STEP: Duration = Duration::from_millis(20);

/// Reports to the proposer when this node starts and stops leading, and ends all watches when the group
/// stops. The task ends when the group does.
pub(crate) async fn watch_leadership(
    raft: Raft<Types, StateMachine>,
    state: Arc<ReplicaState>,
    roles: watch::Receiver<RaftServerMetrics<Types>>,
) {
    follow_on(&raft, &state, roles).await;
    state.inbox.send_event(Event::Follow);
    state.end_watches();
}

async fn follow_on(
    raft: &Raft<Types, StateMachine>,
    state: &ReplicaState,
    mut roles: watch::Receiver<RaftServerMetrics<Types>>,
) {
    let mut told = None;
    loop {
        let leads = term_led(raft);
        if leads != told {
            match leads {
                None => state.inbox.send_event(Event::Follow),
                Some(term) if wait_ready_to_lead(raft, state, term).await => {
                    state.inbox.send_event(Event::Lead(term))
                }
                // openraft has stopped, and would keep reporting this node as the leader forever.
                Some(_) if raft.metrics().borrow_watched().running_state.is_err() => return,
                Some(_) => continue,
            }
            told = leads;
        }
        if roles.changed().await.is_err() {
            return;
        }
    }
}

fn term_led(raft: &Raft<Types, StateMachine>) -> Option<u64> {
    let metrics = raft.server_metrics();
    let metrics = metrics.borrow_watched();
    (metrics.state == ServerState::Leader).then_some(metrics.vote.leader_id.term)
}

/// Waits until the new leader's first (empty) entry is applied here. At that point, everything that earlier
/// leaders committed is applied too. Returns false if the term ends first.
async fn wait_ready_to_lead(raft: &Raft<Types, StateMachine>, state: &ReplicaState, term: u64) -> bool {
    let mut progress = state.progress.subscribe();
    while term_led(raft) == Some(term) {
        if let Ok(linearizer) = raft.get_read_linearizer(ReadPolicy::ReadIndex).await
            && linearizer.read_log_id().committed_leader_id().term == term
        {
            let next = linearizer.read_log_id().index() + 1;
            while term_led(raft) == Some(term) {
                let reached = progress.wait_for(|progress| progress.next >= next);
                if tokio::time::timeout(STEP, reached).await.is_ok() {
                    return true;
                }
            }
        }
        if raft.metrics().borrow_watched().running_state.is_err() {
            return false;
        }
        tokio::time::sleep(STEP).await;
    }
    false
}
