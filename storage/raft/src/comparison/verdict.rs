//! Decides what the digests of one range say about this replica.

use bytes::Bytes;

use crate::rpc::message::DigestReply;
use crate::transport::NodeId;

/// The digests of one range at one version.
pub(super) struct Ballot {
    pub(super) node: NodeId,
    pub(super) hash: Bytes,
    /// All voters. This node need not be one.
    pub(super) voters: Vec<NodeId>,
    /// The other voters that have answered.
    pub(super) replies: Vec<(NodeId, DigestReply)>,
    /// The voters that are known to be unconfirmed copies. This node may be one.
    pub(super) copies: Vec<NodeId>,
    /// Whether a majority that needs copies must also hear all other voters. Otherwise it is enough that none differs.
    pub(super) needs_proof: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A majority of the voters has this replica's content.
    Agreed,
    /// Too few voters have answered, and none that may be right differs.
    Unknown,
    /// These voters differ, but no majority says which side is wrong.
    Disputed(Vec<NodeId>),
    /// These voters are a majority, and agree on other content.
    Outvoted(Vec<NodeId>),
    /// This replica differs, and all these other voters are outvoted somewhere. It must go on serving.
    LastServing(Vec<NodeId>),
}

impl Ballot {
    /// Returns the other voters that have this hash.
    pub(super) fn voters_with(&self, hash: &Bytes) -> Vec<NodeId> {
        self.repliers(|reply| reply.hash == *hash)
    }

    fn repliers(&self, is_wanted: impl Fn(&DigestReply) -> bool) -> Vec<NodeId> {
        self.replies.iter().filter(|(_, reply)| is_wanted(reply)).map(|(node, _)| *node).collect()
    }

    /// Returns whether these voters prove their content. Copies may only repeat the fault of their source, so the
    /// others among them must outnumber all remaining voters. A single voter is no better witness than its learner.
    fn is_decisive(&self, side: &[NodeId]) -> bool {
        let witnesses = side.iter().filter(|voter| !self.copies.contains(voter)).count();
        witnesses > 1 && witnesses > self.voters.len() - side.len()
    }

    pub(super) fn verdict(&self) -> Verdict {
        let mut own_side = self.voters_with(&self.hash);
        own_side.extend(self.voters.iter().filter(|voter| **voter == self.node));
        let outvoted = self.repliers(|reply| reply.is_outvoted);
        let differing = self.repliers(|reply| reply.hash != self.hash && !reply.is_outvoted);
        let is_unopposed = match self.needs_proof {
            true => self.voters.iter().all(|voter| own_side.contains(voter) || outvoted.contains(voter)),
            false => differing.is_empty(),
        };
        if self.is_decisive(&own_side) || (2 * own_side.len() > self.voters.len() && is_unopposed) {
            return Verdict::Agreed;
        }
        if self.voters.iter().min() == Some(&self.node) && outvoted.len() + 1 == self.voters.len() {
            return Verdict::LastServing(outvoted);
        }
        let mut sides = self.replies.iter().map(|(_, reply)| self.voters_with(&reply.hash));
        if let Some(majority) = sides.find(|side| self.is_decisive(side)) {
            return Verdict::Outvoted(majority);
        }
        if differing.is_empty() { Verdict::Unknown } else { Verdict::Disputed(differing) }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Agreed, Disputed, LastServing, Outvoted, Unknown};
    use super::*;

    /// Returns the ballot of the node `own`, which has the hash `a`. Each letter is the hash of a voter, from node 1
    /// on. An outvoted voter has a capital, and one without an answer a dash.
    fn ballot(own: u64, voters: &str, copies: &[u64]) -> Ballot {
        let all = (1..).map(NodeId).zip(voters.bytes());
        let reply = |node: NodeId, letter: u8| DigestReply {
            hash: vec![letter.to_ascii_lowercase()].into(),
            is_outvoted: letter.is_ascii_uppercase(),
            is_copy: copies.contains(&node.0),
        };
        let others = all.clone().filter(|(node, letter)| node.0 != own && *letter != b'-');
        let replies = others.map(|(node, letter)| (node, reply(node, letter))).collect();
        let voters = all.map(|(node, _)| node).collect();
        Ballot {
            node: NodeId(own),
            hash: "a".into(),
            voters,
            replies,
            copies: nodes(copies),
            needs_proof: false,
        }
    }

    fn nodes(numbers: &[u64]) -> Vec<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn copies_decide_no_difference() {
        for (own, voters, copies, expected) in [
            (1, "abb", &[3][..], Disputed(nodes(&[2, 3]))),
            (1, "abb", &[1, 2, 3], Disputed(nodes(&[2, 3]))),
            (1, "abb", &[1], Outvoted(nodes(&[2, 3]))),
            (1, "aab", &[1], Disputed(nodes(&[3]))),
            (1, "aab", &[2], Disputed(nodes(&[3]))),
            (1, "aab", &[3], Agreed),
            (1, "aabbb", &[5], Disputed(nodes(&[3, 4, 5]))),
            (1, "a-bbb", &[5], Disputed(nodes(&[3, 4, 5]))),
            (1, "abbbb", &[4, 5], Outvoted(nodes(&[2, 3, 4, 5]))),
            (1, "abbbb", &[3, 4, 5], Disputed(nodes(&[2, 3, 4, 5]))),
            (9, "bb", &[2], Disputed(nodes(&[1, 2]))),
            (9, "bbb", &[3], Outvoted(nodes(&[1, 2, 3]))),
        ] {
            assert_eq!(ballot(own, voters, copies).verdict(), expected, "node {own}, {voters}, {copies:?}");
        }
    }

    #[test]
    fn proof_needs_witnesses_or_all_voters() {
        for (voters, copies, expected) in [
            ("aa-", &[1][..], Unknown),
            ("aa-", &[2], Unknown),
            ("aa-", &[], Agreed),
            ("aaa", &[1, 2, 3], Agreed),
            ("aaB", &[1], Agreed),
            ("aaaa-", &[1], Agreed),
            ("aaa--", &[1], Unknown),
        ] {
            let ballot = ballot(1, voters, copies);
            assert_eq!(ballot.verdict(), Agreed, "{voters}, {copies:?}");
            assert_eq!(Ballot { needs_proof: true, ..ballot }.verdict(), expected, "{voters}, {copies:?}");
        }
    }

    #[test]
    fn only_agreeing_majority_outvotes() {
        for (own, voters, expected) in [
            (1, "a", Agreed),
            (1, "aab", Agreed),
            (1, "a--", Unknown),
            (1, "aB-", Unknown),
            (1, "aa---", Unknown),
            (1, "ab", Disputed(nodes(&[2]))),
            (1, "ab-", Disputed(nodes(&[2]))),
            (1, "abc", Disputed(nodes(&[2, 3]))),
            (1, "aabb", Disputed(nodes(&[3, 4]))),
            (1, "abb--", Disputed(nodes(&[2, 3]))),
            (1, "abB", Outvoted(nodes(&[2, 3]))),
            (1, "aabbb", Outvoted(nodes(&[3, 4, 5]))),
            (1, "aBB", LastServing(nodes(&[2, 3]))),
            (2, "BaB", Outvoted(nodes(&[1, 3]))),
            (9, "aa-", Agreed),
            (9, "a--", Unknown),
            (9, "b", Disputed(nodes(&[1]))),
            (9, "abb", Outvoted(nodes(&[2, 3]))),
        ] {
            assert_eq!(ballot(own, voters, &[]).verdict(), expected, "node {own} beside {voters}");
        }
    }
}
