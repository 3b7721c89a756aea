//! A region: three nodes and a bucket, each on its own virtual host.

use std::{fs, thread};

use sterna_cluster_tests::cluster::{add, join_command, node};
use sterna_cluster_tests::s3::{ACCESS_KEY, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer};
use sterna_cluster_tests::virtual_network::Host;

use crate::regions::backup_mx::status;

/// Name of the bucket in each region.
const BUCKET: &str = "sterna";

pub(super) struct Region {
    pub(super) name: &'static str,
    /// The hosts of the nodes.
    pub(super) hosts: Vec<Host>,
    pub(super) nodes: Vec<TestServer>,
}

impl Region {
    /// Prepares a node on each host. `options` returns the options of the node at an index.
    pub(super) fn prepare(name: &'static str, hosts: &[Host], options: impl Fn(usize) -> Options) -> Self {
        let prepare = |(place, host): (usize, &Host)| {
            let mut options = options(place);
            options.address = Some(host.address());
            options.server += &format!("public_names = [\"{}\"]\n", host_name(name, place));
            options.cluster = format!("region = {name:?}\n") + &options.cluster;
            options
                .environment
                .extend([("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)]);
            host.run(|| node(&options))
        };
        let nodes = hosts.iter().enumerate().map(prepare).collect();
        Self { name, hosts: hosts.to_vec(), nodes }
    }

    /// Runs `work` on the host of a node.
    pub(super) fn on<T: Send>(&self, place: usize, work: impl FnOnce(&TestServer) -> T + Send) -> T {
        self.hosts[place].run(|| work(&self.nodes[place]))
    }

    /// Runs `work` on the hosts of all nodes at once.
    pub(super) fn on_all(&mut self, work: impl Fn(usize, &mut TestServer) + Sync) {
        let work = &work;
        thread::scope(|scope| {
            for (place, (host, node)) in self.hosts.iter().zip(&mut self.nodes).enumerate() {
                scope.spawn(move || host.run(|| work(place, node)));
            }
        });
    }

    /// Creates the cluster, with all nodes as voters.
    pub(super) fn found(&mut self) {
        self.hosts[0].run(|| {
            let first = &mut self.nodes[0];
            first.cli(&["cluster", "init"]);
            first.run();
        });
        let join = self.on(0, |first| join_command(first, 2));
        for place in 1..self.nodes.len() {
            let other = &mut self.nodes[place];
            self.hosts[place].run(|| start_joined(other, &join));
            self.on(0, |first| add(first, place as u64 + 1));
        }
        self.on(0, |first| {
            first.cli(&["domain", "add", DOMAIN]);
            first.add_account("ann");
        });
    }

    /// Joins all nodes to the cluster of `primary`.
    pub(super) fn join(&mut self, primary: &Self) {
        let join = primary.on(0, |node| join_command(node, self.nodes.len()));
        self.on_all(|_, node| start_joined(node, &join));
    }

    /// Returns the number of messages in the holding stores of the region's nodes.
    pub(super) fn held(&self) -> u64 {
        let held = |node: &TestServer| status(node)["backup"]["messages"]["entries"].as_u64();
        (0..self.nodes.len()).map(|place| self.on(place, held).expect("a number")).sum()
    }
}

/// Runs the command `join` on a prepared node, and starts the node.
pub(super) fn start_joined(node: &mut TestServer, join: &[String]) {
    node.cli(&join.iter().map(String::as_str).collect::<Vec<_>>());
    node.run();
}

/// Returns the DNS name of the region's node with the index `place`.
pub(super) fn host_name(region: &str, place: usize) -> String {
    format!("mx{}.{region}.test", place + 1)
}

/// A bucket on a host of its own.
pub(super) struct Bucket {
    pub(super) host: Host,
    server: S3Server,
}

impl Bucket {
    pub(super) fn start(host: &Host) -> Self {
        let server = host.run(|| S3Server::start_at(host.address(), &[BUCKET]));
        Self { host: host.clone(), server }
    }

    /// Returns the URL of the S3 server.
    pub(super) fn endpoint(&self) -> String {
        self.server.endpoint()
    }

    /// Deletes all objects.
    pub(super) fn empty(&self) {
        let folder = self.server.folder(BUCKET);
        fs::remove_dir_all(&folder).and_then(|()| fs::create_dir(&folder)).expect("a writable folder");
    }

    /// Returns the port of the S3 server.
    pub(super) fn port(&self) -> u16 {
        self.endpoint().rsplit(':').next().and_then(|port| port.parse().ok()).expect("a URL with a port")
    }

    /// Returns the lines of settings that select this bucket as the storage for bodies.
    pub(super) fn settings(&self) -> [String; 4] {
        [
            "store = \"s3\"".to_owned(),
            format!("bucket = {BUCKET:?}"),
            format!("endpoint = {:?}", self.endpoint()),
            "plain_http = true".to_owned(),
        ]
    }
}
