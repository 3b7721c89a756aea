//! Compares this node's replicas with those of the voters: at intervals, and at once if another node's rebuild, the
//! end of a difference or the confirmation of a copy waits for it (`docs/develop/decisions.md#replica-digests`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use sterna_node_config::Config;
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_kv::Engine;
use sterna_storage_kv::damage_record::ScrubKind;
use sterna_storage_kv::shards::{Outcome, Shards, Work};
use sterna_storage_raft::{Compared, ComparisonCursor, Group};
use sterna_storage_types::{Result, boxed};
use tokio::time::Instant;

use super::schedule::{ROUND_TIME, Schedule};
use crate::copies::old_copies;
use crate::node::ClusterNode;

/// Interval at which a range that has differed, or lacks a voter for its confirmation, is compared again.
const DIFFERENCE_INTERVAL: Duration = Duration::from_secs(5);
/// Name of the file in the data folder that has the position of an unfinished comparison.
const POSITION_FILE: &str = "comparison-position";
/// Sorts behind the name of each group.
const AFTER_ALL_GROUPS: &str = "~";

/// The name of a group, and the key at which its comparison goes on. Groups with lower names are done.
type Position = (String, Vec<u8>);

/// The comparisons of this node.
pub(super) struct Comparison {
    node: Arc<ClusterNode>,
    schedule: Schedule,
    urgent_rate: TransferRate,
    /// The name of the group that the regular comparison has reached, and its progress there.
    regular: Option<(String, ComparisonCursor)>,
    /// The comparisons that something waits for, by the group's name.
    urgent: BTreeMap<String, ComparisonCursor>,
    next_recheck: Instant,
    /// The comparisons that confirm a copy, by the group's name. They may wait for a voter, so they hold up no other.
    confirmations: BTreeMap<String, ComparisonCursor>,
    next_confirmation: Instant,
}

impl Comparison {
    pub(super) fn new(config: &Config, node: Arc<ClusterNode>) -> Self {
        let kind = ScrubKind::Replicas(node.identity().node.0);
        let schedule = Schedule::new(config, node.mail_database(), kind, POSITION_FILE);
        let urgent_rate = schedule.urgent_rate();
        Self {
            node,
            schedule,
            urgent_rate,
            regular: None,
            urgent: BTreeMap::new(),
            next_recheck: Instant::now(),
            confirmations: BTreeMap::new(),
            next_confirmation: Instant::now(),
        }
    }

    /// Continues the urgent comparison of a group for a round, if it needs one.
    async fn advance_urgent(&mut self, group: &Group, rechecks: bool) -> Result<()> {
        let checks = group.health().comparisons();
        if !self.urgent.contains_key(group.name()) {
            let is_requested = checks.lock().is_requested();
            if !(is_requested || (rechecks && has_difference_ended(group).await?)) {
                return Ok(());
            }
            checks.lock().begin();
        }
        let cursor = self.urgent.entry(group.name().to_owned()).or_default();
        match compare_for_round(group, cursor, &self.urgent_rate).await? {
            Compared::Agrees(_) => return Ok(()),
            Compared::AgreesToEnd if group.health().differs() => {
                group.forget_difference().await?;
                // Meaning: the replica has differed from voters. After a recovery or a promotion, this only means
                // that those voters are gone.
                // Remedy: in that case, distrust the metadata if [the
                // finding](docs/operate/damage.md#if-replicas-differ) has called it wrong.
                tracing::warn!(group = group.name(), "the replica agrees with the present voters again");
            }
            Compared::AgreesToEnd | Compared::Differs => {}
        }
        self.urgent.remove(group.name());
        checks.lock().end();
        Ok(())
    }

