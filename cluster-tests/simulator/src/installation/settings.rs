//! The configuration file of a node, as the operator writes it before each start.

use super::machines::{Installation, Node};
use crate::plan::Topology;
use crate::services::bucket;
use crate::world::MachineId;

pub(super) const REGIONS: [&str; 2] = ["south", "north"];
/// The first password of each account.
pub(crate) const PASSWORD: &str = "correct horse battery";

const COMMON: &str = r#"
[smtp]
mx = ["0.0.0.0:25"]
submission = ["0.0.0.0:587"]
submissions = []
recipients_per_hour = 1000000000
[managesieve]
listen = []
[http]
listen = ["0.0.0.0:8425"]
token_file = "/etc/sterna/token"
[monitoring]
listen = ["0.0.0.0:8427"]
[login]
trusted_networks = ["203.0.113.9"]
shared_sources = ["203.0.113.9"]
hash_memory_kib = 8192
hash_passes = 1
[dns]
servers = ["198.51.100.25:53"]
[policy]
unknown_recipients = 0
[outbound]
ipv6 = false
[webhooks]
private_networks = ["198.51.100.25"]
[queue]
first_retry_seconds = 5
longest_retry_seconds = 20
"#;

impl Installation {
    fn address(&self, machine: MachineId, port: u16) -> String {
        format!("{}:{port}", self.world.machine(machine).address)
    }

    fn bucket_settings(&self, index: usize) -> String {
        let endpoint = self.address(self.buckets[index].machine, bucket::PORT);
        format!(
            "store = \"s3\"\nbucket = \"mail{index}\"\nregion = \"any\"\nendpoint = \"http://{endpoint}\"\n\
             plain_http = true\n"
        )
    }

    fn metadata_settings(&self) -> String {
        let engines = match self.shape.topology {
            Topology::Server => ["local", "foundationdb"],
            Topology::Cluster | Topology::Regions => ["raft", "foundationdb"],
            Topology::Foundationdb => ["foundationdb", "raft"],
        };
        let mut text = format!("[metadata]\nengine = {:?}\n", engines[usize::from(self.has_moved.get())]);
        let is_prepared = self.shape.moves && !self.has_moved.get();
        if is_prepared {
            text += &format!("move_to = {:?}\n", engines[1]);
        }
        if is_prepared || text.contains("foundationdb") {
            text += "cluster_file = \"/etc/sterna/fdb.cluster\"\nclient_library = \"/usr/lib/libfdb_c.so\"\n";
        }
        text
    }

    fn cluster_settings(&self, node: &Node) -> String {
        let shape = &self.shape;
        let mut text = format!(
            "[cluster]\nlisten = [\"0.0.0.0:8426\"]\naddress = {:?}\nsecret_file = \"/etc/sterna/cluster-secret\"\n\
             frontend = {}\nstandby = {}\n",
            self.address(node.machine, 8426),
            node.is_frontend,
            shape.has_standby,
        );
        if self.metadata_settings().contains("raft") {
            let voters = self.region(self.primary_region.get());
            let voters: Vec<_> = voters.iter().map(|voter| self.address(voter.machine, 8426)).collect();
            text += &format!("voters = {voters:?}\n");
        }
        if shape.topology == Topology::Regions {
            text += &format!("region = {:?}\n", REGIONS[node.region % 2]);
        }
        if let Some(witness) = &self.witness {
            let address = self.address(witness.machine, 8428);
            text +=
                &format!("[failover]\nwitness = {address:?}\nsecret_file = \"/etc/sterna/witness-secret\"\n");
        }
        text
    }

