//! The leader's commit task. Checks waiting transactions for conflicts, including conflicts with
//! transactions in flight. Proposes the writes of the conflict-free transactions as one Raft log entry. At
//! most two entries are in flight. On a node that is not the leader, it rejects commits with
//! `NotLeader`, and the callers then retry on the leader.
//!
//! An entry names the term in which its conflicts were checked, and every voter skips an entry that was
//! appended in another term. A new leader checks commits only after it has applied all entries of earlier
//! terms.

use std::sync::Arc;

use openraft::Raft;
use openraft::errors::ClientWriteError;
use openraft::impls::ProgressResponder;
use sterna_storage_kv::engine::Version;
use sterna_storage_kv::lsm::commit_queue::{
    CommitError, CommitQueue, NextAction, PendingCommit, ResolverState, WRITE_BATCH_OCTETS,
};
use sterna_storage_kv::lsm::resolver::{Resolver, Waiters};
use sterna_storage_types::{Error, spawn_blocking};

use crate::group_loop::{LoopTask, spawn, spawn_apart};
use crate::storage::event::{Event, ProposalOutcome};
use crate::storage::state_machine::{ReplicaState, StateMachine};
use crate::type_config::{ApplyOutcome, Proposal, Types};

/// Maximum entries that are proposed and not yet applied.
const IN_FLIGHT: usize = 2;

/// Turns commits into log entries.
pub(crate) struct Proposer {
    inbox: Arc<CommitQueue<Event>>,
    state: Arc<ReplicaState>,
    raft: Raft<Types, StateMachine>,
    leading: Option<LeaderTerm>,
    // The term in which this node will start to lead, as soon as no proposal of an earlier term is in flight.
    next_term: Option<u64>,
    in_flight: Vec<(u64, Waiters)>,
    next_number: u64,
    // Set after a proposal has failed. The next proposal then waits until all proposals in flight have
    // finished.
    has_failed: bool,
}

/// A term in which this node leads.
struct LeaderTerm {
    term: u64,
    resolver: Resolver,
}

impl Proposer {
    /// Starts the proposer, which ends when the queue is closed. It stays out of the group's loop, because it takes
    /// a lock that the tree holds while it syncs its manifest.
    pub(crate) fn start(state: Arc<ReplicaState>, raft: Raft<Types, StateMachine>) -> LoopTask<()> {
        let pipeline = Self {
            inbox: state.inbox.clone(),
            state,
            raft,
            leading: None,
            next_term: None,
            in_flight: Vec::new(),
            next_number: 0,
            has_failed: false,
        };
        spawn_apart(pipeline.run())
    }

    async fn run(mut self) {
        loop {
            let readiness = match &self.leading {
                None if self.next_term.is_none() => ResolverState::Refusing(CommitError::NotLeader),
                Some(_) if self.in_flight.len() < IN_FLIGHT && !self.has_failed => ResolverState::Ready,
                _ => ResolverState::Busy,
            };
            let waits_for = || self.state.store().write_stall();
            let action = self.inbox.next_async(&readiness, self.in_flight.is_empty(), waits_for).await;
            match action {
                NextAction::Event(event) => self.take(event),
                NextAction::Resolve(pending) => self.propose(pending).await,
                NextAction::Refuse(pending, reason) => {
                    pending.into_iter().for_each(|pending| pending.respond(Err(reason.clone())));
                }
                NextAction::End => return,
            }
            // Refusals and conflicts never wait. The outcomes of proposals arrive in this task too.
            tokio::task::coop::consume_budget().await;
        }
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Lead(term) => {
                self.leading = None;
                self.next_term = Some(term);
            }
            Event::Follow => {
                self.leading = None;
                self.next_term = None;
            }
            Event::Finished(number, conclusion) => self.conclude(number, conclusion),
        }
        if self.in_flight.is_empty()
            && let Some(term) = self.next_term.take()
        {
            // The conflict window starts at this version: transactions that read an older version fail with
            // `TooOld`.
            let resolver = Resolver::new(Version(self.state.store().latest_version()));
            self.leading = Some(LeaderTerm { term, resolver });
            self.has_failed = false;
        }
    }

    fn conclude(&mut self, number: u64, conclusion: ProposalOutcome) {
        let Some(at) = self.in_flight.iter().position(|(waiting, _)| *waiting == number) else { return };
        let (_, waiters) = self.in_flight.remove(at);
        waiters.tell(&match conclusion {
            ProposalOutcome::Applied => Ok(()),
            ProposalOutcome::NotCommitted => Err(CommitError::NotLeader),
            ProposalOutcome::Unknown => Err(Error::CommitUnknown.into()),
        });
        self.has_failed |= conclusion != ProposalOutcome::Applied;
        if self.in_flight.is_empty() && self.has_failed {
            self.has_failed = false;
            if let Some(leading) = &mut self.leading {
                leading.resolver.take_back(Version(self.state.store().latest_version()));
            }
        }
    }

    async fn propose(&mut self, pending: Vec<PendingCommit>) {
        let Some(mut leading) = self.leading.take() else { return };
        let term = leading.term;
        let floor = Version(self.state.store().oldest_version());
        let is_long = pending.iter().any(|pending| pending.octets() > WRITE_BATCH_OCTETS);
        let resolve = move || {
            let resolved = leading.resolver.resolve(pending, floor, &Proposal::head(term));
            (leading, resolved)
        };
        // A long transaction must not hold up a worker of the runtime.
        let outcome = if is_long { spawn_blocking(resolve).await } else { Ok(resolve()) };
        let Ok((leading, resolved)) = outcome else { return };
        self.leading = Some(leading);
        let Some((payload, waiters)) = resolved else { return };
        let number = self.next_number;
        self.next_number += 1;
        self.in_flight.push((number, waiters));
        let (responder, outcome) = ProgressResponder::complete_only();
        let report =
            OutcomeReporter { inbox: self.inbox.clone(), number, conclusion: ProposalOutcome::Unknown };
        if self.raft.write(Proposal(payload)).with_leader(term).responder(responder).await.is_err() {
            return;
        }
        spawn(async move {
            report.conclude(match outcome.await {
                Ok(Ok(response)) if response.data == ApplyOutcome::Applied => ProposalOutcome::Applied,
                Ok(Ok(_)) | Ok(Err(ClientWriteError::ForwardToLeader(_))) => ProposalOutcome::NotCommitted,
                Ok(Err(_)) | Err(_) => ProposalOutcome::Unknown,
            });
        });
    }
}

/// Guard that reports a proposal's outcome when the guard is dropped. If the runtime shuts down before the
/// outcome is known, the guard reports `Unknown`.
struct OutcomeReporter {
    inbox: Arc<CommitQueue<Event>>,
    number: u64,
    conclusion: ProposalOutcome,
}

impl OutcomeReporter {
    fn conclude(mut self, conclusion: ProposalOutcome) {
        self.conclusion = conclusion;
    }
}

impl Drop for OutcomeReporter {
    fn drop(&mut self) {
        self.inbox.send_event(Event::Finished(self.number, self.conclusion));
    }
}
