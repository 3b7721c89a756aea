//! Opens the stores of a node: metadata, bodies, mailboxes, queue and directory.

use std::sync::Arc;

use anyhow::{Context, bail};
use sterna_gateway_delivery::backup_mx::PrimaryStores;
use sterna_node_config::{Config, LiveConfig, body_storage, cluster_key};
use sterna_storage_auxiliary::certificates::CertificateStore;
use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Problem};
use sterna_storage_directory::{Directory, LeaseCheck};
use sterna_storage_groupware::GroupwareStore;
use sterna_storage_kv::{CommonFormat, Database};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_transfer::migrate::online::OnlineMove;
use sterna_storage_transfer::migrate::{MigrationState, exclude_older_releases, identity, standing};
use sterna_storage_types::{ClusterKey, Error, boxed};

use crate::earlier_installation::check_single_server;
use crate::engines::Engines;
use crate::{ClusterFolder, ClusterNode, Identity, upgrade_gate};

/// Part size for writing a large body to a local folder, in octets. Parts are small because each upload holds
/// two of them in memory, and a folder, unlike a bucket, has no minimum part size.
pub const FOLDER_UPLOAD_PART_OCTETS: usize = 512 * 1024;

/// All stores of a node.
#[derive(Clone)]
pub struct Stores {
    /// Database of mailboxes, bodies and queue.
    pub mail_db: Database,
    /// Database of the directory. Without a Raft cluster, this is the same database as `mail_db`.
    pub directory_db: Database,
    /// Message bodies.
    pub bodies: BodyStore,
    /// Mailboxes.
    pub mail: MailStore,
    /// Queued messages.
    pub queue: Queue,
    /// Domains, accounts, aliases.
    pub directory: Directory,
    /// TLS certificates that are ordered through ACME.
    pub certificates: CertificateStore,
    /// What the spam filter has learned.
    pub spam: SpamStore,
    /// The key that all these stores share.
    pub cluster_key: ClusterKey,
    /// Present if `metadata.move_to` is set.
    pub moving: Option<OnlineMove>,
}

#[boxed]
impl Stores {
    /// Opens all stores, and recovers the state that the previous run left behind.
    pub async fn open(live: &LiveConfig, metadata: Metadata) -> anyhow::Result<Self> {
        let config = &*live.current();
        refuse_to_serve(config, &metadata.database).await?;
        let bodies = open_bodies(config, &metadata).await.context("opening the bodies")?;
        if metadata.database.is_external() {
            // No handshake keeps a node that has missed the upgrade from such a database.
            exclude_older_releases(&metadata.database).await?;
        }
        // The body store has checked the newest key.
        cluster_key::record_older_keys(&config.server.data.join("cluster.key"), &metadata.cluster_key);
        let lease_check = metadata.lease_check.clone();
        let Metadata {
            database,
            config: config_database,
            cluster_key,
            sole_node: is_alone,
            node,
            moving,
            ..
        } = metadata;
        let node_id = node.map(|identity| identity.node.0);
        let certificates = CertificateStore::new(database.clone(), cluster_key.clone(), node_id, is_alone);
        let settings = MailStoreConfig {
            single_node: is_alone,
            index_cache_octets: config.search.cache_octets,
            has_documents: sterna_node_mailbox::search::has_documents,
            describe_email: Some(sterna_node_mailbox::email_facts::describe),
            has_index: config.search.index,
            shares_across_domains: config.sharing.across_domains,
            ..MailStoreConfig::default()
        };
        let mail = MailStore::new(database.clone(), bodies.clone(), settings);
        let settings = QueueConfig { single_node: is_alone, ..QueueConfig::default() };
        let queue =
            Queue::open(database.clone(), bodies.clone(), settings).await.context("opening the queue")?;
        // Check for a migration again, now that the queue has registered this process. If a migration looked
        // for running servers before that registration, it did not see this server. But a migration records
        // its state in the same transaction in which it last looks for servers, so this check detects the
        // migration.
        refuse_to_serve(config, &database).await?;
        let directory =
            Directory::open_with(config_database.clone(), live.map(Config::directory_config)).await;
        let directory = directory.context("opening the directory")?.with_cluster_key(cluster_key.clone());
        let directory = directory.with_lease_check(lease_check);
        mail.use_groups_of(directory.clone());
        mail.serve_calls();
        Ok(Self {
            spam: SpamStore::new(database.clone(), config_database.clone(), cluster_key.clone()),
            mail_db: database,
            directory_db: config_database,
            bodies,
            mail,
            queue,
            directory,
            certificates,
            cluster_key,
            moving,
        })
    }

