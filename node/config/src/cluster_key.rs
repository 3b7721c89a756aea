//! Loads and saves the cluster key, which protects the keys of all message bodies.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustix::fs::Access;
use sterna_storage_kv::durable_fs;
use sterna_storage_kv::spare_copy::{SparedFile, resembles};
use sterna_storage_types::{ClusterKey, Secret};
use zeroize::Zeroizing;

use crate::data_folder;

/// The file beside a rotated key that has its older keys, encrypted with the newest. The stores check only the
/// newest key, and the key's own file must keep the form that all releases read.
const CHECK_FILE: &str = "cluster-key.check";

/// The names of the key's spare copy and its marker, and then that of the key.
pub const FILES: [&str; 3] = ["cluster.key.spare", "cluster.partial", "cluster.key"];

const KEY_FILE: SparedFile = SparedFile { is_damaged, ..data_folder::SPARED };

/// Where `sterna setup` keeps the key. The data folder then has a link to it, and the spare is here too.
pub const OUTSIDE: &str = "/etc/sterna/key/cluster.key";

/// Returns the file that the functions of this module use for `path`. If the process cannot write to [`OUTSIDE`], a
/// new key replaces the link.
fn resolve(path: &Path) -> PathBuf {
    let is_writable = |file: &Path| rustix::fs::access(durable_fs::parent(file), Access::WRITE_OK).is_ok();
    match fs::read_link(path) {
        Ok(target) if target == Path::new(OUTSIDE) && is_writable(&target) => target,
        _ => path.to_owned(),
    }
}

/// Makes `path` a link to [`OUTSIDE`], which need not exist yet.
pub fn link_outside(path: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(OUTSIDE, path)?;
    durable_fs::sync_folder(durable_fs::parent(path))
}

/// Returns whether [`OUTSIDE`] is a place for the key of a restored installation. Without a `given` key, it must have one.
pub fn fits_outside(given: Option<&ClusterKey>) -> bool {
    let file = Path::new(OUTSIDE);
    // The server could not read a file that root has saved.
    let user = rustix::process::geteuid().as_raw();
    let may_save = fs::metadata(durable_fs::parent(file)).is_ok_and(|folder| folder.uid() == user);
    match load(file) {
        Ok(kept) => given.is_none_or(|given| kept.continues(given) || may_save && given.continues(&kept)),
        Err(error) => may_save && given.is_some() && error.kind() == io::ErrorKind::NotFound,
    }
}

/// Encodes the key in the format of its file, which is also the recovery code.
pub fn encode(key: &ClusterKey) -> Zeroizing<String> {
    Zeroizing::new(STANDARD.encode(key.to_octets().expose()))
}

