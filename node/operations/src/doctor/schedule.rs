//! Runs the checks once a day, and publishes the stored result as metrics on every node.

use std::sync::Arc;
use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_storage_auxiliary::doctor::LastRun;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_types::{Error, Live, Result, Timestamp, boxed};
use tokio::sync::watch;

use super::history::Tally;
use super::service::{Doctor, Installation};

/// How often each node checks whether the daily doctor run is due, and reads the last result to update the
/// node's metrics.
const DOCTOR_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long a node waits after a failed doctor run before it starts another one.
const DOCTOR_RETRY_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// How long the other nodes leave the daily run to a node that has a problem of its own.
const DOCTOR_YIELD_SECONDS: i64 = 5 * 60;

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
            Some(last @ LastRun { started, started_in_store, .. }) => {
                let waits = doctor.yields_after(last) && now.as_secs() - scheduled < DOCTOR_YIELD_SECONDS;
                (started.as_secs() < scheduled && !waits)
                    || doctor.store().now().await?.since(*started_in_store) > LONGEST_GAP
            }
            // The wall clock may also have been ahead at the start.
            None => self.since.as_secs() < scheduled || self.since.since(now) > LONGEST_GAP,
        };
        if is_due { doctor.run(installation, last, now, watch::Sender::new(0)).await } else { Ok(()) }
    }
}

/// Returns the workers that publish the metrics, and that run the checks each day at `hour` while it is not `None`.
pub fn daily_workers(
    doctor: Arc<Doctor>,
    installation: Box<dyn Installation>,
    hour: Live<Option<u8>>,
) -> Vec<Worker> {
    publish(None, Tally::default());
    let publishing = Worker::calling("doctor_metrics", DOCTOR_CHECK_INTERVAL, doctor.clone(), |doctor, _| {
        Box::pin(publish_stored(doctor))
    })
    .on_failure(FailureLog::Debug("cannot read the result of doctor, will retry"));
    let daily = Daily { doctor, installation, hour, since: Timestamp::now() };
    // The ports and the other nodes are not ready at the start.
    let running = Worker::new("doctor", DOCTOR_CHECK_INTERVAL, Box::new(daily))
        .waiting_first()
        .retrying_after(DOCTOR_RETRY_INTERVAL)
        // Meaning: the storage did not answer; the node tries again in ten minutes.
        // Remedy: see the lines on storage.
        .on_failure(FailureLog::Warn("cannot run doctor, will retry"));
    vec![publishing, running]
}

struct Daily {
    doctor: Arc<Doctor>,
    installation: Box<dyn Installation>,
    hour: Live<Option<u8>>,
    since: Timestamp,
}

#[boxed]
impl Work for Daily {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let Some(hour) = *self.hour.load() else { return Ok(Outcome::CAUGHT_UP) };
        let schedule = Schedule { hour, since: self.since };
        match schedule.run_if_due(&self.doctor, &*self.installation, Timestamp::now()).await {
            Ok(()) | Err(Error::Overloaded(_)) => Ok(Outcome::CAUGHT_UP),
            Err(error) => Err(error),
        }
    }
}

async fn publish_stored(doctor: &Doctor) -> Result<Outcome> {
    let (last, tally) = tokio::try_join!(doctor.store().last_run(), doctor.tally())?;
    publish(last, tally);
    Ok(Outcome::CAUGHT_UP)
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
