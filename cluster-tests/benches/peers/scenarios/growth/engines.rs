//! The same mail to three nodes on Raft, and to three on the FoundationDB that `FDB_CLUSTER_FILE` names.

use anyhow::{Result, ensure};
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::server::TestServer;
use sterna_fdb_server::TestDatabase;

use super::load::{CpuMeter, checking, record, send, smtp};
use crate::scenarios::BenchContext;
use crate::server::create_users;

const USERS: usize = 32;
const MESSAGES_PER_USER: usize = 60;

pub(crate) fn measure(context: &mut BenchContext<'_>) -> Result<()> {
    ensure!(TestDatabase::is_real(), "growth-engines needs FDB_CLUSTER_FILE");
    let messages = USERS * MESSAGES_PER_USER;
    for (is_raft, rate, cpu) in [(true, "raft-smtp", "raft-smtp-cpu"), (false, "fdb-smtp", "fdb-smtp-cpu")] {
        let bodies = tempfile::tempdir()?;
        let (mut options, _names) = checking();
        options.settings += &format!("[bodies]\nfolder = {:?}\n", bodies.path());
        let start = if is_raft { TestCluster::start_with } else { TestCluster::on_foundationdb };
        let cluster = start(&[], &options);
        create_users(&cluster.nodes[0], USERS)?;
        let nodes = CpuMeter::start(cluster.nodes.iter().map(TestServer::pid));
        let database = CpuMeter::start(database_processes()?);
        let seconds = send(context, 0..USERS, MESSAGES_PER_USER, |user| smtp(&cluster.nodes[user % 3]))?;
        record(context, rate, messages as f64 / seconds);
        record(context, cpu, nodes.per_message(messages).iter().sum());
        if !is_raft {
            record(context, "fdb-server-cpu", database.per_message(messages).iter().sum());
        }
    }
    Ok(())
}

/// Returns the processes of FoundationDB on this machine.
fn database_processes() -> Result<Vec<u32>> {
    let pids =
        std::fs::read_dir("/proc")?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    Ok(pids
        .filter(|pid| std::fs::read(format!("/proc/{pid}/comm")).is_ok_and(|name| name == b"fdbserver\n"))
        .collect())
}
