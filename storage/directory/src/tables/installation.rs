//! The directory's tables that belong to no account or domain.

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::whole_value;
use sterna_storage_kv::table::{Fates, Sealed, Text, presets};
use sterna_storage_kv::{Versionstamp, tables};
use sterna_storage_types::{Result, boxed};

use crate::records::{Change, ConfigRevisionRecord, DeviceRecord, SettingsRecord};

/// Only running processes need the change log, and its versionstamps are valid only in one database.
const LOG: Fates = presets::OF_DATABASE;

tables! {
    /// The default domain and the postmaster.
    pub(crate) SETTINGS: SettingsRecord {
        key: [b"ds"],
        database: Config, stripe: Subspace, owner: Installation,
        merge: Reported(whole_value), export: Directory,
        ..presets::INTERNAL
    }
    /// The newest revisions of the cluster's configuration.
    pub(crate) CONFIG_REVISIONS: ConfigRevisionRecord {
        key: [b"d5", number: u64],
        database: Config, stripe: Subspace, owner: Installation,
        merge: By("ConfigurationMerge::run"), rotation: Resealed(reseal_revision),
        export: Dropped("it has secrets; `sterna config get` shows the other values"),
        ..presets::INTERNAL
    }
    /// What `sterna apply` has applied last. The keys have only digests, and none of a password. They outlast the
    /// deletion or rename of an account and the deletion of its domain, so that no file brings the account back.
    pub(crate) APPLIED_FINGERPRINTS: () {
        key: [b"d7", set: Text, fingerprint: Text],
        database: Config, stripe: Subspace, owner: Installation,
        merge: Dropped("the next `sterna apply` repeats what only the former region has applied"),
        ..presets::INTERNAL
    }
    /// The account of a declared device, by a digest of its network and of the address in its declaration. It outlasts
    /// the account, so that no later account at that address gets the device.
    pub(crate) DEVICE_ACCOUNTS: DeviceRecord {
        key: [b"dKd", declaration: Text],
        database: Config, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The first id that is not reserved yet.
    pub(crate) NEXT_ID: u64 {
        key: [b"di"],
        database: Config, stripe: Subspace, owner: Installation,
        merge: Dropped("the promoted region has skipped the ids of the former one"),
        ..presets::INTERNAL
    }
    /// The secret for tokens in outgoing mail; see `Directory::mail_secret`.
    pub(crate) MAIL_SECRET: Bytes {
        key: [b"dk"],
        database: Config, stripe: Subspace, owner: Installation,
        merge: Dropped("it never changes, and a second one could not replace the first"),
        ..presets::INTERNAL
    }
    /// The change log.
    pub(crate) DIRECTORY_LOG: Change {
        key: [b"dl", stamp: Versionstamp],
        database: Config, stripe: Subspace, owner: Installation,
        ..LOG
    }
    /// The versionstamp of the last entry that was trimmed from the log.
    pub(crate) DIRECTORY_LOG_START: Bytes {
        key: [b"dt"],
        database: Config, stripe: Subspace, owner: Installation,
        ..LOG
    }
    /// The versionstamp of the latest change. Every node watches this key.
    pub(crate) LATEST_CHANGE: Bytes {
        key: [b"dv"],
        database: Config, stripe: Subspace, owner: Installation,
        ..LOG
    }
}

#[boxed]
async fn reseal_revision(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
    // No command deletes a damaged revision, so it must not stop a rotation.
    let Ok(mut record) = ConfigRevisionRecord::decode(sealed.value) else { return Ok(None) };
    let context = ConfigRevisionRecord::context(CONFIG_REVISIONS.parse(sealed.key)?);
    Ok(sealed.cluster_key.reseal(&context, &mut record.sealed).then(|| record.encode()))
}
