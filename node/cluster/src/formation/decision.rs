//! Decides what a node without a cluster does next. An empty data folder means either a first start or a lost
//! disk. Only the other nodes and the bucket can show which of the two it is.

use std::collections::BTreeMap;

use sterna_storage_raft::cluster::{ClusterId, NodeAddress};

use super::client::AskError;

/// What a node without a cluster knows.
#[derive(Debug)]
pub(crate) struct Facts<'a> {
    /// Address of this node.
    pub(crate) own: &'a NodeAddress,
    /// `cluster.voters`
    pub(crate) voters: &'a [NodeAddress],
    /// The answer of each other voter: the id of its cluster, if it has one.
    pub(crate) answers: Vec<(NodeAddress, Result<Option<ClusterId>, AskError>)>,
}

/// The next step.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Join the cluster of one of these nodes.
    Join(Vec<NodeAddress>),
    /// Create the cluster, unless the bucket already belongs to a cluster.
    Create,
    /// Ask the other nodes again later. The text is the reason for waiting.
    Wait(String),
}

impl Facts<'_> {
    /// Returns the next step.
    pub(crate) fn next_step(&self) -> Step {
        let mut clusters = BTreeMap::<[u8; 16], Vec<NodeAddress>>::new();
        for (address, answer) in &self.answers {
            if let Ok(Some(cluster)) = answer {
                clusters.entry(cluster.0).or_default().push(address.clone());
            }
        }
        if clusters.len() > 1 {
            let found = clusters.iter().map(|(id, nodes)| format!("{} to {}", list(nodes), ClusterId(*id)));
            let found = found.collect::<Vec<_>>().join(", ");
            return Step::Wait(format!("cluster.voters belong to different clusters: {found}"));
        }
        if let Some(nodes) = clusters.into_values().next() {
            return Step::Join(nodes);
        }
        match (self.voters.first(), self.rejection()) {
            (Some(first), _) if first == self.own && self.has_majority() => Step::Create,
            (_, Some((address, error))) => Step::Wait(format!("{address} rejects this node: {error}")),
            (Some(first), _) if first != self.own => {
                Step::Wait(format!("waiting for {first} to create the cluster"))
            }
            _ => Step::Wait(format!(
                "waiting for a majority of cluster.voters: no answer from {}",
                self.silent()
            )),
        }
    }

    fn rejection(&self) -> Option<(&NodeAddress, &AskError)> {
        let errors =
            self.answers.iter().filter_map(|(address, answer)| Some((address, answer.as_ref().err()?)));
        errors.into_iter().find(|(_, error)| !matches!(error, AskError::Unavailable(_)))
    }

    /// Returns whether a majority of the voters, this node included, has no cluster.
    fn has_majority(&self) -> bool {
        let without = self.answers.iter().filter(|(_, answer)| *answer == Ok(None)).count();
        let is_voter = self.voters.contains(self.own);
        2 * (without + usize::from(is_voter)) > self.voters.len()
    }

    fn silent(&self) -> String {
        let silent = self.answers.iter().filter(|(_, answer)| answer.is_err());
        list(&silent.map(|(address, _)| address.clone()).collect::<Vec<_>>())
    }

    /// Returns why nodes did not answer, for the log.
    pub(crate) fn errors(&self) -> String {
        let errors =
            self.answers.iter().filter_map(|(address, answer)| Some((address, answer.as_ref().err()?)));
        errors.map(|(address, error)| format!("{address}: {error}")).collect::<Vec<_>>().join("; ")
    }
}

fn list(nodes: &[NodeAddress]) -> String {
    nodes.iter().map(NodeAddress::as_str).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: ClusterId = ClusterId([1; 16]);

    fn address(text: &str) -> NodeAddress {
        text.parse().expect("an address")
    }

    /// Decides for the voter `own` in a cluster with the three voters a, b and c.
    fn decide(own: &str, answers: [(&str, Result<Option<ClusterId>, AskError>); 2]) -> Step {
        let own = address(own);
        let voters = ["a:1", "b:1", "c:1"].map(address);
        let answers = answers.map(|(at, answer)| (address(at), answer)).into();
        Facts { own: &own, voters: &voters, answers }.next_step()
    }

    fn silent() -> Result<Option<ClusterId>, AskError> {
        Err(AskError::Unavailable("no response".into()))
    }

    #[track_caller]
    fn assert_waits(step: Step, reason: &str) {
        assert!(matches!(&step, Step::Wait(said) if said.contains(reason)), "{reason}: {step:?}");
    }

    #[test]
    fn only_first_voter_with_majority_creates_cluster() {
        assert_eq!(decide("a:1", [("b:1", Ok(None)), ("c:1", silent())]), Step::Create);
        assert_waits(decide("a:1", [("b:1", silent()), ("c:1", silent())]), "no answer from b:1, c:1");
        assert_waits(decide("b:1", [("a:1", Ok(None)), ("c:1", Ok(None))]), "waiting for a:1 to create");
    }

    #[test]
    fn existing_cluster_is_joined() {
        let joined = Step::Join(vec![address("c:1")]);
        assert_eq!(decide("a:1", [("b:1", Ok(None)), ("c:1", Ok(Some(ONE)))]), joined);
        assert_eq!(decide("b:1", [("a:1", silent()), ("c:1", Ok(Some(ONE)))]), joined);
        let two = [("b:1", Ok(Some(ClusterId([2; 16])))), ("c:1", Ok(Some(ONE)))];
        assert_waits(decide("a:1", two), "different clusters");
    }

    #[test]
    fn rejection_is_reported_instead_of_silence() {
        let other = || Err(AskError::OtherSecret);
        assert_waits(
            decide("a:1", [("b:1", silent()), ("c:1", other())]),
            "c:1 rejects this node: it has another",
        );
        assert_waits(
            decide("b:1", [("a:1", silent()), ("c:1", other())]),
            "c:1 rejects this node: it has another",
        );
        assert_eq!(decide("a:1", [("b:1", Ok(None)), ("c:1", other())]), Step::Create);
    }
}
