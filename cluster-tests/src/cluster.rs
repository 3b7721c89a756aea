//! A cluster of three voters that run the real binary on one machine and share the storage for bodies.

use std::net::Ipv4Addr;
use std::process::Command;

use serde_json::Value;
use sterna_fdb_server::TestDatabase;
use tempfile::TempDir;

use crate::host::{TIMEOUT, free_port, wait_for, wait_within};
use crate::network_faults::Network;
use crate::on_foundationdb::SharedDatabase;
use crate::programs;
use crate::server::{DOMAIN, Options, TestServer};

/// A cluster of three nodes.
#[derive(Debug)]
pub struct TestCluster {
    /// The nodes, in order.
    pub nodes: [TestServer; 3],
    /// The node number of each node: 1, 2 and 3, until a node is replaced.
    pub numbers: [u64; 3],
    shared: Option<TempDir>,
    _database: Option<SharedDatabase>,
}

impl TestCluster {
    /// Starts a cluster with the domain [`DOMAIN`] and these accounts. The nodes share one folder for bodies.
    pub fn start(accounts: &[&str]) -> Self {
        let bodies = tempfile::tempdir().expect("a temporary folder");
        let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
        let trio = Self::start_with(accounts, &Options { settings, ..Options::default() });
        Self { shared: Some(bodies), ..trio }
    }

    /// Starts three nodes on FoundationDB.
    pub fn on_foundationdb(accounts: &[&str], options: &Options) -> Self {
        let shared = SharedDatabase::new(TestDatabase::any());
        let nodes = shared.start(accounts, options);
        let mut cluster = Self { nodes, numbers: [0; 3], shared: None, _database: Some(shared) };
        cluster.numbers = [0, 1, 2].map(|node| cluster.status(node)["node"].as_u64().expect("a number"));
        cluster
    }

    /// Starts a cluster on each engine in turn.
    pub fn on_each_engine(accounts: &[&str]) -> impl Iterator<Item = Self> {
        let on_foundationdb = || Self::on_foundationdb(accounts, &Options::default());
        std::iter::once_with(|| Self::start(accounts)).chain(std::iter::once_with(on_foundationdb))
    }

    /// Starts a cluster with the same options for all nodes. The options must set the location of bodies.
    pub fn start_with(accounts: &[&str], options: &Options) -> Self {
        Self::start_each(accounts, |_| options.clone())
    }

    /// Starts a cluster with options for each node.
    pub fn start_each(accounts: &[&str], options: impl Fn(usize) -> Options) -> Self {
        Self::bootstrap(accounts, [0, 1, 2].map(|place| node(&options(place))))
    }

    /// Starts a cluster with options for each node. The nodes reach each other through the proxies of
    /// `network`.
    pub fn start_over(network: &Network, accounts: &[&str], options: impl Fn(usize) -> Options) -> Self {
        let at = |place| node_behind(&options(place), |port| network.add_proxy(place, port));
        Self::bootstrap(accounts, [0, 1, 2].map(at))
    }

