//! Two regions on loopback that can take turns as the primary one. Each has its own folder of bodies.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::binary;
use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::host::{TIMEOUT, free_port, wait_for, wait_within};
use sterna_cluster_tests::server::{INTERVALS, Options, Service, TestServer, address};
use tempfile::TempDir;

use super::backup_mx::{found, join};
use super::loss::stated_lag;
use crate::disk::full::incompressible;
use crate::support::incoming::json;
use crate::support::mail::{self, send_text};

/// The folders of bodies and the secrets of two regions.
pub(super) struct Places(TempDir);

impl Places {
    pub(super) fn new() -> Self {
        let places = Self(tempfile::tempdir().expect("a temporary folder"));
        for name in ["cluster-secret", "witness-secret"] {
            fs::write(places.path(name), format!("{name}-{}\n", "0123456789abcdef".repeat(3)))
                .expect("written");
        }
        for name in ["south", "north", "backups"] {
            fs::create_dir(places.path(name)).expect("a writable folder");
        }
        places
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Returns the options of a node. They differ between the regions only in the name.
    pub(super) fn options(&self, region: &str) -> Options {
        let [south, north] = ["south", "north"].map(|name| self.path(name));
        let bodies = format!("[bodies]\nfolder = {south:?}\nsegment_age_seconds = 1\n");
        let backup = format!(
            "[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
            self.path("backups")
        );
        Options {
            server: format!("public_names = [\"mx.{region}.test\"]\n"),
            cluster: format!("region = {region:?}\nstandby = true\n"),
            settings: format!("{backup}{bodies}[standby]\nbodies = {{ folder = {north:?} }}\n"),
            ..Options::default()
        }
    }

    /// Like [`Self::options`], with the default backups, which are beside the bodies of the primary region.
    pub(super) fn options_with_default_backups(&self, region: &str) -> Options {
        let mut options = self.options(region);
        let (_, rest) = options.settings.split_once("[bodies]").expect("a section");
        options.settings = format!("[backup]\npoint_interval_seconds = 1\n[bodies]{rest}");
        options.environment.push((INTERVALS, "backup=1,backup_listing=1,backup_losses=1"));
        options
    }

    /// Starts a primary region `south` of one node, and `N` standbys in `north`.
    pub(super) fn start<const N: usize>(&self) -> (TestServer, [TestServer; N]) {
        Self::start_nodes(|region| self.options(region))
    }

    /// Like [`Self::start`], with the settings of a witness that does not run.
    pub(super) fn start_with_absent_witness<const N: usize>(&self) -> (TestServer, [TestServer; N]) {
        let witness = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        Self::start_nodes(|region| {
            let mut options = self.options(region);
            self.add_witness(&mut options, witness, 60);
            options
        })
    }

    pub(super) fn start_nodes<const N: usize>(
        options: impl Fn(&str) -> Options,
    ) -> (TestServer, [TestServer; N]) {
        let mut south = node(&options("south"));
        found(&mut south);
        let mut north = [(); N].map(|()| node(&options("north")));
        north.iter_mut().for_each(|standby| join(standby, &south));
        (south, north)
    }

    /// Adds the settings of automatic failover.
    pub(super) fn add_witness(&self, options: &mut Options, witness: SocketAddr, max_lag_seconds: u64) {
        let [cluster, own] = ["cluster-secret", "witness-secret"].map(|name| self.path(name));
        options.cluster += &format!("secret_file = {cluster:?}\n");
        options.settings += &format!(
            "[failover]\nwitness = \"{witness}\"\nsecret_file = {own:?}\nmax_lag_seconds = {max_lag_seconds}\n"
        );
    }

    /// Starts the witness, or starts it again.
    pub(super) fn start_witness(&self, listen: SocketAddr, environment: &[(&str, &str)]) -> Background {
        let mut command = Command::new(binary::sterna());
        command.args(["witness", "--listen", &listen.to_string(), "--data"]).arg(self.path("witness"));
        command.arg("--secret-file").arg(self.path("witness-secret")).envs(environment.iter().copied());
        Background::start(&mut command, self.0.path())
    }
}

/// Returns whether the node's `/health/primary` answers 200.
pub(super) fn is_primary(node: &TestServer) -> bool {
    node.get(Service::Monitoring, "/health/primary").is_some_and(|(status, _)| status == 200)
}

/// Returns whether the node is a standby with everything that existed at `since`.
fn has_copies(node: &TestServer, since: Instant) -> bool {
    node.is_ready()
        && !is_primary(node)
        && stated_lag(node).is_some_and(|lag| lag + Duration::from_secs(1) < since.elapsed())
}

/// Waits until the node is a standby with everything that exists now.
pub(crate) fn await_copies(node: &TestServer) {
    let now = Instant::now();
    wait_within(2 * TIMEOUT, "complete copies", || has_copies(node, now).then_some(()));
}

/// Sends a message to `ann`. One whose subject begins with `long` is too long to be stored with the metadata.
pub(super) fn send(node: &TestServer, subject: &str) -> Result<String, String> {
    let text = incompressible(if subject.starts_with("long") { 400_000 } else { 70 });
    send_text(node.port(Service::Mx), &address("ann"), subject, &text)
}

/// Waits until `ann` can read exactly these messages, in any order.
#[track_caller]
pub(super) fn await_subjects(node: &TestServer, expected: &[&str]) {
    wait_for("all messages", || {
        (node.is_ready() && mail::count(node, "ann") >= expected.len()).then_some(())
    });
    let messages = mail::wait_for_messages(node, "ann", expected.len());
    let subjects =
        messages.iter().filter_map(|text| text.lines().find_map(|it| it.strip_prefix("Subject: ")));
    let [mut found, mut expected] = [subjects.collect(), expected.to_vec()];
    found.sort_unstable();
    expected.sort_unstable();
    assert_eq!(found, expected);
}

/// Waits for a backup or restore point in the node's target that has begun after this call. Returns its time in seconds.
pub(super) fn await_restore_point(node: &TestServer) -> i64 {
    let newest = || {
        let list = json(node, &["backup", "list"]);
        let backups = list["items"].as_array().into_iter().flatten().map(|item| &item["at"]);
        let points = list["restore_points"].as_array().into_iter().flatten();
        backups.chain(points).filter_map(serde_json::Value::as_i64).max()
    };
    // The next one may be under way already.
    let mut last = newest();
    for _ in 0..2 {
        last = Some(wait_for("a restore point", || newest().filter(|at| Some(*at) > last)));
    }
    last.expect("a time") / 1000
}
