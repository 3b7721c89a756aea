//! Voters and some frontends with a bucket. The time between the nodes can be set.

use std::net::{Ipv4Addr, TcpListener};

use tempfile::NamedTempFile;

use crate::cluster::node_behind;
use crate::delay_proxy::Delay;
use crate::host::wait_for;
use crate::s3::{ACCESS_KEY, S3Server, SECRET_KEY};
use crate::server::{DOMAIN, Options, Service, TestServer};

/// Usual number of voters. They are the first nodes.
pub const VOTERS: usize = 3;

/// A running cluster with [`DOMAIN`].
#[derive(Debug)]
pub struct WideCluster {
    /// The voters, then the frontends.
    pub nodes: Vec<TestServer>,
    /// The service that has the bucket.
    pub s3: S3Server,
    /// The round-trip time between the nodes; zero at first.
    pub delay: Delay,
    _secret: NamedTempFile,
}

impl WideCluster {
    /// Starts the cluster, and waits until all nodes share the background work. Staged bodies are packed
    /// after at most two seconds.
    pub fn start(frontends: usize, options: &Options) -> Self {
        Self::with_voters(VOTERS, frontends, options)
    }

    /// Like [`Self::start`], with another number of voters.
    pub fn with_voters(voter_count: usize, frontends: usize, options: &Options) -> Self {
        let s3 = S3Server::start(&["mail"]);
        let secret = NamedTempFile::new().expect("a temporary file");
        std::fs::write(&secret, "a secret that all nodes know\n").expect("written");
        let bind = |_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let proxies: Vec<_> = (0..voter_count + frontends).map(bind).collect();
        let addresses: Vec<_> = proxies.iter().map(|proxy| proxy.local_addr().expect("bound")).collect();
        let voters: Vec<_> = addresses[..voter_count].iter().map(ToString::to_string).collect();
        let settings = format!(
            "{}[bodies]\nstore = \"s3\"\nbucket = \"mail\"\nendpoint = {:?}\nplain_http = true\n\
             segment_age_seconds = 2\n",
            options.settings,
            s3.endpoint()
        );
        let delay = Delay::default();
        let secret_file = secret.path();
        let prepare = |(place, proxy): (usize, TcpListener)| {
            let is_frontend = place >= voter_count;
            let cluster =
                format!("voters = {voters:?}\nsecret_file = {secret_file:?}\nfrontend = {is_frontend}\n");
            let mut environment =
                vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
            environment.extend(&options.environment);
            node_behind(
                &Options { settings: settings.clone(), cluster, environment, ..options.clone() },
                |port| {
                    delay.forward(proxy, port);
                    addresses[place].port()
                },
            )
        };
        let mut nodes: Vec<_> = proxies.into_iter().enumerate().map(prepare).collect();
        nodes.iter_mut().for_each(TestServer::launch);
        nodes.iter_mut().for_each(TestServer::await_ready);
        nodes[0].cli(&["domain", "add", DOMAIN]);
        let cluster = Self { nodes, s3, delay, _secret: secret };
        cluster.await_shards();
        cluster
    }

    /// Waits until each of the nodes owns some shards, and together they own all.
    pub fn await_shards(&self) {
        wait_for("owners of all shards", || {
            let owned = self.metric("shards", "packing");
            (owned.iter().sum::<u64>() == 256 && !owned.contains(&0)).then_some(())
        });
    }

    /// Returns how many items of a kind of background work each node has handled since its start.
    pub fn done(&self, kind: &str) -> Vec<u64> {
        self.metric("done_total", kind)
    }

    /// Returns how many keys the background work of each node has read since its start.
    pub fn background_keys(&self) -> Vec<u64> {
        self.values("sterna_background_keys_read_total ")
    }

    /// Returns how many commits each node has made since its start.
    pub fn commits(&self) -> Vec<u64> {
        self.values("sterna_commit_duration_seconds_count{result=\"ok\"} ")
    }

    fn metric(&self, name: &str, kind: &str) -> Vec<u64> {
        self.values(&format!("sterna_background_{name}{{kind=\"{kind}\"}} "))
    }

    fn values(&self, series: &str) -> Vec<u64> {
        let read = |node: &TestServer| {
            let (_, text) = node.get(Service::Monitoring, "/metrics").expect("metrics");
            text.lines().find_map(|line| line.strip_prefix(series)?.parse().ok()).expect("the series")
        };
        self.nodes.iter().map(read).collect()
    }
}
