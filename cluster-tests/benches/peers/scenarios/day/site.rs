//! Starts each form of Sterna, and Postfix with Dovecot, with the accounts of the company.

use std::any::Any;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::s3::{ACCESS_KEY, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{Options, Service, TestServer};
use sterna_cluster_tests::wide_cluster::VOTERS;
use sterna_fdb_server::TestDatabase;

use super::company::{ADDRESS, Company};
use super::internet::Internet;
use super::options::Target;
use crate::host::process::is_alive;
use crate::server::{PASSWORD, Peer, PeerKind, Server as _, Submission, Users};

/// Hash of the password with the lowest cost that the settings allow. It shortens the set-up.
const CHEAP_HASH: &str =
    "$argon2id$v=19$m=8192,t=1,p=1$U3Rlcm5hQmVuY2htYXJrcw$PT/5/yQtF2sTLTFv0w/sgRPYWai7yiiRk/iLTIucxP4";
/// Hash of the password with the default cost.
pub(super) const DEFAULT_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$U3Rlcm5hQmVuY2htYXJrcw$RLVUE2/yO9FVt08GUvL895lkd0IQ8mRYwGILPBLMCy8";
/// Number of accounts with [`DEFAULT_HASH`]. They follow those of the company.
pub(super) const HASHED_ACCOUNTS: usize = 200;
/// Time after which Sterna packs bodies here. By default a short run would end before this work begins.
pub(super) const PACKING_SECONDS: u64 = 2;

/// The ports of a node that serves clients.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entrance {
    pub(super) mx: u16,
    pub(super) submissions: u16,
    pub(super) imaps: u16,
    pub(super) jmap: Option<u16>,
}

/// A running installation.
pub(super) struct Site {
    pub(super) entrances: Vec<Entrance>,
    /// Pattern of the addresses, like [`ADDRESS`].
    pub(super) address: String,
    pub(super) password: String,
    /// Sterna's nodes, the voters first.
    pub(super) nodes: Vec<TestServer>,
    /// The processes of another server.
    others: Vec<u32>,
    /// What must last as long as the nodes do.
    _support: Box<dyn Any>,
}

/// What all nodes of a Sterna share.
pub(super) struct Blueprint<'a> {
    pub(super) internet: &'a Internet,
    /// Folder for data and backups. It may hold those of an earlier start.
    pub(super) folder: PathBuf,
    /// `None`: the binary under test.
    pub(super) binary: Option<&'a Path>,
    /// Further lines of the section `[bodies]`.
    pub(super) bodies: &'a str,
}

impl Blueprint<'_> {
    /// Prepares a single server, and does not start it.
    pub(super) fn one(&self) -> Result<Site> {
        self.prepare(1, Box::new(()), |_, options| TestServer::prepare(&options))
    }

    /// Prepares three voters and these frontends, with a bucket. Clients use the voters only if there is no
    /// frontend.
    pub(super) fn voters(&self, frontends: usize) -> Result<Site> {
        let s3 = S3Server::start(&["mail"]);
        let secret = self.folder.join("secret");
        let addresses: Vec<_> =
            (0..VOTERS + frontends).map(|_| format!("127.0.0.1:{}", free_port())).collect();
        let shared = format!(
            "store = \"s3\"\nbucket = \"mail\"\nendpoint = {:?}\nplain_http = true\n[metadata]\nengine = \"raft\"\n\
             [cluster]\nvoters = {:?}\nsecret_file = {secret:?}\n",
            s3.endpoint(),
            &addresses[..VOTERS]
        );
        let mut site = self.prepare(addresses.len(), Box::new(s3), |place, mut options| {
            let address = &addresses[place];
            let is_frontend = place >= VOTERS;
            options.settings +=
                &format!("{shared}listen = [{address:?}]\naddress = {address:?}\nfrontend = {is_frontend}\n");
            options.environment =
                vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
            TestServer::prepare(&options)
        })?;
        fs::write(secret, "a secret that all nodes know\n")?;
        if frontends > 0 {
            site.entrances.drain(..VOTERS);
        }
        Ok(site)
    }

    /// Prepares three nodes on FoundationDB, with bodies in a folder.
    pub(super) fn on_foundationdb(&self) -> Result<Site> {
        let shared = SharedDatabase::new(TestDatabase::any());
        let site = self.prepare(3, Box::new(()), |_, mut options| {
            options.settings += &format!("folder = {:?}\n", self.folder.join("bodies"));
            shared.node(&options)
        })?;
        Ok(Site { _support: Box::new(shared), ..site })
    }

    /// `node` gets the place of a node, and options with settings that end in the section `[bodies]`.
    fn prepare(
        &self,
        count: usize,
        support: Box<dyn Any>,
        node: impl Fn(usize, Options) -> TestServer,
    ) -> Result<Site> {
        let backup = self.folder.join("backup");
        fs::create_dir_all(&backup)?;
        let mut site = Site::new(Vec::new(), Vec::new(), support);
        for place in 0..count {
            let jmap = free_port();
            let settings = format!(
                "[[outbound.route]]\ndomain = \"*\"\nhost = \"127.0.0.1\"\nport = {}\n\
                 [public]\nhttps = [\"127.0.0.1:{jmap}\"]\njmap = true\n[policy]\nunchecked_networks = []\nunknown_sender_score = 0\n\
                 [login]\nhash_memory_kib = 8192\nhash_passes = 1\n\
                 [backup]\nstore = \"folder\"\nfolder = {backup:?}\ninterval_seconds = 0\noctets_per_second = 0\n\
                 [bodies]\nsegment_age_seconds = {PACKING_SECONDS}\n{}",
                self.internet.sink_port, self.bodies
            );
            let options = Options {
                name_server: Some(self.internet.names.address()),
                smtp: "recipients_per_hour = 1000000000\n".into(),
                log_filter: Some("info".into()),
                data: Some(self.folder.join(format!("node{place}"))),
                settings,
                ..Options::default()
            };
            let mut node = node(place, options);
            if let Some(binary) = self.binary {
                node.install(binary);
            }
            site.entrances.push(Entrance {
                mx: node.port(Service::Mx),
                submissions: node.port(Service::Submissions),
                imaps: node.port(Service::Imaps),
                jmap: Some(jmap),
            });
            site.nodes.push(node);
        }
        Ok(site)
    }
}

