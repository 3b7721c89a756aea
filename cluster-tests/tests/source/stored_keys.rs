//! Checks that keys are built and parsed only through declared tables (invariant I12).

use super::source_rules::{offenders, sources};

/// Files and folders that may start a `KeyWriter` or `KeyReader`. A `Part` of a key only continues one.
const RAW_KEYS: &[&str] =
    &["storage/kv/src/lsm/fuzzing.rs", "storage/kv/src/table/", "storage/kv/src/testing/tables.rs"];

#[test]
fn keys_come_from_declared_tables() {
    let raw = sources(&["storage", "gateway", "node"])
        .into_iter()
        .filter(|(_, text)| text.contains("KeyWriter::") || text.contains("KeyReader::"));
    let raw: Vec<String> = raw.map(|(path, _)| path).collect();
    let unknown = raw.iter().filter(|path| !RAW_KEYS.iter().any(|known| path.starts_with(known)));
    offenders(
        unknown.map(|path| format!("{path}: builds or parses a key by hand; declare it with `tables!`")),
    );
    let idle = RAW_KEYS.iter().filter(|known| !raw.iter().any(|path| path.starts_with(*known)));
    offenders(idle.map(|known| format!("{known}: needs no exception in RAW_KEYS")));
}
