//! Loads and saves the cluster key, which protects the keys of all message bodies.

use std::path::Path;
use std::{fs, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sterna_storage_kv::durable_fs;
use sterna_storage_types::Secret;
use zeroize::Zeroizing;

use crate::data_folder;

/// Encodes the key in the format of its file.
pub fn encode(key: &Secret<[u8; 32]>) -> Zeroizing<String> {
    Zeroizing::new(STANDARD.encode(key.expose()))
}

/// Saves the key of the cluster that this node joins. Fails if the file contains another key.
pub fn save(path: &Path, key: &Secret<[u8; 32]>) -> io::Result<()> {
    if !path.exists() {
        return data_folder::create(path, encode(key).as_bytes());
    }
    if load(path)?.expose() == key.expose() {
        return Ok(());
    }
    let other = format!("{} contains another cluster's key", path.display());
    Err(io::Error::new(io::ErrorKind::AlreadyExists, other))
}

/// Loads the cluster key (base64 of 32 octets), or creates one. No message body can be decrypted without the
/// key, and anyone with the key and the bodies can read all mail.
pub fn load_or_create(path: &Path) -> io::Result<Secret<[u8; 32]>> {
    match load(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let key = Secret::new(rand::random());
            save(path, &key)?;
            Ok(key)
        }
        known => known,
    }
}

/// Loads the cluster key. Nodes of a cluster never create a new one.
pub fn load(path: &Path) -> io::Result<Secret<[u8; 32]>> {
    let text = Zeroizing::new(fs::read_to_string(path)?);
    // The process that created the file may have been killed before it synced the folder that contains the
    // file.
    durable_fs::sync_folder(durable_fs::parent(path))?;
    let invalid =
        || io::Error::new(io::ErrorKind::InvalidData, "not a cluster key: expected base64 of 32 octets");
    let octets = Zeroizing::new(STANDARD.decode(text.trim()).map_err(|_| invalid())?);
    Ok(Secret::new(octets.as_slice().try_into().map_err(|_| invalid())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_key_is_created_once_never_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cluster.key");
        let key = load_or_create(&path).expect("made");
        assert_eq!(load_or_create(&path).expect("read").expose(), key.expose());
        save(&path, &key).expect("saving the same key succeeds");
        assert!(save(&path, &Secret::new([1; 32])).is_err(), "a different key is refused");
        fs::write(&path, "AAAA").expect("written");
        assert!(load_or_create(&path).is_err());
        assert_eq!(fs::read_to_string(&path).expect("there"), "AAAA");
    }
}
