//! Demo of a three-node cluster: one node accepts a message and is killed, then the message is read from
//! another node.

use std::time::{Duration, Instant};

use anyhow::Context as _;

use super::company::{Outside, fill};
use super::environment::{DemoServer, Folder, People, Ports};
use super::keyboard::Keys;
use super::s3::{self, Bucket};
use super::server::{Server, cli};
use super::single::create_accounts;
use super::terminal::{Screen, duration};
use super::{certificates, instructions, mail};

/// Maximum time to wait for the remaining nodes to serve the message after a node was killed.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between attempts to read the message.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);
/// Number of nodes. The cluster tolerates the loss of any one of them.
const NODES: usize = 3;

/// Runs the demo of a cluster. Returns when the user ends the demo, or on an error.
pub(super) async fn run(folder: &Folder, screen: Screen, servers: &mut Vec<Server>) -> anyhow::Result<()> {
    let begin = Instant::now();
    screen.title("Sterna demo: a cluster of three nodes")?;
    screen.line(format_args!("  data folders  {}/node1 to node{NODES}", folder.path.display()))?;
    let bucket = Bucket::start(&folder.path.join("bucket")).await?;
    screen.line(format_args!("  S3 service    {} (in this process)", bucket.endpoint))?;
    let outside = Outside::start().await?;
    let demo_servers = configure_nodes(folder, &bucket, &outside)?;
    form(&demo_servers, screen, servers).await?;
    create_accounts(&demo_servers[0], screen).await?;
    fill(&demo_servers[0], screen).await?;
    screen.title("Ann sends to Bob on node 1: SMTP submission over TLS")?;
    mail::send(&demo_servers[0], screen).await?;
    kill_node(0, &demo_servers, screen, servers).await?;
    instructions::commands(&demo_servers[1], screen)?;
    instructions::settings(&demo_servers[1], screen)?;
    instructions::console(&demo_servers[1], screen)?;
    instructions::webmail(&demo_servers[1], screen)?;
    screen.title(format_args!("Ready in {}", duration(begin.elapsed())))?;
    let mut keys = Keys::new();
    let mut down = 0;
    loop {
        screen.line("Press k to start the node that is down and kill the next one, Ctrl-C to end.")?;
        if !keys.want_another().await {
            return Ok(());
        }
        let took;
        (servers[down], took) = Server::start(&demo_servers[down]).await?;
        screen.title(format_args!("Node {} is back in {}", down + 1, duration(took)))?;
        down = (down + 1) % NODES;
        kill_node(down, &demo_servers, screen, servers).await?;
    }
}

/// Writes the configuration of each node.
fn configure_nodes(folder: &Folder, bucket: &Bucket, outside: &Outside) -> anyhow::Result<Vec<DemoServer>> {
    let people = People::new();
    let certificates = certificates::generate()?;
    // Keeps the ports bound until all nodes have their ports, so that no two nodes get the same port.
    let mut held = Vec::new();
    let configure = |number| {
        let ports = Ports::free(&mut held)?;
        let port = ports.cluster;
        let more = format!(
            "[metadata]\nengine = \"raft\"\n\
             [cluster]\nlisten = [\"127.0.0.1:{port}\"]\naddress = \"127.0.0.1:{port}\"\n\
             [bodies]\nstore = \"s3\"\nbucket = \"{}\"\nendpoint = \"{}\"\nplain_http = true\n{}",
            s3::NAME,
            bucket.endpoint,
            outside.settings(),
        );
        let folder = folder.path.join(format!("node{number}"));
        let mut demo_server = DemoServer::set(&folder, ports, people.clone(), &certificates, &more)?;
        demo_server.environment = vec![
            ("AWS_ACCESS_KEY_ID", bucket.access_key.clone()),
            ("AWS_SECRET_ACCESS_KEY", bucket.secret_key.clone()),
        ];
        Ok(demo_server)
    };
    (1..=NODES).map(configure).collect()
}

/// Creates the cluster on the first node. The other nodes join the cluster and become voters.
async fn form(demo_servers: &[DemoServer], screen: Screen, servers: &mut Vec<Server>) -> anyhow::Result<()> {
    screen.title("Creating a cluster, joining it")?;
    let say = |number, command: &str| screen.line(format_args!("  node{number}$ sterna {command}"));
    say(1, "cluster init")?;
    cli(&demo_servers[0], &["cluster", "init"], "").await?;
    servers.push(started(1, &demo_servers[0], screen).await?);
    let token = format!("cluster token --uses {}", NODES - 1);
    say(1, &token)?;
    let join = cli(&demo_servers[0], &token.split(' ').collect::<Vec<_>>(), "").await?;
    let join = join
        .trim()
        .strip_prefix("sterna ")
        .context("no join command in the output of `sterna cluster token`")?;
    for (number, demo_server) in (2..).zip(&demo_servers[1..]) {
        say(number, join)?;
        cli(demo_server, &join.split(' ').collect::<Vec<_>>(), "").await?;
        servers.push(started(number, demo_server, screen).await?);
        let add = format!("cluster add {number}");
        say(1, &add)?;
        cli(&demo_servers[0], &add.split(' ').collect::<Vec<_>>(), "").await?;
    }
    say(1, "cluster status")?;
    let status = cli(&demo_servers[0], &["cluster", "status"], "").await?;
    Ok(status.lines().try_for_each(|line| screen.line(format_args!("  {line}")))?)
}

async fn started(number: usize, demo_server: &DemoServer, screen: Screen) -> anyhow::Result<Server> {
    let (server, took) = Server::start(demo_server).await?;
    screen.line(format_args!("  node {number} started in {}", duration(took)))?;
    Ok(server)
}

/// Kills a node and reads the message on the next one.
async fn kill_node(
    number: usize,
    demo_servers: &[DemoServer],
    screen: Screen,
    servers: &mut [Server],
) -> anyhow::Result<()> {
    servers[number].kill().await?;
    let killed = Instant::now();
    let next = (number + 1) % NODES;
    screen.title(format_args!("Node {} is killed (SIGKILL); Bob reads on node {}", number + 1, next + 1))?;
    while let Err(error) = mail::read(&demo_servers[next], None).await {
        if killed.elapsed() > TIMEOUT {
            return Err(error.context("cannot read the message on the next node"));
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
    screen.line(format_args!("  it answers {} after the kill", duration(killed.elapsed())))?;
    mail::read(&demo_servers[next], Some(screen)).await.map(drop)
}
