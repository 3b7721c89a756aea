//! Finds out whether a silent cluster has another version than the client libraries.

use std::time::Duration;

use ::foundationdb::Database;
use serde_json::Value;

/// The client library reports its status without asking the cluster.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns a text that names both versions, if no client library fits the cluster.
pub(super) async fn mismatch(database: &Database) -> Option<String> {
    let status = tokio::time::timeout(STATUS_TIMEOUT, database.get_client_status()).await.ok()?.ok()?;
    let status: Value = serde_json::from_slice(&status).ok()?;
    let listed = |name: &str| status[name].as_array().into_iter().flatten().filter_map(release);
    // With several libraries, the status names the cluster's protocol and all libraries.
    let cluster = release(&status).or_else(|| listed("Connections").next())?;
    let mut clients: Vec<String> = listed("AvailableClients").collect();
    if clients.is_empty() {
        let api = ::foundationdb::api::get_max_api_version();
        clients.push(format!("{}.{}", api / 100, api / 10 % 10));
    }
    (!clients.contains(&cluster)).then(|| {
        format!(
            "FoundationDB has version {cluster}, but the client library has version {}: install the library of \
             {cluster}, or add it to metadata.client_library_folder",
            clients.join(" and ")
        )
    })
}

/// Reads the release from a protocol version such as `fdb00b073000000`.
fn release(status: &Value) -> Option<String> {
    let protocol = u64::from_str_radix(status["ProtocolVersion"].as_str()?, 16).ok()?;
    Some(format!("{}.{}", protocol >> 28 & 0xf, protocol >> 24 & 0xf))
}
