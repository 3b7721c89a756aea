//! The folder `cluster` in the data folder. It holds what the node needs in order to start: its certificate
//! and key, the CA certificate, and the last known list of nodes. All files are written atomically, and the lasting
//! ones have a spare copy.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use rcgen::KeyPair;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde::{Deserialize, Serialize};
use sterna_node_config::data_folder::{self, SPARED};
use sterna_storage_kv::small_files::Checked;
use sterna_storage_kv::spare_copy::SparedFile;
use sterna_storage_kv::{DataFormat, durable_fs, release};
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{ClusterId, Fingerprint, NodeAddress, RegionName};
use sterna_storage_types::{Error, Secret, Timestamp};
use zeroize::Zeroizing;

use super::checked_json;
use super::node_table::NodeList;
use super::pki::credentials::NodeCertificate;

/// Maximum size of a file in the folder `cluster`, in octets. If a file is larger, the server fails to start,
/// with an error that names the file.
const CLUSTER_FILE_OCTETS: usize = 1 << 20;

pub(super) const REGIONS: &str = "regions.json";
pub(super) const PROMOTION: &str = "promotion.json";
pub(super) const PAUSED_COPIES: &str = "paused-copies.json";

/// One of these three files.
pub(super) const JSON_FILE: SparedFile =
    SparedFile { is_damaged: checked_json::is_damaged::<serde_json::Value>, ..SPARED };
/// Its checksum leaves out the addresses, so these are parsed.
const PEERS_FILE: SparedFile = SparedFile { is_damaged: checked_json::is_damaged::<StoredNodes>, ..SPARED };

/// Path of the folder `cluster`. Nothing is cached: each method reads from the disk.
#[derive(Debug, Clone)]
pub struct ClusterFolder(PathBuf);

/// Format of `peers.json`.
#[derive(Serialize, Deserialize)]
struct StoredNodes {
    addresses: BTreeMap<u64, NodeAddress>,
    /// The fingerprint of each node's public key. Files of older releases do not contain this field.
    #[serde(default)]
    keys: BTreeMap<u64, String>,
    removed: Vec<u64>,
    #[serde(default)]
    primary_region: Option<RegionName>,
    /// The highest data format that all nodes read. Releases before 1.0 do not write it.
    #[serde(default)]
    data_format: DataFormat,
    /// Version of the program that wrote the file, for error messages.
    #[serde(default)]
    release: Option<String>,
}

impl ClusterFolder {
    /// Returns the folder within the data folder `data`.
    pub fn below(data: &Path) -> Self {
        Self(data.join("cluster"))
    }

    /// Returns the data folder that contains this folder.
    pub(crate) fn data(&self) -> &Path {
        self.0.parent().expect("the folder is below the data folder")
    }

    /// Creates the folder.
    pub fn make(&self) -> io::Result<()> {
        durable_fs::create_folder(&self.0)
    }

    /// The node's certificate and key, in one file so that they always match.
    fn node(&self) -> PathBuf {
        self.0.join("node.pem")
    }

    fn authority(&self) -> PathBuf {
        self.0.join("authority.pem")
    }

    /// The file with the CA key. `sterna cluster init` creates it. At its first start, the node stores the
    /// key in the cluster's database and deletes the file.
    fn authority_key(&self) -> PathBuf {
        self.0.join("authority.key")
    }

    /// The key of a node that is joining.
    fn joining_key(&self) -> PathBuf {
        self.0.join("joining.key")
    }

    /// The file with the id of a cluster that this node is creating.
    fn new_cluster_file(&self) -> PathBuf {
        self.0.join("new-cluster")
    }

    /// The certificate for times at which the one in `node.pem` is not valid yet.
    fn previous(&self) -> PathBuf {
        self.0.join("previous.pem")
    }

    /// Marker file of a node that was removed from its cluster.
    fn removed(&self) -> PathBuf {
        self.0.join("removed")
    }

