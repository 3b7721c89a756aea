//! Limits how much refused mail is recorded, so that a flood does not displace the trace of other mail.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_gateway_net::ip_network::source_key;
use sterna_storage_types::Cache;

/// Number of refusals per source that are recorded in full within [`TRACE_REFUSALS_WINDOW`]. Beyond this
/// number, only every hundredth refusal is recorded.
const TRACE_REFUSALS_PER_SOURCE: u32 = 20;
/// The period to which [`TRACE_REFUSALS_PER_SOURCE`] applies.
const TRACE_REFUSALS_WINDOW: Duration = Duration::from_secs(10 * 60);
/// Maximum number of sources for which refusals are counted.
const TRACE_REFUSAL_SOURCES: u64 = 20_000;
/// Maximum number of refusals that a node records per minute, across all sources. This amounts to at most
/// about 150 MB a day.
const TRACE_REFUSALS_PER_MINUTE: u32 = 300;

/// Counts refusals by source, and in total.
pub(super) struct RefusalLimit {
    /// Number of refusals of each source. Each count covers the `TRACE_REFUSALS_WINDOW` that begins
    /// with the source's first refusal.
    sources: Cache<IpAddr, Arc<AtomicU32>>,
    /// Start of the current minute, and the number of refusals recorded in that minute.
    total: Mutex<(Option<Instant>, u32)>,
}

impl RefusalLimit {
    pub(super) fn new() -> Self {
        let sources =
            Cache::builder().max_capacity(TRACE_REFUSAL_SOURCES).time_to_live(TRACE_REFUSALS_WINDOW);
        Self { sources: sources.build(), total: Mutex::default() }
    }

    /// Decides whether to record a refusal. Returns `None` to skip it. Otherwise returns how many refusals of
    /// this source were skipped since the last recorded one.
    pub(super) fn allow(&self, client: IpAddr, now: Instant) -> Option<u32> {
        let count = self.sources.get_with(source_key(client), Arc::default);
        let before = count.fetch_add(1, Ordering::Relaxed);
        // Beyond the limit every hundredth refusal is still recorded, so that the flood itself is visible.
        if before >= TRACE_REFUSALS_PER_SOURCE && before % 100 != 99 {
            return None;
        }
        let mut total = self.total.lock();
        if total.0.is_none_or(|start| now.saturating_duration_since(start).as_secs() >= 60) {
            *total = (Some(now), 0);
        }
        if total.1 >= TRACE_REFUSALS_PER_MINUTE {
            return None;
        }
        total.1 += 1;
        Some(before.saturating_sub(TRACE_REFUSALS_PER_SOURCE).min(99))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn flood_from_one_source_leaves_room_for_others() {
        let limit = RefusalLimit::new();
        let now = Instant::now();
        let address = |text: &str| text.parse::<IpAddr>().expect("an address");
        let recorded = |count: u32, client: &str, now| {
            (0..count).filter(|_| limit.allow(address(client), now).is_some()).count()
        };
        let first = TRACE_REFUSALS_PER_SOURCE as usize;
        assert_eq!(recorded(10_000, "192.0.2.1", now), first + 100);
        assert_eq!(recorded(1, "192.0.2.2", now), 1);
        let many = (0..=u8::MAX).map(|last| recorded(5, &format!("198.51.100.{last}"), now)).sum::<usize>();
        assert!(many + first + 101 == TRACE_REFUSALS_PER_MINUTE as usize, "{many}");
        assert_eq!(recorded(1, "192.0.2.3", now + Duration::from_secs(60)), 1);
    }
}
