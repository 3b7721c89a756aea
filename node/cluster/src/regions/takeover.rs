//! Promotes this standby's region without an operator, once the primary region's leases have run out.
//!
//! The lag is the age of the copies, plus the duration of a lease, minus the time without a grant. The age
//! alone would include the outage, but the primary region can have acknowledged mail only until its last
//! lease ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use sterna_storage_raft::cluster::Topology;

use super::calls::{Call, Report};
use super::promotion::blocking_minority;
use crate::node::ClusterNode;
use crate::witness::client::WitnessClient;
use crate::witness::protocol::{LEASE, LEASE_WAIT, Operation, Standing};

/// Pause between two questions of a standby to the witness.
const TAKEOVER_INTERVAL: Duration = Duration::from_secs(1);
/// How long a standby waits for a silent primary region during a switch, for which all its nodes restart.
const SWITCH_SILENCE: Duration = Duration::from_secs(40);

const NO_WITNESS: &str = "the witness does not answer";
const NOT_COMPARED: &str = "the copies were not compared with the primary region since the start";
const VOTES_MOVED: &str = "a switch has begun to move the votes: if the primary region is lost, stop this region's nodes and promote one";

/// What a standby knows about the primary region.
struct Silence {
    /// Time since the witness's last lease.
    witness: Duration,
    /// Time since each standby's last lease; zero for those that do not answer.
    standbys: Vec<Duration>,
    /// Age of this standby's copies.
    copy_age: Duration,
}

impl Silence {
    /// Returns the time for which the primary region can have had no new lease.
    fn without_renewal(&self) -> Duration {
        let mut standbys = self.standbys.clone();
        standbys.sort_unstable_by(|one, other| other.cmp(one));
        let blocking = standbys.get(blocking_minority(standbys.len()).saturating_sub(1));
        self.witness.min(blocking.copied().unwrap_or_default())
    }

    /// Returns the longest period of acknowledged mail that the copies may lack.
    fn lag(&self) -> Duration {
        (self.copy_age + LEASE).saturating_sub(self.without_renewal())
    }
}

/// Returns why no standby may take over in this topology.
fn obstacle(topology: &Topology) -> Option<String> {
    let mut primary =
        topology.current().filter(|node| node.site.region == topology.primary && !node.site.is_frontend);
    let unaware = primary.find(|node| !topology.has_witness(node.id))?;
    Some(format!("node {} of the primary region has no failover.witness", unaware.id))
}

/// Returns the time since each standby's last lease; zero for those without a report.
fn idle_times(topology: &Topology, reports: &BTreeMap<u64, Report>) -> Vec<Duration> {
    let idle = |node| reports.get(&node).map_or(Duration::ZERO, |report| report.idle);
    topology.successors().into_iter().map(idle).collect()
}

fn takes_part(report: &Report, epoch: u64) -> bool {
    report.promotion.as_ref().is_some_and(|promotion| promotion.epoch == epoch)
}

impl ClusterNode {
    /// Watches the primary region while this node is a standby, and never returns.
    pub(super) async fn watch_primary(&self) {
        let Some(witness) = &self.placement.witness else { return };
        loop {
            tokio::time::sleep(TAKEOVER_INTERVAL).await;
            if !self.is_standby() || self.placement.active_promotion().is_some() {
                continue;
            }
            if !self.votes_anywhere() {
                self.set_obstacle(Box::pin(self.consider_takeover(witness)).await.err());
            } else if self.placement.paused_turn().is_some() && !self.has_quorum() {
                self.set_obstacle(Some(VOTES_MOVED.into()));
            }
        }
    }

    /// Takes over if that is due. Fails with the reason if this node could not.
    async fn consider_takeover(&self, witness: &WitnessClient) -> Result<(), String> {
        let node = self.identity.node.0;
        let epoch = self.placement.epoch();
        let standing = witness.ask(epoch, Operation::Look).await.ok_or(NO_WITNESS)?;
        let topology = self.replicated_topology().await.map_err(|error| error.to_string())?;
        if standing.epoch > epoch {
            return match standing.successor.filter(|_| standing.epoch == epoch + 1) {
                Some(winner) if winner == node => self.resume_takeover(witness, standing, &topology).await,
                Some(winner) => match self.ask_node(winner, Call::Look).await {
                    Some((_, report)) if takes_part(&report, standing.epoch) => Ok(()),
                    _ => Err(format!("the witness has given the primary role to node {winner}")),
                },
                None => Err("the witness knows of a later promotion than this node".into()),
            };
        }
        obstacle(&topology).map_or(Ok(()), Err)?;
        let copy_age = self.standby().and_then(|standby| standby.oldest_copy());
        let copy_age = copy_age.or_else(|| self.placement.paused_copy_age()).ok_or(NOT_COMPARED)?;
        let successors = topology.successors();
        let asked = if standing.idle >= LEASE_WAIT { successors.clone() } else { BTreeSet::new() };
        let reports = self.ask_nodes(asked, Call::Look).await;
        let silence = Silence { witness: standing.idle, standbys: idle_times(&topology, &reports), copy_age };
        let is_switching = topology.regions.switch.is_some() || self.placement.paused_turn().is_some();
        if is_switching && reports.values().any(|report| report.is_voter) {
            return Err(VOTES_MOVED.into());
        }
        let is_due = silence.without_renewal() >= if is_switching { SWITCH_SILENCE } else { LEASE_WAIT };
        let lag = if is_due { silence.lag() } else { (copy_age + LEASE).saturating_sub(standing.idle) };
        self.check_lag(lag)?;
        if is_due && successors.contains(&node) {
            let operation = Operation::TakeOver { node, successors: Some(successors) };
            let answer = witness.ask(epoch, operation).await.ok_or(NO_WITNESS)?;
            if answer.is_granted {
                self.take_over(answer.epoch, lag);
            } else if answer.epoch <= epoch && answer.idle >= LEASE_WAIT {
                return Err("the primary region has named other standbys to the witness".into());
            }
        }
        Ok(())
    }