    /// Marker file of a node whose body store is `standby.bodies`.
    fn promoted(&self) -> PathBuf {
        self.0.join("promoted")
    }

    /// Marker file of a node that has yet to end the browser sessions after `sterna cluster recover`.
    fn recovered(&self) -> PathBuf {
        self.0.join("recovered")
    }

    fn peers(&self) -> PathBuf {
        self.0.join("peers.json")
    }

    /// Returns the files that have a spare copy. No release deletes one of them.
    fn spared(&self) -> impl Iterator<Item = (PathBuf, SparedFile)> {
        let certificates = [self.authority(), self.node(), self.previous()].map(|path| (path, SPARED));
        let regions = [REGIONS, PROMOTION, PAUSED_COPIES].map(|name| (self.file(name), JSON_FILE));
        certificates.into_iter().chain(regions).chain([(self.peers(), PEERS_FILE)])
    }

    /// Restores damaged or missing files from their spare copies.
    pub(crate) fn restore(&self) {
        self.spared().for_each(|(path, file)| file.restore(&path));
    }

    /// Scrubs the files and their spare copies.
    pub(crate) fn scrub(&self) -> Checked {
        let is_sound = |path: &Path, file: &SparedFile, found: &[u8]| match path.extension() {
            Some(extension) if extension == "json" => !(file.is_damaged)(found, &[]),
            _ if path == self.authority() => self.credentials().is_ok(),
            _ => self.load_certificate(path).is_ok(),
        };
        let scrub = |(path, file): (PathBuf, SparedFile)| {
            let fault = file.scrub(&path, &|found| is_sound(&path, &file, found));
            (path, fault)
        };
        self.spared().map(scrub).collect()
    }

    /// Returns whether the folder has a node's certificate.
    pub(crate) fn has_node(&self) -> bool {
        self.node().exists()
    }

    /// Loads the node certificate. Returns `None` if the node belongs to no cluster yet.
    pub fn credentials(&self) -> anyhow::Result<Option<NodeCertificate>> {
        self.load_certificate(&self.node())
    }

    /// Loads the certificate to use at `now`. The latest certificate may not be valid yet if the clock was
    /// ahead at the last renewal. In that case, returns the previous certificate if it is still valid.
    pub fn credentials_at(&self, now: Timestamp) -> anyhow::Result<Option<NodeCertificate>> {
        let credentials = self.credentials()?;
        if credentials.as_ref().is_none_or(|credentials| credentials.facts.from <= now) {
            return Ok(credentials);
        }
        let previous =
            self.load_certificate(&self.previous())?.filter(|previous| previous.facts.is_valid(now));
        Ok(previous.or(credentials))
    }

    fn load_certificate(&self, path: &Path) -> anyhow::Result<Option<NodeCertificate>> {
        let Some(node) = read(path)? else { return Ok(None) };
        let within = || format!("reading {}", path.display());
        let certificate =
            CertificateDer::from_pem_slice(&node).context("no certificate").with_context(within)?;
        let key = PrivateKeyDer::from_pem_slice(&node).context("no private key").with_context(within)?;
        let key = Secret::new(key.secret_der().to_vec());
        let authority = read(&self.authority())?;
        let authority = authority.with_context(|| format!("{} is missing", self.authority().display()))?;
        let authority = CertificateDer::from_pem_slice(&authority)
            .with_context(|| format!("reading {}", self.authority().display()))?;
        let checking = || format!("checking {} against {}", path.display(), self.authority().display());
        Ok(Some(NodeCertificate::new(certificate, key, authority).with_context(checking)?))
    }

    /// Saves the node certificate with its key, replacing the current one.
    pub fn save_certificate(&self, credentials: &NodeCertificate) -> io::Result<()> {
        SPARED.write(&self.authority(), pem("CERTIFICATE", &credentials.authority).as_bytes())?;
        SPARED.write(&self.node(), both(credentials).as_bytes())
    }

