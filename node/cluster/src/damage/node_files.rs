//! Repairs the small files outside the stores (`docs/develop/decisions.md#spare-files`). All functions block.

use std::fs;
use std::path::Path;

use sterna_node_config::cluster_key;
use sterna_node_config::data_folder::SPARED;
use sterna_storage_kv::small_files::{self, Checked};
use sterna_storage_kv::spare_copy::{SparedFile, resembles};
use sterna_storage_kv::{checked_file, damage};
use sterna_storage_types::ClusterKey;

use crate::files::ClusterFolder;
use crate::groups::GROUPS;

const KEY: &str = "cluster.key";
const TOKEN: &str = "admin.token";

const SELF_SIGNED: SparedFile = SparedFile {
    is_required: false,
    is_damaged: |found, spare| is_blank(found) || resembles(found, spare),
    ..SPARED
};
/// The files that an operator may replace, or delete in order to get new ones.
const RENEWABLE: [(&str, SparedFile); 3] = [
    (TOKEN, SparedFile { is_damaged: resembles, ..SELF_SIGNED }),
    ("self-signed.key", SELF_SIGNED),
    ("self-signed.pem", SparedFile { mode: 0o644, ..SELF_SIGNED }),
];

/// Restores damaged files from their spare copies, before a start reads them.
pub fn restore_node_files(data: &Path) {
    let cluster = ClusterFolder::below(data);
    cluster.restore();
    let key = data.join(KEY);
    // A folder that was cleared for a new installation must not get the old key back.
    if key.exists() || cluster.has_node() || data.join("metadata").exists() {
        cluster_key::restore(&key);
    }
    // An operator may have erased the token, so the server creates a new one.
    let token = data.join(TOKEN);
    if !token.is_symlink() && fs::read(&token).is_ok_and(|found| is_blank(&found)) {
        let _ = small_files::remove(&token);
    }
    RENEWABLE.iter().for_each(|(name, file)| file.restore(&data.join(name)));
}

/// Scrubs the files and their spare copies. `key` is the one in use.
pub(super) fn scrub(data: &Path, key: &ClusterKey) -> Checked {
    let mut checked = ClusterFolder::below(data).scrub();
    checked.insert(data.join(KEY), cluster_key::scrub(&data.join(KEY), key));
    for (name, file) in RENEWABLE {
        let is_text =
            |found: &[u8]| !found.is_empty() && !found.contains(&0) && str::from_utf8(found).is_ok();
        checked.insert(data.join(name), file.scrub(&data.join(name), &is_text));
    }
    delete_damaged_notes(data, "-position");
    delete_damaged_notes(&data.join(GROUPS), "-rebuilt");
    checked
}

/// Deletes the damaged files with this suffix. Their readers treat them as missing anyway.
fn delete_damaged_notes(folder: &Path, end: &str) {
    for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        let is_note = path.to_string_lossy().ends_with(end);
        if is_note && checked_file::read(&path).is_err_and(|error| damage::is_damaged_content(&error)) {
            let _ = small_files::remove(&path);
        }
    }
}

fn is_blank(content: &[u8]) -> bool {
    content.iter().all(|octet| *octet == 0)
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Timestamp;

    use super::*;
    use crate::join::bootstrap;

    const SECRET: &str = "Zq3vB8xW1mK5tR7yN0cLpD4hG6sJ9aEuF2iOoT_Xk-U";

    /// Returns the folder of a node that has started once.
    fn node() -> (tempfile::TempDir, ClusterKey) {
        let data = tempfile::tempdir().expect("a folder");
        let address = "one.example:8426".parse().expect("an address");
        bootstrap::init(data.path(), &address, Timestamp::now()).expect("made");
        RENEWABLE.iter().for_each(|(name, _)| fs::write(data.path().join(name), SECRET).expect("written"));
        let key = cluster_key::load(&data.path().join(KEY)).expect("a key");
        assert!(scrub(data.path(), &key).values().all(Option::is_none));
        (data, key)
    }

    #[test]
    #[ignore = "slow: .ci/test runs it"]
    fn start_restores_each_damaged_file() {
        let required = [KEY, "cluster/node.pem", "cluster/authority.pem", "cluster/peers.json"];
        for name in required.into_iter().chain(RENEWABLE.map(|(name, _)| name)) {
            // The self-signed files share a marker, which the deletion of one removes.
            let (data, _) = node();
            let path = data.path().join(name);
            let sound = fs::read(&path).expect(name);
            let address = String::from_utf8_lossy(&sound).find("one.example").map_or(0..0, |at| at..at + 16);
            for at in (1..sound.len()).step_by(3).filter(|at| !address.contains(at)) {
                let mut flipped = sound.clone();
                flipped[at] ^= 1;
                for damaged in [&flipped[..], &sound[..at]] {
                    fs::write(&path, damaged).expect("written");
                    restore_node_files(data.path());
                    assert_eq!(fs::read(&path).expect(name), sound, "{name}, offset {at}");
                }
            }
            fs::remove_file(&path).expect("removed");
            restore_node_files(data.path());
            assert_eq!(path.exists(), required.contains(&name), "{name}");
        }
    }

    #[test]
    fn changes_by_operator_stay() {
        let (data, key) = node();
        let peers = data.path().join("cluster/peers.json");
        let edited = fs::read_to_string(&peers).expect("there").replace("one.example", "ond.example");
        fs::write(&peers, &edited).expect("written");
        fs::write(data.path().join(TOKEN), "").expect("written");
        restore_node_files(data.path());
        assert!(!data.path().join(TOKEN).exists() && !data.path().join("admin.token.spare").exists());
        scrub(data.path(), &key);
        fs::remove_file(&peers).expect("removed");
        restore_node_files(data.path());
        assert_eq!(fs::read_to_string(&peers).expect("restored"), edited);
        fs::remove_dir_all(data.path().join("cluster")).expect("removed");
        fs::remove_file(data.path().join(KEY)).expect("removed");
        restore_node_files(data.path());
        assert!(!data.path().join(KEY).exists());
    }
}