/// Saves the key of the cluster that this node joins, or a rotated key. Never drops a key that the file has:
/// fails if the file contains another cluster's key, and leaves a file from a later rotation as it is.
pub fn save(path: &Path, key: &ClusterKey) -> io::Result<()> {
    let path = &resolve(path);
    let known = if path.exists() { Some(load(path)?) } else { None };
    if known.as_ref().is_some_and(|known| known.continues(key)) {
        return Ok(());
    }
    if known.is_none_or(|known| key.continues(&known)) {
        return KEY_FILE.write(path, encode(key).as_bytes());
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
    let path = &resolve(path);
    let text = Zeroizing::new(fs::read_to_string(path)?);
    // The process that created the file may have been killed before it synced the folder that contains the
    // file.
    durable_fs::sync_folder(durable_fs::parent(path))?;
    let reason = "not a cluster key: expected base64 of 32 octets, or of a multiple of 32";
    let key =
        decode(text.trim().as_bytes()).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, reason))?;
    let octets = key.to_octets();
    if recorded_older_keys(path, &key).is_some_and(|older| !octets.expose().starts_with(older.expose())) {
        let reason = format!(
            "an older key in it differs from {CHECK_FILE}: put your newest copy back, and see \
             docs/operate/damage.md"
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    Ok(key)
}

/// Decodes the content of the file.
pub fn decode(text: &[u8]) -> Option<ClusterKey> {
    ClusterKey::from_octets(&Zeroizing::new(STANDARD.decode(text.trim_ascii()).ok()?))
}

/// Restores a damaged or missing key from its spare copy.
pub fn restore(path: &Path) {
    KEY_FILE.restore(&resolve(path));
}

/// Scrubs the file, its spare copy and its check. `key` is the one in use. Returns what is still wrong.
pub fn scrub(path: &Path, key: &ClusterKey) -> Option<String> {
    record_older_keys(path, key);
    KEY_FILE.scrub(&resolve(path), &|found| {
        decode(found).is_some_and(|found| found.continues(key) || key.continues(&found))
    })
}

/// Returns whether a text is a damaged form of the spare, and no key that an operator has put there. The file has no
/// checksum, but two keys are either equal or unrelated.
fn is_damaged(found: &[u8], spare: &[u8]) -> bool {
    let Some(key) = decode(found) else { return true };
    let [found, spare] = [found.trim_ascii(), spare.trim_ascii()];
    // A cut can leave the form of an earlier key.
    let is_earlier = decode(spare).is_some_and(|later| later.continues(&key));
    if is_earlier { found != spare && spare.starts_with(found) } else { resembles(found, spare) }
}

/// Lets [`load`] notice damage to the older keys in the file at `path`, which contains `key`.
pub fn record_older_keys(path: &Path, key: &ClusterKey) {
    let path = &resolve(path);
    let key = key.snapshot();
    let octets = key.to_octets();
    let older = &octets.expose()[..octets.expose().len() - key.newest().expose().len()];
    if older.is_empty()
        || recorded_older_keys(path, &key).is_some_and(|known| known.expose().as_slice() == older)
    {
        return;
    }
    let sealed = key.seal(CHECK_FILE.as_bytes(), older);
    if let Err(error) = data_folder::create(&path.with_file_name(CHECK_FILE), &sealed) {
        // Meaning: the disk is full or reports errors. The next start might not notice damage to `cluster.key`.
        // Remedy: free space, check the disk.
        tracing::warn!(%error, "cannot write `cluster-key.check`");
    }
}

/// Returns `None` if the record is missing or damaged, or belongs to another key.
fn recorded_older_keys(path: &Path, key: &ClusterKey) -> Option<Secret<Vec<u8>>> {
    let record = fs::read(path.with_file_name(CHECK_FILE)).ok()?;
    // An older key must not open it: a merge of two regions puts their keys into another order.
    ClusterKey::from(key.newest()).open(CHECK_FILE.as_bytes(), &record)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_changed_byte_of_older_keys_is_noticed() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cluster.key");
        let key = ClusterKey::random().rotated().and_then(|key| key.rotated()).expect("rotates");
        record_older_keys(&path, &key);
        for at in 0..64 {
            let mut octets = key.to_octets().expose().clone();
            octets[at] ^= 4;
            fs::write(&path, STANDARD.encode(octets)).expect("written");
            assert!(load(&path).is_err(), "offset {at}");
        }
        for sound in [key.rotated().expect("rotates"), key, ClusterKey::random()] {
            fs::write(&path, encode(&sound).as_bytes()).expect("written");
            load(&path).expect("read");
        }
    }

    #[test]
    fn damaged_key_is_restored_and_replaced_key_stays() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cluster.key");
        let first = ClusterKey::random();
        let key = (0..3).fold(first.snapshot(), |key, _| key.rotated().expect("rotates"));
        let sound = encode(&key).as_bytes().to_vec();
        save(&path, &key).expect("saved");
        assert!(FILES.iter().all(|name| folder.path().join(name).exists()));
        for at in 0..sound.len() {
            let mut flipped = sound.clone();
            flipped[at] ^= 1 << (at % 8);
            for damaged in [&flipped[..], &sound[..at]] {
                fs::write(&path, damaged).expect("written");
                restore(&path);
                assert_eq!(fs::read(&path).expect("there"), sound, "offset {at}");
            }
        }
        for other in [first, key.rotated().expect("rotates"), ClusterKey::random()] {
            fs::write(&path, &sound).expect("written");
            assert_eq!(scrub(&path, &key), None);
            fs::write(&path, format!("{}\n", *encode(&other))).expect("written");
            restore(&path);
            assert_eq!(encode(&load(&path).expect("read")), encode(&other));
        }
        assert!(scrub(&path, &key).is_some(), "the file has another key than the one in use");
    }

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
