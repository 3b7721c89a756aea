//! Runs a Sterna cluster of three voters on this machine, with bodies in a bucket of an S3 server in this
//! process.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::s3::{ACCESS_KEY, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_storage_bodies::RequestKind;

use super::sterna::{DEFERRED_WORK, create_users, default_options, ports, restart, verify};
use super::target::{Ports, Server};
use crate::results::CLUSTER;

const BUCKET: &str = "mail";

/// A running cluster with its S3 server.
pub(crate) struct Cluster {
    trio: TestCluster,
    s3: S3Server,
    data: PathBuf,
}

impl Cluster {
    /// Starts the cluster with its data below `folder`, and creates the users.
    pub(crate) fn start(folder: &Path, users: usize) -> Result<Self> {
        let s3 = S3Server::start(&[BUCKET]);
        let data = folder.join("cluster");
        let base = default_options();
        let bodies = format!(
            "{}[bodies]\nstore = \"s3\"\nbucket = \"{BUCKET}\"\nendpoint = \"{}\"\nplain_http = true\n",
            base.settings,
            s3.endpoint()
        );
        let trio = TestCluster::start_each(&[], |place| Options {
            data: Some(data.join(place.to_string())),
            settings: bodies.clone(),
            environment: vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)],
            ..base.clone()
        });
        create_users(&trio.nodes[0], users)?;
        Ok(Self { trio, s3, data })
    }
}

impl Server for Cluster {
    fn name(&self) -> &'static str {
        CLUSTER
    }

    fn ports(&self) -> Ports {
        ports(&self.trio.nodes[0])
    }

    fn ports_of_nodes(&self) -> Vec<Ports> {
        self.trio.nodes.iter().map(ports).collect()
    }

    fn puts(&self) -> Option<u64> {
        Some(self.s3.plan().asked(RequestKind::Put))
    }

    fn roots(&self) -> Vec<u32> {
        self.trio.nodes.iter().map(TestServer::pid).collect()
    }

    fn imap_roots(&self) -> Vec<u32> {
        self.roots()
    }

    fn authority(&self) -> &Path {
        self.trio.nodes[0].authority()
    }

    fn data(&self) -> &Path {
        &self.data
    }

    fn deferred_work(&self) -> Duration {
        DEFERRED_WORK
    }

    fn restart(&mut self) -> Result<Duration> {
        self.trio
            .nodes
            .iter_mut()
            .map(restart)
            .try_fold(Duration::ZERO, |longest, took| Ok(longest.max(took?)))
    }

    fn nodes(&self) -> Vec<&TestServer> {
        self.trio.nodes.iter().collect()
    }

    fn verify(&self) -> Result<()> {
        verify(&self.trio.nodes[0])
    }
}