    /// Returns the store of calendars and address books.
    pub fn groupware(&self) -> GroupwareStore {
        GroupwareStore::new(self.mail.clone(), self.cluster_key.clone())
    }

    /// Returns the stores to which a backup MX hands over the mail that it holds.
    pub fn for_hand_over(&self) -> PrimaryStores {
        let Self { mail_db: database, bodies, queue, mail, directory, .. } = self.clone();
        PrimaryStores { database, bodies, queue, mail, directory }
    }

    /// Creates stores with metadata in memory and bodies in `folder`.
    #[cfg(any(test, feature = "testing"))]
    pub async fn in_memory(folder: &std::path::Path) -> Self {
        let database = Database::new(sterna_storage_kv::MemoryEngine::new());
        let objects = BodyStore::local_folder(folder).await.expect("a folder");
        let (key, settings) = (ClusterKey::random(), BodyStoreConfig::default());
        let certificates = CertificateStore::new(database.clone(), key.clone(), None, true);
        let bodies = BodyStore::open(database.clone(), objects, key.clone(), settings).await.expect("opens");
        let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
        let queue =
            Queue::open(database.clone(), bodies.clone(), QueueConfig::default()).await.expect("opens");
        let directory = Directory::open(database.clone()).await.expect("opens").with_cluster_key(key.clone());
        mail.use_groups_of(directory.clone());
        let directory_db = database.clone();
        Self {
            spam: SpamStore::new(database.clone(), database.clone(), key.clone()),
            directory_db,
            mail_db: database,
            bodies,
            mail,
            queue,
            directory,
            certificates,
            cluster_key: key,
            moving: None,
        }
    }
}

/// Opened metadata engine.
pub struct Metadata {
    database: Database,
    config: Database,
    /// Encrypts the keys of message bodies.
    cluster_key: ClusterKey,
    /// Whether no other process uses the database.
    sole_node: bool,
    /// Cluster and node number; `None` without a cluster.
    node: Option<Identity>,
    moving: Option<OnlineMove>,
    lease_check: Option<LeaseCheck>,
}

#[boxed]
impl Metadata {
    /// Opens the directory for reading the cluster's settings, on which the other stores depend.
    pub async fn directory(&self) -> sterna_storage_types::Result<Directory> {
        Ok(Directory::open(self.config.clone()).await?.with_cluster_key(self.cluster_key.clone()))
    }

    /// Opens the databases of the configured engine. In a Raft cluster, waits for a quorum first.
    pub async fn open(config: &Config, cluster: Option<&Arc<ClusterNode>>) -> anyhow::Result<Self> {
        if let Some(cluster) = cluster {
            cluster.wait_for_quorum().await.context("connecting to the cluster")?;
            cluster.follow_lease().await;
            let database = cluster.mail_database();
            let config = cluster.config_database();
            let cluster_key = cluster.registrar().cluster_key().clone();
            let node = Some(cluster.identity());
            return Ok(Self {
                database,
                config,
                cluster_key,
                sole_node: false,
                node,
                moving: cluster.engines.moving.clone(),
                lease_check: cluster.lease_check(),
            });
        }
        if let Some(credentials) = ClusterFolder::below(&config.server.data).credentials()? {
            let identity = credentials.facts.identity;
            bail!(
                "this machine is a node of a cluster ({identity}), as the folder `cluster` in its data folder says: \
                 metadata.engine must be \"raft\", or \"foundationdb\" with cluster.listen"
            );
        }
        check_single_server(config).await?;
        let engines = Engines::open(config, None).await.context("opening the metadata")?;
        engines.switch_if_arrived().await;
        engines.mail.read_version().await.context("opening the metadata")?;
        let sole_node = config.metadata.is_alone();
        let formats = if sole_node { CommonFormat::single_node() } else { CommonFormat::without_node_list() };
        let database = Database::shared(engines.mail, formats.clone());
        if !sole_node {
            upgrade_gate::pass(&database, None).await?;
        }
        let key_file = config.server.data.join("cluster.key");
        if !key_file.exists() && identity(&database).await?.is_some() {
            if !database.is_external() {
                bail!("{} is missing: put your newest copy of it back", key_file.display());
            }
            bail!(
                "FoundationDB has an installation under metadata.prefix: copy its cluster.key to {}",
                key_file.display()
            );
        }
        let cluster_key = cluster_key::load_or_create(&key_file);
        let cluster_key = cluster_key.context("reading cluster.key")?;
        let moving = engines.moving;
        if let Some(moving) = &moving {
            moving.settle_at_start().await.context("ending an interrupted switch of the metadata")?;
        }
        let config =
            if moving.is_some() { Database::shared(engines.config, formats) } else { database.clone() };
        Ok(Self { config, database, cluster_key, sole_node, node: None, moving, lease_check: None })
    }
}

