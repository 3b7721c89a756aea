//! Makes the data of a server older. The store clock ignores the wall clock, and no command sets it.

use std::time::Duration;

use sterna_storage_kv::{Database, LocalConfig, LocalEngine};

use crate::server::TestServer;

/// Sets the store clock of a stopped server ahead. The server must use the local engine.
pub fn advance(server: &TestServer, by: Duration) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let path = server.data().join("metadata");
        let engine = LocalEngine::open(LocalConfig { path, ..LocalConfig::default() }).await.expect("opens");
        let database = Database::new(engine);
        database.advance_clock(by).await.expect("committed");
        database.close().await;
    });
}

/// Stops a server, lets these days pass, and starts it again.
pub fn pass_days(server: &mut TestServer, days: u64) {
    server.stop();
    advance(server, Duration::from_hours(24 * days));
    server.run();
}