    /// Saves the certificate for times at which the latest one is not valid yet.
    pub fn save_previous(&self, credentials: &NodeCertificate) -> io::Result<()> {
        SPARED.write(&self.previous(), both(credentials).as_bytes())
    }

    /// Saves the CA key. It stays on disk until [`ClusterFolder::delete_authority_key`] is called.
    pub fn save_authority_key(&self, key: &Secret<Vec<u8>>) -> io::Result<()> {
        data_folder::create(&self.authority_key(), pem("PRIVATE KEY", key.expose()).as_bytes())
    }

    /// Loads the CA key (PKCS #8); `None` unless this node has just created the cluster.
    pub fn bootstrap_authority_key(&self) -> anyhow::Result<Option<Secret<Vec<u8>>>> {
        let Some(text) = read(&self.authority_key())? else { return Ok(None) };
        let key = PrivateKeyDer::from_pem_slice(&text);
        let key = key.with_context(|| format!("reading {}", self.authority_key().display()))?;
        Ok(Some(Secret::new(key.secret_der().to_vec())))
    }

    /// Deletes the CA key.
    pub fn delete_authority_key(&self) -> io::Result<()> {
        self.delete_file(&self.authority_key())
    }

    /// Loads or creates the key for joining. Repeated join requests use the same key, and so get the same
    /// node number.
    pub fn key_for_joining(&self) -> anyhow::Result<KeyPair> {
        let path = self.joining_key();
        if let Some(text) = read(&path)? {
            let text = std::str::from_utf8(&text).context("not PEM");
            let key = text.and_then(|text| Ok(KeyPair::from_pem(text)?));
            return key.with_context(|| format!("reading {}", path.display()));
        }
        let key = KeyPair::generate()?;
        data_folder::create(&path, Zeroizing::new(key.serialize_pem()).as_bytes())?;
        Ok(key)
    }

    /// Deletes the key for joining.
    pub fn delete_joining_key(&self) -> io::Result<()> {
        self.delete_file(&self.joining_key())
    }

    /// Records that the cluster has removed this node.
    pub fn mark_removed(&self) -> io::Result<()> {
        data_folder::create(&self.removed(), b"")
    }

    /// Records whether `standby.bodies` is the body store from the next start on.
    pub fn set_promoted(&self, is_promoted: bool) -> io::Result<()> {
        if is_promoted {
            data_folder::create(&self.promoted(), b"")
        } else {
            self.delete_file(&self.promoted())
        }
    }

    /// Returns whether `standby.bodies` is the body store.
    pub fn is_promoted(&self) -> bool {
        self.promoted().exists()
    }

    /// Records whether the next start must end all browser sessions and links.
    pub fn set_recovered(&self, is_recovered: bool) -> io::Result<()> {
        if is_recovered {
            data_folder::create(&self.recovered(), b"")
        } else {
            self.delete_file(&self.recovered())
        }
    }

    /// Returns whether this start must end all browser sessions and links.
    pub fn is_recovered(&self) -> bool {
        self.recovered().exists()
    }

    /// Returns whether the cluster has removed this node.
    pub fn is_removed(&self) -> bool {
        self.removed().exists()
    }

    /// Loads the id of the cluster that this node has begun to create.
    pub fn new_cluster(&self) -> anyhow::Result<Option<ClusterId>> {
        let path = self.new_cluster_file();
        let Some(text) = read(&path)? else { return Ok(None) };
        let id = std::str::from_utf8(&text).context("not UTF-8").and_then(|id| Ok(id.trim().parse()?));
        id.map(Some).with_context(|| format!("reading {}", path.display()))
    }

    /// Saves the id of a new cluster. Call this before reserving the bucket for that id, so that a node that
    /// is interrupted while it creates the cluster continues with the same id.
    pub fn save_new_cluster(&self, id: ClusterId) -> io::Result<()> {
        data_folder::create(&self.new_cluster_file(), format!("{id}\n").as_bytes())
    }