    /// Prepares three nodes with `cluster.voters`, so that they create their cluster by themselves. Does not
    /// start them.
    pub fn of_voters() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        std::fs::write(folder.path().join("secret"), "a secret that all three know\n").expect("written");
        let ports = [(); 3].map(|()| free_port());
        let voters = ports.map(|port| format!("\"127.0.0.1:{port}\"")).join(", ");
        let voters = format!("voters = [{voters}]");
        let nodes = ports.map(|port| self_joining_node(folder.path(), port, &voters));
        Self { nodes, numbers: [1, 2, 3], _database: None, shared: Some(folder) }
    }

    /// Prepares a frontend for a cluster that [`Self::of_voters`] has prepared. Does not start it.
    pub fn frontend(&self) -> TestServer {
        let known = std::fs::read_to_string(self.nodes[0].configuration()).expect("a configuration");
        let voters = known.lines().find(|line| line.starts_with("voters = ")).expect("a list");
        self_joining_node(self.shared_folder(), free_port(), &format!("{voters}\nfrontend = true"))
    }

    /// Returns the folder that the nodes share, and panics if there is none. In a cluster from
    /// [`Self::of_voters`], the folder holds the subfolder `bodies` and the file `secret`. In a cluster from
    /// [`Self::start`], it holds the bodies directly.
    pub fn shared_folder(&self) -> &std::path::Path {
        self.shared.as_ref().expect("a shared folder").path()
    }

    fn bootstrap(accounts: &[&str], mut nodes: [TestServer; 3]) -> Self {
        let [first, others @ ..] = &mut nodes;
        first.cli(&["cluster", "init"]);
        first.run();
        let join = join_command(first, 2);
        for (number, other) in (2..).zip(others) {
            other.cli(&join.iter().map(String::as_str).collect::<Vec<_>>());
            other.run();
            add(first, number);
        }
        first.cli(&["domain", "add", DOMAIN]);
        accounts.iter().for_each(|account| first.add_account(account));
        Self { nodes, numbers: [1, 2, 3], _database: None, shared: None }
    }

    /// Replaces a node that has lost its disk: removes the node from the cluster, deletes its folder, and
    /// makes it join again under a new number. `place` is the index of that node, and `by` is the index of
    /// the node that runs the commands. Afterwards the replaced node is not running and is not a voter; see
    /// [`Self::admit`].
    pub fn replace(&mut self, place: usize, by: usize) {
        self.nodes[by].cli(&["cluster", "remove", "--yes", &self.numbers[place].to_string()]);
        self.nodes[place].kill();
        // Delete the folder in a child process. The folder may be on a `faulty_disk::Disk`, and this process
        // must then stay free to serve the FUSE requests.
        programs::run(Command::new("rm").arg("-rf").arg(self.nodes[place].data())).succeeded();
        let join = join_command(&self.nodes[by], 1);
        self.nodes[place].cli(&join.iter().map(String::as_str).collect::<Vec<_>>());
        self.numbers[place] = self.numbers.iter().max().expect("three nodes") + 1;
    }

    /// Promotes the running node at index `place` to a voter. The node at index `by` runs the command.
    pub fn admit(&self, place: usize, by: usize) {
        add(&self.nodes[by], self.numbers[place]);
    }

    /// Returns the cluster's status as the node at index `node` reports it.
    pub fn status(&self, node: usize) -> Value {
        let status = self.nodes[node].cli(&["cluster", "status", "--json"]).stdout;
        serde_json::from_str(&status).expect("JSON")
    }

    /// Returns the index of the node that leads a group, as the node at index `seen_by` reports it.
    pub fn leader(&self, group: &str, seen_by: usize) -> usize {
        wait_for("a leader", || {
            let status = self.status(seen_by);
            let groups = status["groups"].as_array().expect("groups");
            let group = groups.iter().find(|one| one["name"] == group).expect("the group exists");
            let leader = group["leader"].as_u64()?;
            self.numbers.iter().position(|number| *number == leader)
        })
    }
}

/// Prepares a node that creates or joins its cluster by itself. `lines` are further settings of `[cluster]`.
fn self_joining_node(shared: &std::path::Path, port: u16, lines: &str) -> TestServer {
    let bodies = shared.join("bodies");
    let secret = shared.join("secret");
    let settings = format!(
        "[bodies]\nfolder = {bodies:?}\n[metadata]\nengine = \"raft\"\n[cluster]\n\
         listen = [\"127.0.0.1:{port}\"]\naddress = \"127.0.0.1:{port}\"\nsecret_file = {secret:?}\n{lines}\n"
    );
    TestServer::prepare(&Options { settings, ..Options::default() })
}

/// Prepares a node that is not in a cluster. Does not start it.
pub fn node(options: &Options) -> TestServer {
    node_behind(options, |port| port)
}

/// Works like [`node`], but other nodes reach the new node through another port, such as a proxy's. `door` is
/// called with the node's own port, and returns the port that other nodes must use.
pub fn node_behind(options: &Options, door: impl FnOnce(u16) -> u16) -> TestServer {
    let port = free_port();
    let door = door(port);
    let host = options.address.unwrap_or(Ipv4Addr::LOCALHOST);
    let cluster = format!("[cluster]\nlisten = [\"{host}:{port}\"]\naddress = \"{host}:{door}\"\n");
    let more = &options.cluster;
    let settings = format!("{}[metadata]\nengine = \"raft\"\n{cluster}{more}", options.settings);
    TestServer::prepare(&Options { settings, ..options.clone() })
}

/// Makes node `number` a voter, by a command that runs on `by`. Repeats the command while node `number` is
/// still copying the metadata.
pub fn add(by: &TestServer, number: u64) {
    wait_within(10 * TIMEOUT, "a node to copy the metadata", || {
        let added = programs::run(&mut by.command(&["cluster", "add", &number.to_string()]));
        if added.all().contains("still copying") { None } else { Some(added.succeeded()) }
    });
}

/// Creates a token that admits `uses` nodes, and returns the join command that contains the token.
pub fn join_command(node: &TestServer, uses: usize) -> Vec<String> {
    let command = node.cli(&["cluster", "token", "--uses", &uses.to_string()]).stdout;
    let mut words = command.split_whitespace();
    assert_eq!(words.next(), Some("sterna"), "not a sterna command: {command}");
    words.map(str::to_owned).collect()
}

/// Runs a command that must fail, and returns its output.
pub fn refused(node: &TestServer, arguments: &[&str]) -> String {
    programs::run(&mut node.command(arguments)).failed().all()
}
