//! Faults of the buckets, the witness, the remote mail server and FoundationDB.

use std::cell::Cell;

use super::strike::Strike;
use crate::services::bucket::Faults;
use crate::services::foundationdb::FAULTS_PORT;

impl Strike {
    /// Counts this fault in a service's counter while it lasts.
    pub(super) async fn raise(&self, counter: &Cell<u32>, service: &str) {
        counter.update(|faults| faults + 1);
        self.last(service).await;
        counter.update(|faults| faults - 1);
    }

    pub(super) async fn disturb_bucket(&self, counter: fn(&Faults) -> &Cell<u32>) {
        let bucket = self.one_of(&self.it.used_buckets());
        self.raise(counter(&bucket.faults), &self.it.world.name(bucket.machine)).await;
    }

    pub(super) async fn restart_witness(&self, loses_folder: bool) {
        let Some(witness) = &self.it.witness else { return };
        self.switch_off(&[witness]);
        if loses_folder {
            self.it.wipe(witness);
        }
        self.last("witness").await;
        self.switch_on(&[witness]);
    }

    async fn instruct_database(&self, line: &str) {
        let Some(database) = &self.it.database else { return };
        self.it
            .connect(database, FAULTS_PORT)
            .await
            .expect("the database always runs")
            .write(format!("{line}\n"));
    }

    pub(super) async fn disturb_database(&self) {
        let faults = self.one_of(&[
            "unknown-applied=20 unknown-lost=20",
            "conflict=30 old=10",
            "behind=20 throttled=20 busy=20",
            "delay=300",
            "away",
        ]);
        self.instruct_database(&format!("seed={} {faults}", self.fault.seed)).await;
        self.last(faults).await;
        self.instruct_database("").await;
    }

    pub(super) async fn recover_database(&self) {
        self.tell("commits in flight get an unknown result");
        self.instruct_database("recover").await;
    }
}