    /// Deletes the id that [`Self::save_new_cluster`] has saved.
    pub fn delete_new_cluster(&self) -> io::Result<()> {
        self.delete_file(&self.new_cluster_file())
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(super) fn delete_file(&self, path: &Path) -> io::Result<()> {
        match fs::remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
            Ok(()) => durable_fs::sync_folder(&self.0),
        }
    }

    /// Saves the known nodes for the next start.
    pub fn save_members(&self, members: &NodeList) -> io::Result<()> {
        let addresses = members.addresses.iter().map(|(node, address)| (node.0, address.clone())).collect();
        let keys = members.keys.iter().map(|(node, key)| (node.0, key.to_string())).collect();
        let removed = members.removed.iter().map(|node| node.0).collect();
        let primary_region = members.primary_region.clone();
        let (data_format, release) = (members.data_format, Some(release::VERSION.to_owned()));
        let stored = StoredNodes { addresses, keys, removed, primary_region, data_format, release };
        let text = checked_json::encode(&stored)?;
        PEERS_FILE.write(&self.peers(), &text)
    }

    /// Loads the saved nodes. The list may be outdated, so it counts as incomplete. Fails if the cluster has a data
    /// format that this release cannot read.
    pub fn members(&self) -> anyhow::Result<NodeList> {
        let Some(text) = read(&self.peers())? else { return Ok(NodeList::default()) };
        let within = || format!("reading {}", self.peers().display());
        let written: StoredNodes = checked_json::decode(&text).with_context(within)?;
        let data_format = written.data_format;
        release::check_readable("the data folder", data_format, written.release.as_deref())?;
        let addresses =
            written.addresses.into_iter().map(|(node, address)| (NodeId(node), address)).collect();
        let keys = read_keys(&written.keys).with_context(within)?;
        let removed = written.removed.into_iter().map(NodeId).collect();
        let primary_region = written.primary_region;
        Ok(NodeList { addresses, keys, removed, primary_region, data_format, is_complete: false })
    }
}

/// Parses the nodes' key fingerprints.
pub(super) fn read_keys(keys: &BTreeMap<u64, String>) -> Result<BTreeMap<NodeId, Fingerprint>, Error> {
    keys.iter().map(|(node, key)| Ok((NodeId(*node), key.parse()?))).collect()
}

/// Reads a file. Returns `None` if it does not exist. Fails if the file is larger than
/// `CLUSTER_FILE_OCTETS`.
pub(super) fn read(path: &Path) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
    let within = || format!("reading {}", path.display());
    let file = match fs::File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.with_context(within)?,
    };
    let mut octets = Zeroizing::new(Vec::new());
    file.take(CLUSTER_FILE_OCTETS as u64 + 1).read_to_end(&mut octets).with_context(within)?;
    if octets.len() > CLUSTER_FILE_OCTETS {
        bail!("{} is too long for a cluster file", path.display());
    }
    Ok(Some(octets))
}

/// Encodes a certificate and its key as one PEM text.
fn both(credentials: &NodeCertificate) -> Zeroizing<String> {
    let key = Zeroizing::new(pem("PRIVATE KEY", credentials.key.expose()));
    Zeroizing::new(pem("CERTIFICATE", &credentials.certificate) + &key)
}

/// Encodes DER as PEM (RFC 7468).
fn pem(label: &str, der: &[u8]) -> String {
    use base64::Engine as _;
    let text = Zeroizing::new(base64::engine::general_purpose::STANDARD.encode(der));
    let lines = text.as_bytes().chunks(64).map(String::from_utf8_lossy);
    let body: String = lines.flat_map(|line| [line, "\n".into()]).collect();
    format!("-----BEGIN {label}-----\n{body}-----END {label}-----\n")
}
