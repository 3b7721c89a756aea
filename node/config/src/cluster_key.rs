//! Loads and saves the cluster key, which protects the keys of all message bodies.

use std::path::Path;
use std::{fs, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_storage_kv::durable_fs;
use sterna_storage_types::ClusterKey;
use zeroize::Zeroizing;

use crate::data_folder;

/// Encodes the key in the format of its file.
pub fn encode(key: &ClusterKey) -> Zeroizing<String> {
    Zeroizing::new(STANDARD.encode(key.to_octets().expose()))
}

/// Saves the key of the cluster that this node joins, or a rotated key. Never drops a key that the file has:
/// fails if the file contains another cluster's key, and leaves a file from a later rotation as it is.
pub fn save(path: &Path, key: &ClusterKey) -> io::Result<()> {
    let known = if path.exists() { Some(load(path)?) } else { None };
    if known.as_ref().is_some_and(|known| known.continues(key)) {
        return Ok(());
    }
    if known.is_none_or(|known| key.continues(&known)) {
        return data_folder::create(path, encode(key).as_bytes());
    }
    let other = format!("{} contains another cluster's key", path.display());
    Err(io::Error::new(io::ErrorKind::AlreadyExists, other))
}

/// Loads the cluster key (base64 of 32 octets, and of 32 more for each rotation), or creates one. No
/// message body can be decrypted without the key,
/// and anyone with the key and the bodies can read all mail.
pub fn load_or_create(path: &Path) -> io::Result<ClusterKey> {
    match load(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let key = ClusterKey::random();
            save(path, &key)?;
            Ok(key)
        }
        known => known,
    }
}

/// Loads the cluster key. Nodes of a cluster never create a new one.
pub fn load(path: &Path) -> io::Result<ClusterKey> {
    let text = Zeroizing::new(fs::read_to_string(path)?);
    // The process that created the file may have been killed before it synced the folder that contains the
    // file.
    durable_fs::sync_folder(durable_fs::parent(path))?;
    let reason = "not a cluster key: expected base64 of 32 octets, or of a multiple of 32";
    let invalid = || io::Error::new(io::ErrorKind::InvalidData, reason);
    let octets = Zeroizing::new(STANDARD.decode(text.trim()).map_err(|_| invalid())?);
    ClusterKey::from_octets(&octets).ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_key_is_created_once_never_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cluster.key");
        let key = load_or_create(&path).expect("made");
        assert_eq!(encode(&load_or_create(&path).expect("read")), encode(&key));
        save(&path, &key).expect("saving the same key succeeds");
        assert!(save(&path, &ClusterKey::random()).is_err(), "a different key is refused");
        let rotated = key.rotated().expect("rotates");
        save(&path, &rotated).expect("a rotated key is saved");
        save(&path, &key).expect("an earlier key changes nothing");
        assert_eq!(encode(&load(&path).expect("read")), encode(&rotated));
        fs::write(&path, "AAAA").expect("written");
        assert!(load_or_create(&path).is_err());
        assert_eq!(fs::read_to_string(&path).expect("there"), "AAAA");
    }
}
