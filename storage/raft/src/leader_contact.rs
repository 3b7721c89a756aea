//! Tells whether the leader reaches this member. The leader opens its own connections, so a member that
//! reaches the leader may still receive nothing, for example behind a firewall.

use std::time::Duration;

use sterna_storage_types::boxed;
use tokio::time::{Instant, timeout_at};

use super::group::Group;

/// The leader does not reach a member that has received nothing for this long. Heartbeats are 150 ms apart.
const SILENCE_LIMIT: Duration = Duration::from_secs(5);

#[boxed]
impl Group {
    /// Returns the time since a leader's last request arrived, or since the group was opened. Returns zero on
    /// the leader.
    pub fn leader_silence(&self) -> Duration {
        let is_leader = self.current_leader() == Some(self.config.node);
        if is_leader { Duration::ZERO } else { self.leader_heard.borrow().elapsed() }
    }

    /// Waits for the leader's next request, and returns whether it came. So a fault counts even if it began
    /// just before the call. Returns at once if the leader has been silent for five seconds.
    pub async fn is_reached_by_leader(&self) -> bool {
        if self.current_leader() == Some(self.config.node) {
            return true;
        }
        let mut heard = self.leader_heard.subscribe();
        let deadline: Instant = *heard.borrow_and_update() + SILENCE_LIMIT;
        timeout_at(deadline, heard.changed()).await.is_ok()
    }
}
