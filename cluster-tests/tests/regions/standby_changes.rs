//! The standbys change while the primary region does not reach the witness, or a takeover is left unfinished.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};

use serde_json::{Value, json};
use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::cluster::{node, node_behind, refused};
use sterna_cluster_tests::host::{TIMEOUT, free_port, wait_for, wait_within};
use sterna_cluster_tests::network_faults::{LinkFault, Network};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::TestServer;

use super::backup_mx::{found, join, status};
use super::pair::{Places, await_copies, is_primary, send};
use super::witness::await_obstacle;

/// Place of the witness in the network. Each node's place is its number.
const WITNESS: usize = 0;

/// The links of the primary region that a test can cut. Each connection through a proxy costs CPU time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Proxies {
    None,
    ToWitness,
    All,
}

struct World {
    network: Network,
    proxies: Proxies,
    /// The witness's address.
    listen: SocketAddr,
    witness: Background,
    places: Places,
}

impl World {
    /// Starts the witness, node 1 as the primary region, and node 2 as its standby.
    fn start(proxies: Proxies) -> (Self, TestServer, TestServer) {
        let places = Places::new();
        let network = Network::default();
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let world = Self { network, proxies, listen, witness: places.start_witness(listen, &[]), places };
        let mut south = world.prepare(1, "south");
        found(&mut south);
        world.network.set_process(1, south.pid());
        let north = world.add_standby(2, &south);
        world.await_named(&json!([2]));
        (world, south, north)
    }

    fn prepare(&self, number: usize, region: &str) -> TestServer {
        let mut options = self.places.options(region);
        let mut witness = self.listen;
        if number == 1 && self.proxies != Proxies::None {
            witness.set_port(self.network.add_proxy(WITNESS, witness.port()));
        }
        self.places.add_witness(&mut options, witness, 120);
        match self.proxies {
            Proxies::All => node_behind(&options, |port| self.network.add_proxy(number, port)),
            _ => node(&options),
        }
    }

    fn add_standby(&self, number: usize, south: &TestServer) -> TestServer {
        let mut standby = self.prepare(number, "north");
        join(&mut standby, south);
        self.network.set_process(number, standby.pid());
        await_copies(&standby);
        standby
    }

    fn cut(&self, one: usize, other: usize) {
        self.network.trouble(one, other, LinkFault::Cut);
        self.network.trouble(other, one, LinkFault::Cut);
    }

    /// Returns the witness's file, and its content.
    fn ledgers(&self) -> Option<(std::path::PathBuf, Value)> {
        let files = fs::read_dir(self.places.path("witness")).ok()?.flatten().map(|file| file.path());
        let mut files = files.filter(|file| file.extension().is_some_and(|it| it == "json"));
        let file = files.next()?;
        let content = serde_json::from_slice(&fs::read(&file).ok()?).ok()?;
        Some((file, content))
    }

    fn await_named(&self, standbys: &Value) {
        wait_for("the witness to know the standbys", || {
            let (_, ledgers) = self.ledgers()?;
            let ledger = ledgers.as_object()?.values().next()?;
            (ledger["epoch"] == 0 && ledger["successors"] == *standbys).then_some(())
        });
    }

    /// Leaves the witness as it is after it has granted a takeover to node 2.
    fn grant_takeover(&mut self) {
        self.witness.kill();
        let (file, mut ledgers) = self.ledgers().expect("the witness's file");
        for ledger in ledgers.as_object_mut().expect("clusters").values_mut() {
            *ledger = json!({ "epoch": 1, "successor": 2, "successors": [] });
        }
        fs::write(file, ledgers.to_string()).expect("a writable folder");
        self.witness = self.places.start_witness(self.listen, &[]);
    }
}

#[test]
fn removing_cut_off_standby_leaves_one_primary() {
    let (world, south, north) = World::start(Proxies::All);
    world.cut(1, WITNESS);
    world.cut(1, 2);
    let removal = run(&mut south.command(&["cluster", "remove", "--yes", "2"]));
    wait_within(2 * TIMEOUT, "the takeover", || is_primary(&north).then_some(()));
    send(&north, "north").expect("accepted");
    assert!(send(&south, "south").is_err(), "two regions acknowledge mail");
    let shown = removal.failed().all();
    assert!(shown.contains("the witness does not answer"), "{shown}");
}

#[test]
fn new_standbys_cannot_outvote_the_named_one() {
    let (world, south, mut named) = World::start(Proxies::ToWitness);
    world.cut(1, WITNESS);
    let _new = [3, 4].map(|number| world.add_standby(number, &south));
    // The primary region cannot tell this from a cut link, behind which node 2 would take over alone.
    named.kill();
    wait_for("the lease to run out", || (!is_primary(&south)).then_some(()));
    let shown = refused(&south, &["cluster", "remove", "--yes", "2"]);
    assert!(shown.contains("the witness does not answer"), "{shown}");

    world.network.heal();
    wait_for("the witness's lease", || send(&south, "again").ok());
    south.cli(&["cluster", "remove", "--yes", "2"]);
    world.await_named(&json!([3, 4]));
}

#[test]
fn unfinished_takeover_does_not_depose_serving_region() {
    let (mut world, south, mut winner) = World::start(Proxies::None);
    let others = [3, 4].map(|number| world.add_standby(number, &south));
    world.await_named(&json!([2, 3, 4]));
    winner.kill();
    world.grant_takeover();
    await_obstacle(&others[0], "the witness has given the primary role to node 2");

    winner.launch();
    world.await_named(&json!([2, 3, 4]));
    wait_for("failover to work again", || status(&others[0])["failover"]["obstacle"].is_null().then_some(()));
    assert!(!winner.log().contains("promoting this region"), "{}", winner.log());
    wait_for("the same primary region", || send(&south, "still south").ok().filter(|_| is_primary(&south)));
}

#[test]
fn unfinished_takeover_resumes_if_primary_stays_lost() {
    let (mut world, mut south, mut winner) = World::start(Proxies::None);
    south.kill();
    winner.kill();
    world.grant_takeover();
    winner.launch();
    wait_within(2 * TIMEOUT, "the takeover", || is_primary(&winner).then_some(()));
}

#[test]
fn standby_takes_over_during_interrupted_switch() {
    let (world, mut south, north) = World::start(Proxies::None);
    send(&south, "long").expect("accepted");
    await_copies(&north);
    // A node that does not pause keeps the switch undecided.
    let mut options = world.places.options("north");
    options.cluster = "region = \"north\"\n".into();
    let mut slow = node(&options);
    join(&mut slow, &south);
    let mut command = Background::start(&mut south.command(&["region", "switch"]), &world.places.path(""));
    let has = |node: &TestServer, line: &str| node.log().contains(line).then_some(());
    wait_for("the switch", || has(&south, "switch of the primary region begun"));
    slow.kill();
    wait_for("the pause", || has(&north, "waiting for the switch of the primary region"));
    south.kill();
    command.kill();

    wait_within(3 * TIMEOUT, "the takeover", || is_primary(&north).then_some(()));
    super::pair::await_subjects(&north, &["long"]);
    south.launch();
    super::promotion::await_merge(&south);
    await_copies(&south);
}
