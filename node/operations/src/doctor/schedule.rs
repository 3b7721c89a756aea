//! Runs the checks once a day, and publishes the stored result as metrics on every node.

use std::sync::Arc;
use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_storage_auxiliary::doctor::LastRun;
use sterna_storage_types::{Error, Result, Timestamp};
use tokio::sync::watch;

use super::history::Tally;
use super::service::{Doctor, Installation};

/// How often each node checks whether the daily doctor run is due, and reads the last result to update the
/// node's metrics.
const DOCTOR_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long a node waits after a failed doctor run before it starts another one.
const DOCTOR_RETRY_INTERVAL: Duration = Duration::from_secs(10 * 60);

const HOUR_SECONDS: i64 = 60 * 60;
const DAY_SECONDS: i64 = 24 * HOUR_SECONDS;

/// Maximum time between two runs, measured by the store clock. If the wall clock was wrong, the last run may
/// have a date in the future. This limit ensures that the next run starts anyway.
const LONGEST_GAP: Duration = Duration::from_secs(25 * 60 * 60);

/// Registers the descriptions of the metrics.
pub fn describe_metrics() {
    describe_gauge!(
        "sterna_doctor_last_run_timestamp_seconds",
        "When the last stored run of the checks started, since 1970 in seconds; 0 if there is none"
    );
    describe_gauge!("sterna_doctor_findings", "Findings of that run, by state: problem, unknown or accepted");
    describe_gauge!(
        "sterna_doctor_alerts",
        "Problems and unknown results that were equal in three runs and are not accepted"
    );
}

/// When this node runs the checks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Schedule {
    /// Hour of the daily run, in UTC.
    pub(super) hour: u8,
    /// When the process started. If no run is stored yet, the first run is at the next scheduled hour after
    /// this time.
    pub(super) since: Timestamp,
}

impl Schedule {
    /// Runs the checks if no node has done so since the last scheduled time.
    pub(super) async fn run_if_due(
        self,
        doctor: &Doctor,
        installation: &dyn Installation,
        now: Timestamp,
    ) -> Result<()> {
        let scheduled =
            now.as_secs() - (now.as_secs() - i64::from(self.hour) * HOUR_SECONDS).rem_euclid(DAY_SECONDS);
        let last = doctor.store().last_run().await?;
        let is_due = match &last {
            Some(LastRun { started, started_in_store, .. }) => {
                started.as_secs() < scheduled
                    || doctor.store().now().await?.since(*started_in_store) > LONGEST_GAP
            }
            None => self.since.as_secs() < scheduled,
        };
        if is_due { doctor.run(installation, last, now, watch::Sender::new(0)).await } else { Ok(()) }
    }
}

/// Publishes the metrics, and runs the checks each day at `hour`, unless `hour` is `None`. Never returns.
pub async fn run_daily(doctor: Arc<Doctor>, installation: impl Installation, hour: Option<u8>) {
    let watching = async {
        publish(None, Tally::default());
        loop {
            match tokio::try_join!(doctor.store().last_run(), doctor.tally()) {
                Ok((last, tally)) => publish(last, tally),
                Err(error) => tracing::debug!(%error, "cannot read the result of doctor, will retry"),
            }
            tokio::time::sleep(DOCTOR_CHECK_INTERVAL).await;
        }
    };
    let running = async {
        let Some(hour) = hour else { return };
        let schedule = Schedule { hour, since: Timestamp::now() };
        loop {
            // Sleeps before the first run too, because the ports and the other nodes are not ready at the
            // start.
            tokio::time::sleep(DOCTOR_CHECK_INTERVAL).await;
            match schedule.run_if_due(&doctor, &installation, Timestamp::now()).await {
                Ok(()) | Err(Error::Overloaded(_)) => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot run doctor, will retry");
                    tokio::time::sleep(DOCTOR_RETRY_INTERVAL).await;
                }
            }
        }
    };
    tokio::join!(watching, running);
}

fn publish(last: Option<LastRun>, tally: Tally) {
    let started = last.map_or(0, |last| last.started.as_secs());
    gauge!("sterna_doctor_last_run_timestamp_seconds").set(started as f64);
    for (state, count) in
        [("problem", tally.problems), ("unknown", tally.unknown), ("accepted", tally.accepted)]
    {
        gauge!("sterna_doctor_findings", "state" => state).set(count as f64);
    }
    gauge!("sterna_doctor_alerts").set(tally.alerts as f64);
}
