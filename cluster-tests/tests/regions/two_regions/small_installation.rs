//! Two regions with as few nodes as possible, for tests that destroy many of them. The primary region's node
//! and bucket share a host, and so do the nodes of the backup region. So all traffic shares one link.

use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

use sterna_cluster_tests::cluster::{join_command, node_behind};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::s3::{ACCESS_KEY, SECRET_KEY};
use sterna_cluster_tests::server::{Options, Service, TestServer};
use sterna_cluster_tests::virtual_network::{Host, Link, Router};
use tempfile::TempDir;

use super::plan::{Heal, Outage, Plan};
use super::region::{Bucket, start_joined};
use crate::regions::backup_mx::found;

const FAST: Link = Link { delay: Duration::from_millis(10), ..Link::DIRECT };
const SLOW: Link = Link { bits_per_second: Some(8_000_000), ..FAST };

pub(super) struct SmallInstallation {
    router: Router,
    pub(super) south: Host,
    pub(super) north: Host,
    pub(super) primary: TestServer,
    /// The standby, and possibly a second node.
    pub(super) backups: Vec<TestServer>,
    /// Ports at which the primary region's node and the standby listen for other nodes.
    ports: [u16; 2],
    /// The primary region's bucket, if the standby has its own copy of the bodies.
    bucket: Option<Bucket>,
    /// The settings of `[bodies]` before and after a promotion.
    bodies: [String; 2],
    /// The bodies that survive the primary region.
    _folder: TempDir,
}

impl SmallInstallation {
    /// Starts all nodes.
    pub(super) fn start(plan: &Plan) -> Self {
        // This range is reserved for benchmarks (RFC 2544), so no host on the Internet uses it.
        let router = Router::start(&[1, 2].map(|region| Ipv4Addr::new(198, 18, region, 1)))
            .expect("a virtual network");
        let [south, north] = [0, 1].map(|place| router.hosts()[place].clone());
        let folder = tempfile::tempdir().expect("a temporary folder");
        let surviving = format!("folder = {:?}", folder.path());
        let bucket = plan.has_own_bodies.then(|| Bucket::start(&south));
        let bodies = bucket.as_ref().map_or(surviving.clone(), |bucket| bucket.settings().join("\n"));
        let own = bucket.as_ref().map(|_| format!("[standby]\nbodies = {{ {surviving} }}\n"));

        let (mut primary, primary_port) = prepare(&south, "region = \"south\"\n", &bodies, "");
        south.run(|| found(&mut primary));
        let join = south.run(|| join_command(&primary, 2));
        let cluster = "region = \"north\"\nstandby = true\n";
        let (standby, standby_port) = prepare(&north, cluster, &bodies, &own.unwrap_or_default());
        let mut backups = vec![standby];
        if plan.has_second_node {
            backups.push(prepare(&north, "region = \"north\"\n", &bodies, "").0);
        }
        north.run(|| {
            backups.iter_mut().for_each(|node| start_joined(node, &join));
            wait_for("the standby's replica", || {
                let (_, page) = backups[0].get(Service::Monitoring, "/metrics")?;
                page.contains("sterna_raft_role{group=\"mail\",role=\"learner\"} 1").then_some(())
            });
        });
        let ports = [primary_port, standby_port];
        let bodies = [bodies, surviving];
        Self { router, south, north, primary, backups, ports, bucket, bodies, _folder: folder }
    }

    pub(super) fn begin(&self, outage: Outage) {
        let firewall = |port| Link { closed_port: Some(port), ..FAST };
        match outage {
            Outage::Cut => self.set_links(Link::CUT, Link::CUT),
            Outage::CutToNorth => self.set_links(Link::CUT, FAST),
            Outage::CutToSouth => self.set_links(FAST, Link::CUT),
            Outage::FirewallOfStandby => self.set_links(firewall(self.ports[1]), FAST),
            Outage::FirewallOfPrimary => self.set_links(FAST, firewall(self.ports[0])),
            Outage::FirewallOfBucket => {
                self.set_links(FAST, firewall(self.bucket.as_ref().expect("the plan has a bucket").port()));
            }
            Outage::Slow => self.set_links(SLOW, SLOW),
        }
    }

    pub(super) fn heal(&self, heal: Heal) {
        match heal {
            Heal::Never => {}
            Heal::Slow => self.set_links(SLOW, SLOW),
            Heal::Fast => self.set_links(FAST, FAST),
        }
    }

    fn set_links(&self, to_north: Link, to_south: Link) {
        let [south, north] = [&self.south, &self.north].map(std::slice::from_ref);
        self.router.set(south, north, to_north);
        self.router.set(north, south, to_south);
    }

    /// Kills the standby and starts it again.
    pub(super) fn restart_standby(&mut self) {
        self.north.run(|| {
            self.backups[0].kill();
            self.backups[0].run();
        });
    }

    /// Destroys the primary region with its disk and its bucket, kills the backup region's nodes, and
    /// promotes the standby. A second node then joins again with its holding store, as
    /// `docs/operate/failover.md` says.
    pub(super) fn destroy_and_promote(&mut self) {
        self.begin(Outage::Cut);
        self.primary.kill();
        self.bucket = None;
        fs::remove_dir_all(self.primary.data()).expect("its folder");
        self.backups.iter_mut().for_each(TestServer::kill);
        // Connections to the destroyed region are now refused at once.
        self.heal(Heal::Fast);
        let [old, new] = &self.bodies;
        let (standby, others) = self.backups.split_first_mut().expect("a standby");
        self.north.run(|| {
            standby.cli(&["region", "promote", "--accept-loss"]);
            standby.run();
            for node in others {
                let text = fs::read_to_string(node.configuration()).expect("its configuration");
                fs::write(node.configuration(), text.replace(old, new)).expect("a writable folder");
                let kept = node.data().with_extension("kept");
                fs::rename(node.data(), &kept).expect("its folder");
                node.cli(&join_command(standby, 1).iter().map(String::as_str).collect::<Vec<_>>());
                fs::rename(kept.join("holding"), node.data().join("holding")).expect("a holding store");
                node.run();
            }
        });
    }
}

/// Prepares a node. Returns it and the port at which it listens for other nodes.
fn prepare(host: &Host, cluster: &str, bodies: &str, settings: &str) -> (TestServer, u16) {
    let options = Options {
        cluster: cluster.into(),
        settings: format!("[search]\nindex = false\n[bodies]\n{bodies}\nsegment_age_seconds = 1\n{settings}"),
        environment: vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)],
        log_filter: Some("info".into()),
        ..Options::default()
    };
    host.run(|| {
        let mut own_port = 0;
        let node = node_behind(&options, |port| {
            own_port = port;
            port
        });
        // Only the port for other nodes is open to other hosts, so several nodes can share this host.
        let text = fs::read_to_string(node.configuration()).expect("its configuration");
        let local = format!("\"127.0.0.1:{own_port}\"");
        let public = format!("\"{}:{own_port}\"", host.address());
        fs::write(node.configuration(), text.replace(&local, &public)).expect("a writable folder");
        (node, own_port)
    })
}