    pub(super) fn settings(&self, node: &Node) -> String {
        let shape = &self.shape;
        let mut text = format!(
            "[server]\nhost_name = \"{}.one.example\"\nshutdown_grace_seconds = 4\n{COMMON}",
            node.name
        );
        if self.old_server.as_ref().is_some_and(|old| old.machine == node.machine) {
            // The new server logs in there without TLS.
            let text = text.replace(r#"["203.0.113.9"]"#, r#"["203.0.113.9", "10.1.0.1"]"#);
            return text + "[imap]\nimap = [\"0.0.0.0:143\"]\nimaps = []\n[pop3]\npop3 = []\npop3s = []\n";
        }
        let periods = &shape.periods;
        if let Some(seconds) = periods.queue_seconds {
            text += &format!("lifetime_seconds = {seconds}\n");
        }
        if periods.has_short_timeouts {
            text += "[limits]\nlogin_timeout_seconds = 10\nwrite_timeout_seconds = 5\n";
        }
        if let Some(seconds) = periods.scrub_seconds {
            text += &format!("[scrub]\nbodies = true\nbackups = true\ninterval_seconds = {seconds}\n");
        }
        if let Some(seconds) = periods.repack_seconds {
            text += &format!("[repack]\nautomatic = true\nage_seconds = {seconds}\n");
        }
        let serves_users = node.region != 1 || shape.has_standby;
        let listen = |port: u16| if serves_users { format!("[\"0.0.0.0:{port}\"]") } else { "[]".into() };
        text += &format!(
            "[imap]\nimap = {}\nimaps = []\n[pop3]\npop3 = {}\npop3s = []\n",
            listen(143),
            listen(110)
        );
        text += &self.metadata_settings();
        if shape.topology != Topology::Server {
            text += &self.cluster_settings(node);
        }
        text += &format!(
            "[bodies]\nstaging_octets = {}\nsegment_octets = {}\nsegment_age_seconds = {}\ngrace_seconds = {}\n",
            shape.staging_octets, shape.segment_octets, shape.segment_age_seconds, shape.grace_seconds
        );
        if !shape.has_caches {
            text += "cache_octets = 1048576\ndisk_cache_octets = 0\n";
        }
        if periods.has_short_timeouts {
            text += "connect_timeout_seconds = 1\ntimeout_seconds = 1\n";
        }
        if shape.has_bucket {
            text += &self.bucket_settings(0);
        }
        let rate = shape.octets_per_second;
        if shape.has_standby_bucket {
            text += &format!(
                "[standby]\noctets_per_second = {rate}\n[standby.bodies]\n{}",
                self.bucket_settings(1)
            );
        }
        if shape.has_backups {
            let kept = shape.administration.map_or(3, |it| it.kept_backups);
            text += &format!(
                "[backup]\noctets_per_second = {rate}\nkeep_last = {kept}\n{}",
                self.bucket_settings(2)
            );
            if shape.administration.is_some() {
                text += "interval_seconds = 0\nkeep_daily = 0\nkeep_weekly = 0\nkeep_monthly = 0\n\
                         [import]\nprivate_networks = [\"10.3.0.3\"]\n";
            }
            if periods.has_frequent_backups && node.machine != self.spare.machine {
                let points = if periods.has_restore_points { 30 } else { 0 };
                text += &format!(
                    "interval_seconds = {}\npoint_interval_seconds = {points}\nkeep_daily = 0\nkeep_weekly = 0\n\
                     keep_monthly = 0\n",
                    30 + points
                );
            } else if shape.administration.is_none() {
                text += "point_interval_seconds = 0\n";
            }
        } else {
            text += "[backup]\nstore = \"none\"\n";
        }
        text
    }

    /// Returns the variables that shorten the sizes and periods which have no setting.
    pub(super) fn test_variables(&self) -> [(String, String); 2] {
        let periods = &self.shape.periods;
        let mut limits = String::new();
        let mut intervals = String::new();
        if let Some(octets) = periods.memtable_octets {
            let log = 4 * octets;
            limits += &format!(
                "memtable_octets={octets},log_file_octets={log},log_retention_octets={log},value_scan_seconds=5,"
            );
        }
        if let Some(seconds) = periods.upload_seconds {
            limits += &format!("upload_seconds={seconds},");
            intervals += "garbage_collection=15,";
        }
        if periods.repack_seconds.is_some() {
            limits += "merged_segments=3,";
        }
        if periods.scrub_seconds.is_some() {
            limits += "rebuild_seconds=5";
            intervals += "body_scrub=5,backup_scrub=5,repair=5,damage_reports=10";
        }
        if self.shape.administration.is_some() {
            limits += "value_scan_seconds=1";
            intervals += "store_clock=1,expiry=1,cleanup=1,domain_removal=1,purges=1,garbage_collection=1,repacking=1,repair=5";
        }
        [("STERNA_TEST_LIMITS".into(), limits), ("STERNA_TEST_INTERVALS".into(), intervals)]
    }
}
