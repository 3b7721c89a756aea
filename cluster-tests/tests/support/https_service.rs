//! Port and certificate of an HTTPS service on loopback that a test's script runs.

use serde_json::json;
use sterna_cluster_tests::certificates::{self, Certificates};
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::server::{Service, TestServer};
use tempfile::TempDir;

pub(crate) struct HttpsService {
    pub(crate) port: u16,
    pub(crate) certificates: Certificates,
    pub(crate) folder: TempDir,
}

impl HttpsService {
    pub(crate) fn prepare() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let certificates = certificates::generate(folder.path(), &["localhost", "127.0.0.1"]);
        Self { port: free_port(), certificates, folder }
    }

    /// Returns the section `[bodies]` for the nodes of a cluster.
    pub(crate) fn shared_bodies(&self) -> String {
        format!("[bodies]\nfolder = {:?}\n", self.folder.path().join("bodies"))
    }

    /// Describes the service and the nodes in `service.json`, beside the configuration of the first node.
    pub(crate) fn describe(&self, nodes: &[TestServer]) {
        let node = |node: &TestServer| {
            let [http, mx, submissions] =
                [Service::Http, Service::Mx, Service::Submissions].map(|one| node.port(one));
            json!({ "http": http, "mx": mx, "submissions": submissions, "data": node.data(), "authority": node.authority() })
        };
        let Certificates { authority, certificate, key } = &self.certificates;
        let nodes_json: Vec<_> = nodes.iter().map(node).collect();
        let description = json!({ "port": self.port, "authority": authority, "certificate": certificate, "key": key, "nodes": nodes_json });
        let file = nodes[0].configuration().with_file_name("service.json");
        std::fs::write(file, description.to_string()).expect("written");
    }
}
