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

    pub(super) fn verdict(&self) -> Verdict {
        let is_majority = |count: usize| 2 * count > self.voters.len();
        if is_majority(self.voters_with(&self.hash).len() + usize::from(self.voters.contains(&self.node))) {
            return Verdict::Agreed;
        }
        let outvoted = self.repliers(|reply| reply.is_outvoted);
        if self.voters.iter().min() == Some(&self.node) && outvoted.len() + 1 == self.voters.len() {
            return Verdict::LastServing(outvoted);
        }
        // A single voter is a majority of its group, but no better witness than its learner.
        let mut sides = self.replies.iter().map(|(_, reply)| self.voters_with(&reply.hash));
        if let Some(majority) = sides.find(|side| side.len() > 1 && is_majority(side.len())) {
            return Verdict::Outvoted(majority);
        }
        let differing = self.repliers(|reply| reply.hash != self.hash && !reply.is_outvoted);
        if differing.is_empty() { Verdict::Unknown } else { Verdict::Disputed(differing) }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Agreed, Disputed, LastServing, Outvoted, Unknown};
    use super::*;

    /// Judges the node `own`, which has the hash `a`. Each letter is the hash of a voter, from node 1 on. An outvoted
    /// voter has a capital, and one without an answer a dash.
    fn verdict(own: u64, voters: &str) -> Verdict {
        let all = (1..).map(NodeId).zip(voters.bytes());
        let reply = |letter: u8| DigestReply {
            hash: vec![letter.to_ascii_lowercase()].into(),
            is_outvoted: letter.is_ascii_uppercase(),
        };
        let others = all.clone().filter(|(node, letter)| node.0 != own && *letter != b'-');
        let replies = others.map(|(node, letter)| (node, reply(letter))).collect();
        let voters = all.map(|(node, _)| node).collect();
        Ballot { node: NodeId(own), hash: "a".into(), voters, replies }.verdict()
    }

    #[test]
    fn only_agreeing_majority_outvotes() {
        let nodes = |numbers: &[u64]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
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
            assert_eq!(verdict(own, voters), expected, "node {own} beside {voters}");
        }
    }
}
