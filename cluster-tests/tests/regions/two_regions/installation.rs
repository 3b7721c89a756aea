//! The test installation: two regions, an outside mail server (Postfix) that sends mail to them, a name
//! server, and the network links between all of these.

use std::collections::BTreeSet;
use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

use sterna_cluster_tests::cluster::join_command;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::knot::Knot;
use sterna_cluster_tests::relay_host::RelayHost;
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer};
use sterna_cluster_tests::virtual_network::{Host, Link, Router};

use super::mail_program::{self, MailProgram};
use super::region::{Bucket, Region, host_name};

/// Number of nodes in each region.
const NODES: usize = 3;
/// The link between the regions: a round trip takes 100 ms.
pub(super) const BETWEEN_REGIONS: Link = Link { delay: Duration::from_millis(50), ..Link::DIRECT };

/// Address of the host at a third place.
pub(super) const THIRD_PLACE: Ipv4Addr = Ipv4Addr::new(198, 18, 4, 1);

pub(super) struct Installation {
    pub(super) router: Router,
    /// The region that starts as the primary region.
    pub(super) south: Region,
    pub(super) south_bucket: Bucket,
    /// The region that starts as the backup region.
    pub(super) north: Region,
    pub(super) north_bucket: Bucket,
    /// The host that runs the outside mail server, the name server and the users' mail programs.
    pub(super) outside: Host,
    pub(super) postfix: RelayHost,
    _name_server: Knot,
}

impl Installation {
    /// Starts both regions, the name server and Postfix. The first node of `north` is a standby.
    pub(super) fn start() -> Self {
        Self::start_with(|region, place| (region, place) == ("north", 0), |_, _| {})
    }

    /// As [`Self::start`]. `is_standby` selects the nodes with the settings of a standby, by region and index.
    /// `adjust` changes the options of a region's nodes.
    pub(super) fn start_with(
        is_standby: impl Fn(&str, usize) -> bool,
        adjust: impl Fn(&str, &mut Options),
    ) -> Self {
        // This range is reserved for benchmarks (RFC 2544), so no host on the Internet uses it.
        let address = |place: usize| Ipv4Addr::new(198, 18, 1 + (place / 10) as u8, 1 + (place % 10) as u8);
        let places = [0, 1, 2, 9, 10, 11, 12, 19, 30, 20];
        let router = Router::start(&places.map(address)).expect("a virtual network");
        let [south_hosts, north_hosts] = [0, NODES + 1].map(|first| &router.hosts()[first..first + NODES]);
        let outside = router.hosts().last().expect("hosts").clone();
        let [south_bucket, north_bucket] =
            [NODES, 2 * NODES + 1].map(|place| Bucket::start(&router.hosts()[place]));
        let name_server = Some((outside.address(), 53).into());
        let bodies = format!("[bodies]\n{}\nsegment_age_seconds = 1\n", south_bucket.settings().join("\n"));
        let options = Options { name_server, settings: bodies, ..Options::default() };
        let copy = format!("[standby]\nbodies = {{ {} }}\n", north_bucket.settings().join(", "));
        let options_of = |region, place| {
            let mut options = options.clone();
            if is_standby(region, place) {
                options.cluster += "standby = true\n";
                options.settings += &copy;
            }
            adjust(region, &mut options);
            options
        };
        let mut south = Region::prepare("south", south_hosts, |place| options_of("south", place));
        let mut north = Region::prepare("north", north_hosts, |place| options_of("north", place));
        south.found();
        let between = |from: &[Host], to: &[Host]| {
            router.set(from, to, BETWEEN_REGIONS);
            router.set(to, from, BETWEEN_REGIONS);
        };
        between(&router.hosts()[..=NODES], &router.hosts()[NODES + 1..2 * NODES + 2]);
        north.join(&south);

        // Use the DNS records that Sterna prints for operators to publish.
        let mut zone = wait_for("the names of all nodes", || {
            let zone = south.on(0, |node| node.cli(&["domain", "dns", DOMAIN]).stdout);
            (zone.matches(" MX ").count() == 2 * NODES).then_some(zone)
        });
        for region in [&south, &north] {
            for (place, host) in region.hosts.iter().enumerate() {
                zone += &format!("{}. 60 A {}\n", host_name(region.name, place), host.address());
            }
        }
        let name_server = outside.run(|| Knot::start_at((outside.address(), 53).into(), "test", &zone));
        let postfix = outside.run(|| RelayHost::start_sender_with_dns(outside.address()));
        Self { router, south, south_bucket, north, north_bucket, outside, postfix, _name_server: name_server }
    }

