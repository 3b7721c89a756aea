//! Promotes this standby's region without an operator, once the primary region's leases have run out.

use std::collections::BTreeSet;
use std::time::Duration;

use sterna_storage_raft::cluster::Topology;

use super::calls::Call;
use super::promotion::blocking_minority;
use crate::node::ClusterNode;
use crate::witness::client::WitnessClient;
use crate::witness::protocol::{LEASE, LEASE_WAIT, Wish};

/// Pause between two questions of a standby to the witness.
const TAKEOVER_INTERVAL: Duration = Duration::from_secs(1);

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
    if topology.regions.switch.is_some() {
        return Some("a switch is under way".into());
    }
    let mut primary =
        topology.current().filter(|node| node.site.region == topology.primary && !node.site.is_frontend);
    let unaware = primary.find(|node| !topology.has_witness(node.id))?;
    Some(format!("node {} of the primary region has no failover.witness", unaware.id))
}

impl ClusterNode {
    /// Watches the primary region while this node is a standby, and never returns.
    pub(super) async fn watch_primary(&self) {
        let Some(witness) = &self.placement.witness else { return };
        loop {
            tokio::time::sleep(TAKEOVER_INTERVAL).await;
            if self.is_standby() && !self.votes_anywhere() && self.placement.active_promotion().is_none() {
                self.set_obstacle(self.consider_takeover(witness).await.err());
            }
        }
    }

    /// Takes over if that is due. Fails with the reason if this node could not.
    async fn consider_takeover(&self, witness: &WitnessClient) -> Result<(), String> {
        let node = self.identity.node.0;
        let epoch = self.placement.epoch();
        let standing = witness.ask(epoch, Wish::Look).await.ok_or("the witness does not answer")?;
        if standing.epoch > epoch {
            // The witness's answer was lost, or this node has restarted since.
            if standing.epoch == epoch + 1 && standing.successor == Some(node) {
                self.join_promotion(standing.epoch, node, true);
            }
            return Ok(());
        }
        let topology = self.replicated_topology().await.map_err(|error| error.to_string())?;
        obstacle(&topology).map_or(Ok(()), Err)?;
        let copy_age = self.standby().and_then(|standby| standby.oldest_copy());
        let copy_age =
            copy_age.ok_or("the copies were not compared with the primary region since the start")?;
        let successors = topology.successors();
        let standbys =
            if standing.idle >= LEASE_WAIT { self.idle_times(&successors).await } else { Vec::new() };
        let silence = Silence { witness: standing.idle, standbys, copy_age };
        let is_due = silence.without_renewal() >= LEASE_WAIT;
        let lag =
            if is_due { silence.lag() } else { (copy_age + LEASE).saturating_sub(standing.idle) }.as_secs();
        let most = self.placement.config.failover.max_lag_seconds;
        if lag > most {
            return Err(format!(
                "the copies may lack {lag} seconds of mail, and failover.max_lag_seconds is {most}"
            ));
        }
        if is_due && successors.contains(&node) {
            let wish = Wish::TakeOver { node, successors: Some(successors) };
            let answer = witness.ask(epoch, wish).await.ok_or("the witness does not answer")?;
            if answer.is_granted {
                tracing::warn!(lag_seconds = lag, "the primary region's lease has run out, taking over");
                self.join_promotion(answer.epoch, node, true);
            } else if answer.epoch <= epoch && answer.idle >= LEASE_WAIT {
                return Err("the primary region has named other standbys to the witness".into());
            }
        }
        Ok(())
    }

    async fn idle_times(&self, standbys: &BTreeSet<u64>) -> Vec<Duration> {
        let reports = self.ask_nodes(standbys.clone(), Call::Look).await;
        standbys.iter().map(|node| reports.get(node).map_or(Duration::ZERO, |report| report.idle)).collect()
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