    /// Goes on with an epoch that the witness has given to this node, if its answer was lost or this node has
    /// restarted since. Meanwhile the primary region may have served with leases from the standbys.
    async fn resume_takeover(
        &self,
        witness: &WitnessClient,
        standing: Standing,
        topology: &Topology,
    ) -> Result<(), String> {
        let node = self.identity.node.0;
        let nodes = self.region_nodes(topology);
        let reports = self.ask_nodes(nodes.clone(), Call::Look).await;
        if reports.values().any(|report| takes_part(report, standing.epoch)) {
            self.join_promotion(standing.epoch, node, true);
            return Ok(());
        }
        let held = || format!("the witness has given the primary role to node {node}");
        if self.standby().and_then(|standby| standby.copy_age()).is_some_and(|age| age < LEASE) {
            // A node that does not answer may have joined the promotion, and relies on the witness's promise.
            if reports.len() < nodes.len() {
                return Err(held());
            }
            let answer = witness.ask(self.placement.epoch(), Operation::GiveBack { node }).await;
            answer.filter(|answer| answer.is_granted).ok_or_else(held)?;
            // Meaning: this standby had begun a takeover, and stopped before it told the others.
            // Remedy: nothing.
            tracing::warn!("the primary region serves again, takeover called off");
            return Ok(());
        }
        obstacle(topology).map_or(Ok(()), Err)?;
        let standbys = idle_times(topology, &reports);
        // Without a majority of other standbys, the primary region had no lease while this node was away.
        let unchanged = (standbys.len() <= 2).then_some(Duration::ZERO);
        let copy_age = reports.values().filter_map(|report| report.copy_age).min();
        let copy_age = copy_age.or(unchanged).ok_or(NOT_COMPARED)?;
        let silence = Silence { witness: standing.idle, standbys, copy_age };
        if silence.without_renewal() < LEASE_WAIT {
            return Err(held());
        }
        self.check_lag(silence.lag())?;
        self.take_over(standing.epoch, silence.lag());
        Ok(())
    }

    fn check_lag(&self, lag: Duration) -> Result<(), String> {
        let lag = lag.as_secs();
        let most = self.placement.config.failover.max_lag_seconds;
        if lag > most {
            return Err(format!(
                "the copies may lack {lag} seconds of mail, and failover.max_lag_seconds is {most}"
            ));
        }
        Ok(())
    }

    fn take_over(&self, epoch: u64, lag: Duration) {
        // Meaning: a [failover](docs/operate/failover.md) or a promotion. `lag_seconds` is the longest period
        // of mail that may be missing.
        // Remedy: let the old region [return](docs/operate/failover.md#return-of-the-old-primary-region).
        tracing::warn!(lag_seconds = lag.as_secs(), "the primary region's lease has run out, taking over");
        self.join_promotion(epoch, self.identity.node.0, true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(witness: u64, standbys: &[u64], copy_age: u64) -> (u64, u64) {
        let silence = Silence {
            witness: Duration::from_secs(witness),
            standbys: standbys.iter().copied().map(Duration::from_secs).collect(),
            copy_age: Duration::from_secs(copy_age),
        };
        (silence.without_renewal().as_secs(), silence.lag().as_secs())
    }

    #[test]
    fn lag_ends_with_the_last_possible_lease() {
        assert_eq!(seconds(25, &[24, 0, 26], 27), (24, 18), "destroyed, one standby is down");
        assert_eq!(seconds(25, &[600, 600, 600], 603), (25, 593), "it served long after the link was cut");
        assert_eq!(seconds(600, &[1, 300, 2], 3).0, 2, "a majority still grants leases");
        assert_eq!(seconds(600, &[30, 1], 33).0, 30, "one of two is no majority");
        assert_eq!(seconds(600, &[], 3).0, 0);
    }
}