    /// Cuts these hosts off from all others.
    pub(super) fn cut_off(&self, hosts: &[Host]) {
        let others = self
            .router
            .hosts()
            .iter()
            .filter(|host| !hosts.iter().any(|one| one.address() == host.address()));
        let others: Vec<Host> = others.cloned().collect();
        self.router.set(hosts, &others, Link::CUT);
        self.router.set(&others, hosts, Link::CUT);
    }

    /// Cuts the region `south` and its bucket off from everything else.
    pub(super) fn cut_off_south(&self) {
        self.cut_off(&self.hosts_of_south());
    }

    /// Removes all faults.
    pub(super) fn heal(&self) {
        self.router.set(self.router.hosts(), self.router.hosts(), Link::default());
        self.set_link(BETWEEN_REGIONS);
    }

    /// Cuts one host off from all others.
    pub(super) fn isolate(&self, host: &Host) {
        self.cut_off(std::slice::from_ref(host));
    }

    /// Cuts only the link between the region `south` and the outside mail server. That server then sends
    /// everything to the backup region.
    pub(super) fn hide_south(&self) {
        self.router.set(std::slice::from_ref(&self.outside), &self.south.hosts, Link::CUT);
    }

    /// Sets both directions of the link between the regions.
    pub(super) fn set_link(&self, link: Link) {
        self.set_way_to_north(link);
        self.set_way_to_south(link);
    }

    pub(super) fn set_way_to_north(&self, link: Link) {
        self.router.set(&self.hosts_of_south(), &self.hosts_of_north(), link);
    }

    pub(super) fn set_way_to_south(&self, link: Link) {
        self.router.set(&self.hosts_of_north(), &self.hosts_of_south(), link);
    }

    /// Destroys the region `south`, with its disks and its bucket.
    pub(super) fn destroy_south(&mut self) {
        self.cut_off_south();
        self.south.nodes.iter_mut().for_each(TestServer::kill);
        self.south.nodes.iter().for_each(|node| fs::remove_dir_all(node.data()).expect("its folder"));
    }

    /// Makes `north` the primary region, as `docs/operate/failover.md` says: all nodes stop, and the standby
    /// starts alone.
    pub(super) fn promote_north(&mut self) {
        self.north.on_all(|_, node| {
            node.terminate();
            node.wait();
        });
        self.north.hosts[0].run(|| {
            let standby = &mut self.north.nodes[0];
            standby.cli(&["region", "promote", "--accept-loss"]);
            standby.run();
        });
    }

    /// Joins the other nodes of `north` to the cluster again after the promotion. They keep the mail that
    /// they were holding.
    pub(super) fn rejoin_north(&mut self) {
        let join = self.north.on(0, |standby| join_command(standby, NODES - 1));
        let [old, new] = [&self.south_bucket, &self.north_bucket].map(Bucket::endpoint);
        self.north.on_all(|place, node| {
            if place == 0 {
                return;
            }
            let configuration = fs::read_to_string(node.configuration()).expect("its configuration");
            fs::write(node.configuration(), configuration.replace(&old, &new)).expect("a writable folder");
            let kept = node.data().with_extension("kept");
            fs::rename(node.data(), &kept).expect("its folder");
            node.cli(&join.iter().map(String::as_str).collect::<Vec<_>>());
            fs::rename(kept.join("holding"), node.data().join("holding")).expect("mail was held");
            node.run();
        });
    }

    /// Synchronizes a mail program on the host `outside` with the first node of a region. Returns the UIDs of
    /// new messages.
    pub(super) fn synchronize(&self, program: &mut MailProgram, region: &Region) -> Vec<u32> {
        let server = region.hosts[0].address();
        let authority = region.nodes[0].authority();
        self.outside.run(|| program.synchronize(server, authority))
    }

    /// Returns the UIDs of all messages that have a readable body.
    pub(super) fn readable(&self, region: &Region) -> BTreeSet<u32> {
        let server = region.hosts[0].address();
        let authority = region.nodes[0].authority();
        self.outside.run(|| mail_program::readable(server, authority))
    }

    pub(super) fn hosts_of_south(&self) -> Vec<Host> {
        self.south.hosts.iter().chain([&self.south_bucket.host]).cloned().collect()
    }

    pub(super) fn hosts_of_north(&self) -> Vec<Host> {
        self.north.hosts.iter().chain([&self.north_bucket.host]).cloned().collect()
    }
}