/// Opens the FoundationDB database or the local one in the data folder. Not used with the engine `raft`.
#[boxed]
pub async fn open_database(config: &Config) -> sterna_storage_types::Result<Database> {
    let engine = Engines::open_one(&config.metadata, &config.server.data, None).await?.mail;
    engine.read_version().await?;
    Ok(if engine.is_external() {
        Database::shared(engine, CommonFormat::without_node_list())
    } else {
        Database::new(engine)
    })
}

/// Opens the storage for message bodies. If the bucket is unavailable, startup continues and the bucket is
/// checked later. An error that only an operator can fix, such as wrong credentials, aborts the startup.
async fn open_bodies(config: &Config, metadata: &Metadata) -> anyhow::Result<BodyStore> {
    let mut settings = BodyStoreConfig {
        single_node: metadata.sole_node,
        new_owner_id: metadata.node.map(|identity| identity.cluster.0),
        disk_cache: config.bodies.disk_cache(&config.server.data),
        ..config.body_store()
    };
    if config.bodies.bucket().is_none() {
        settings.part_octets = FOLDER_UPLOAD_PART_OCTETS;
    }
    let bucket = body_storage::open(config, metadata.sole_node).await?;
    let key = metadata.cluster_key.clone();
    let bodies = BodyStore::open(metadata.database.clone(), bucket, key, settings).await?;
    match bodies.check_bucket().await {
        Ok(Some(report)) => tracing::info!(?report, "bucket check passed"),
        Ok(None) => {}
        Err(error @ (Error::Unavailable(_) | Error::DiskFull(_))) => {
            // Meaning: the bucket does not answer or refuses writes. Mail is accepted and needs space on the
            // disk.
            // Remedy: read the reason: [outage or wrong
            // setting](docs/operate/bucket.md#when-the-bucket-is-unavailable).
            tracing::warn!(%error, "bucket unavailable: new mail is stored with the metadata, the bucket is checked again later");
        }
        Err(error) => return Err(error.into()),
    }
    if !bodies.bucket().is_shared() {
        report_lost_folder(config, &bodies).await;
    }
    Ok(bodies)
}

/// Logs an error if the folder of bodies within the data folder, which has no marker, has lost its files. The server
/// starts all the same, because new mail does not need them.
async fn report_lost_folder(config: &Config, bodies: &BodyStore) {
    let folder = config.bodies.folder(&config.server.data);
    let has_files =
        |name: &str| std::fs::read_dir(folder.join(name)).is_ok_and(|mut files| files.next().is_some());
    if has_files("bodies") || has_files("segments") {
        return;
    }
    let Ok(sample) = bodies.verify_sample().await else { return };
    if sample.problems.iter().any(|problem| matches!(problem, Problem::Damaged { .. })) {
        // Meaning: the folder was deleted, left out of a copy, or is not mounted.
        // Remedy: stop the server, and [put the files back](docs/operate/damage.md#if-a-store-does-not-open).
        tracing::error!(folder = %folder.display(), "folder of bodies missing or empty: stored messages cannot be read");
    }
}

/// Returns an error if no server may run on this installation. That is the case if the installation was
/// migrated elsewhere, or if it is the target of an unfinished migration.
async fn refuse_to_serve(config: &Config, database: &Database) -> anyhow::Result<()> {
    match standing(database).await? {
        MigrationState::Active => Ok(()),
        MigrationState::Moving if config.metadata.move_to.is_some() => Ok(()),
        MigrationState::Moving => {
            bail!("the metadata is being moved: set metadata.move_to to the destination of `sterna move`")
        }
        MigrationState::Retired(to) => bail!(
            "this installation has moved to {to}: start the server there. After `sterna move`, set metadata.engine \
             and metadata.prefix accordingly. After `sterna migrate`, `sterna migrate --undo` goes back"
        ),
        MigrationState::Incomplete => {
            bail!(
                "the migration into this installation is unfinished: repeat the command that began it, \
                 `sterna backup restore --all` or `sterna migrate`. Until `sterna move` \
                 has switched, metadata.engine and metadata.prefix must name the old database"
            )
        }
    }
}