    /// Continues the confirmation of each replica that is a copy for a round. Returns whether one can go on at once.
    async fn advance_confirmations(&mut self, groups: &[Arc<Group>]) -> bool {
        if Instant::now() < self.next_confirmation {
            return false;
        }
        let mut begun = std::mem::take(&mut self.confirmations);
        let mut has_more = false;
        for group in groups.iter().filter(|group| !group.health().differs()) {
            let Some(start) = group.confirmation() else { continue };
            let mut cursor = begun.remove(group.name()).unwrap_or(start);
            match compare_for_round(group, &mut cursor, &self.urgent_rate).await {
                Ok(Compared::AgreesToEnd | Compared::Differs) => continue,
                Ok(Compared::Agrees(_)) => has_more = true,
                Err(error) => {
                    tracing::debug!(group = group.name(), %error, "cannot confirm a copy, retrying")
                }
            }
            self.confirmations.insert(group.name().to_owned(), cursor);
        }
        if !has_more && !self.confirmations.is_empty() {
            self.next_confirmation = Instant::now() + DIFFERENCE_INTERVAL;
        }
        has_more
    }

    /// Continues the regular comparison for a round, if it is due. Returns whether ranges are left. A difference
    /// ends it for that group, and it is complete only once a rebuild or an urgent comparison has ended that.
    async fn advance_regular(&mut self, groups: &[Arc<Group>]) -> Result<bool> {
        if self.regular.is_none() {
            let stores: Vec<_> = groups.iter().filter_map(|group| group.files()).collect();
            let position = self.schedule.due::<Position>(&stores).await?;
            self.regular = position.map(|(name, begin)| (name, ComparisonCursor::at(begin.into())));
        }
        let Some((name, cursor)) = &mut self.regular else { return Ok(false) };
        for group in groups {
            if group.name() < name.as_str() {
                continue;
            }
            if group.name() > name.as_str() {
                *name = group.name().to_owned();
                *cursor = ComparisonCursor::default();
            }
            self.schedule.note_position(&(name.as_str(), &cursor.begin[..])).await;
            if group.difference().is_none()
                && let Compared::Agrees(_) = compare_for_round(group, cursor, &self.schedule.rate).await?
            {
                return Ok(true);
            }
        }
        *name = AFTER_ALL_GROUPS.to_owned();
        if !groups.iter().any(|group| group.health().differs()) {
            self.schedule.complete().await?;
            self.regular = None;
        }
        Ok(false)
    }
}

/// Returns whether a range that has differed agrees now. Other ranges may still differ.
async fn has_difference_ended(group: &Group) -> Result<bool> {
    let Some(difference) = group.difference() else { return Ok(false) };
    Ok(group.compare(&mut ComparisonCursor::at(difference.begin)).await? != Compared::Differs)
}

/// Compares ranges until the round is over, and returns the result of the last one.
async fn compare_for_round(
    group: &Group,
    cursor: &mut ComparisonCursor,
    rate: &TransferRate,
) -> Result<Compared> {
    let end = Instant::now() + ROUND_TIME;
    loop {
        let compared = group.compare(cursor).await?;
        let Compared::Agrees(octets) = compared else { return Ok(compared) };
        rate.wait_for(octets).await;
        if Instant::now() >= end {
            return Ok(compared);
        }
    }
}

#[boxed]
impl Work for Comparison {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let mut groups = self.node.serving_groups();
        // A replica that is being rebuilt is no member yet, and is waited for.
        groups.retain(|group| group.is_member() || old_copies::is_replaced(group));
        let rechecks = Instant::now() >= self.next_recheck;
        if rechecks {
            self.next_recheck = Instant::now() + DIFFERENCE_INTERVAL;
        }
        let mut result = Ok(());
        for group in &groups {
            result = result.and(self.advance_urgent(group, rechecks).await);
        }
        self.urgent.retain(|name, _| groups.iter().any(|group| group.name() == name));
        let is_confirming = self.advance_confirmations(&groups).await;
        result?;
        let has_more = is_confirming || !self.urgent.is_empty() || self.advance_regular(&groups).await?;
        Ok(if has_more { Outcome::MORE } else { Outcome::CAUGHT_UP })
    }
}
