//! Events that the proposer receives in addition to new commits.

/// Events for the proposer.
pub(crate) enum Event {
    /// This node leads in this term and has applied everything that earlier leaders committed.
    Lead(u64),
    /// This node is not the leader.
    Follow,
    /// Outcome of the proposal with this number.
    Finished(u64, ProposalOutcome),
}

/// Outcome of a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProposalOutcome {
    /// Committed and applied here.
    Applied,
    /// The proposal definitely had no effect on any member.
    NotCommitted,
    /// Possibly committed.
    Unknown,
}