impl Site {
    fn new(entrances: Vec<Entrance>, others: Vec<u32>, support: Box<dyn Any>) -> Self {
        Self {
            entrances,
            address: ADDRESS.into(),
            password: PASSWORD.into(),
            nodes: Vec::new(),
            others,
            _support: support,
        }
    }

    /// Starts Postfix and Dovecot with an index.
    pub(super) fn indexing(folder: &Path, company: Company, internet: &Internet) -> Result<Self> {
        let port = free_port();
        let submission = Submission {
            port,
            login_port: free_port(),
            relay_port: internet.sink_port,
            domains: company.domain_names(),
        };
        let users = Users { count: company.accounts(), have_filter: false, submission: Some(submission) };
        let peer = Peer::start_for(folder, PeerKind::Indexing, &users)?;
        let entrance =
            Entrance { mx: peer.ports().smtp, submissions: port, imaps: peer.ports().imaps, jmap: None };
        Ok(Self::new(vec![entrance], peer.roots(), Box::new(peer)))
    }

    /// Describes a server that is running already.
    pub(super) fn target(target: &Target) -> Result<Self> {
        let Target { mx, submissions, imaps, address, password, pids, .. } = target.clone();
        ensure!(
            !pids.is_empty() && pids.iter().copied().all(is_alive),
            "not all of the processes {pids:?} are running"
        );
        let entrance = Entrance { mx, submissions, imaps, jmap: None };
        Ok(Self { address, password, ..Self::new(vec![entrance], pids, Box::new(())) })
    }

    /// Starts Sterna's nodes, and waits until they are ready.
    pub(super) fn run(&mut self) {
        self.nodes.iter_mut().for_each(TestServer::launch);
        self.nodes.iter_mut().for_each(TestServer::await_ready);
    }

    /// Creates the domains, with keys for DKIM, and the accounts in a new Sterna.
    pub(super) fn add_accounts(&self, company: Company) -> Result<()> {
        for domain in company.domain_names() {
            self.nodes[0].cli(&["domain", "add", &domain]);
        }
        let mut table = "address;name;password_hash;quota\n".to_owned();
        for user in 0..company.accounts() + HASHED_ACCOUNTS {
            let hash = if user < company.accounts() { CHEAP_HASH } else { DEFAULT_HASH };
            table += &format!("{};Employee {user};{hash};50 GB\n", company.address(ADDRESS, user));
        }
        let file = tempfile::NamedTempFile::new()?;
        fs::write(&file, table)?;
        self.command(&["account", "import", &file.path().to_string_lossy()])
    }

    /// Runs a `sterna` command without a time limit.
    pub(super) fn command(&self, arguments: &[&str]) -> Result<()> {
        let output = self.nodes[0].command(arguments).output()?;
        ensure!(output.status.success(), "sterna {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Returns the processes that count, with their descendants, for the CPU time.
    pub(super) fn roots(&self) -> Vec<u32> {
        self.nodes.iter().map(TestServer::pid).chain(self.others.iter().copied()).collect()
    }

    pub(super) fn is_sterna(&self) -> bool {
        !self.nodes.is_empty()
    }
}
