//! Backups in another bucket or folder.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_types::Address;

use super::statistics::LastBackupView;
use super::text_schemas::AddressText;

/// The backups of this installation.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct BackupsView {
    /// Name of the folder or bucket.
    pub store: String,
    /// Why the last backup failed; absent if it succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailedBackupView>,
    /// Whether the last backup is good and recent, as in the statistics.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<LastBackupView>,
    /// All complete backups, oldest first.
    pub items: Vec<StoredBackupView>,
    /// Times of all restore points, oldest first, in milliseconds since 1970.
    pub restore_points: Vec<i64>,
    /// The restore of this installation, if that has opened the service before the bodies were copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreProgressView>,
}

/// How far the nodes have copied the bodies from a backup.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RestoreProgressView {
    /// Time of the backup or restore point, in milliseconds since 1970.
    pub at: i64,
    /// Number of all objects.
    pub objects: u64,
    /// Number of objects that are still to be copied.
    pub remaining_objects: u64,
    /// Whether the restore has ended. Until then, no backup is made.
    pub complete: bool,
}

/// A failed attempt.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct FailedBackupView {
    /// When it failed, in milliseconds since 1970.
    pub at: i64,
    /// Why it failed.
    pub reason: String,
}

/// A complete backup.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct StoredBackupView {
    /// Point in time that the backup captures, in milliseconds since 1970.
    pub at: i64,
    /// `good`, `incomplete` or `damaged`. A backup is `incomplete` if message bodies were already missing or
    /// damaged when it was made. It is `damaged` if the list of its contents cannot be read, or if it has
    /// `damaged_objects`.
    pub state: String,
    /// Number of accounts.
    pub accounts: u64,
    /// Number of messages.
    pub messages: u64,
    /// Size of all data that the backup needs, including data that it shares with other backups.
    pub octets: u64,
    /// Size of the data that this backup added.
    pub written_octets: u64,
    /// How long the backup took.
    pub seconds: u64,
    /// Whether all metadata was read at one point in time. If not, mail that was moved or delivered during
    /// the backup may be missing.
    pub exact: bool,
    /// Number of message body objects that were already missing or damaged when the backup was made.
    pub missing_objects: u64,
    /// Number of its objects that a verification or a scrub has found damaged or missing. The rest can be restored.
    pub damaged_objects: u64,
}

/// Result of verifying the backups.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct BackupVerificationView {
    /// Backups verified.
    pub backups: u64,
    /// Pieces of metadata read.
    pub pieces: u64,
    /// Number of message body objects that were checked.
    pub objects: u64,
    /// Size of these objects.
    pub octets: u64,
    /// Manifests and pieces of metadata without a spare. They are no problems: Sterna 1.0 writes no spares.
    pub missing_spares: u64,
    /// Number of problems found.
    pub problem_count: u64,
    /// The problems that were found first. The list may be shorter than `problem_count`.
    pub problems: Vec<BackupProblemView>,
}

/// A damaged or missing object.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct BackupProblemView {
    /// Time of the earliest backup that needs the object, in milliseconds since 1970.
    pub at: i64,
    /// What is damaged.
    pub problem: String,
}

/// What to restore.
#[derive(Debug, Serialize, Deserialize, clap::Args, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreQuery {
    /// Account to restore. If it was deleted, it is created again with its password, settings and aliases.
    #[schemars(with = "AddressText")]
    #[arg(long, required = false)]
    pub account: Address,
    /// The existing account of the same domain that receives the data. Needed if another account has taken the address.
    #[serde(default)]
    #[schemars(with = "Option<AddressText>")]
    #[arg(long, value_name = "ADDRESS")]
    pub to: Option<Address>,
    /// Only this mailbox and those below it, such as `INBOX` or `Work/2026`.
    #[arg(long)]
    pub folder: Option<String>,
    /// Only the message with this Message-ID.
    #[arg(long = "message", value_name = "MESSAGE-ID")]
    pub message_id: Option<String>,
    /// Use the last backup or restore point made at or before this time, in milliseconds since 1970.
    /// Default: the newest backup.
    #[arg(skip)]
    pub at: Option<i64>,
    /// Restore below this mailbox, such as `Restored`. All messages are then restored, not only missing ones.
    #[arg(long, value_name = "MAILBOX")]
    pub into: Option<String>,
    /// Also restore what was erased by a purge, to undo a mistake.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[arg(skip)]
    pub skip_erasures: bool,
}

/// Result of a restore.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RestoredView {
    /// Time of the backup or restore point that was used, in milliseconds since 1970.
    pub at: i64,
    /// Whether a restore point was used.
    pub restore_point: bool,
    /// Without `at`: time of the newest restore point, if it is later than the backup, in milliseconds since 1970.
    pub later_point: Option<i64>,
    /// Whether metadata of the backup was damaged, and was read from its spare.
    pub used_spare: bool,
    /// Whether the backup can lack mail that was moved or delivered while it ran.
    pub inexact: bool,
    /// Whether the account had been deleted and the restore created it again.
    pub account_created: bool,
    /// Whether that account is suspended.
    pub account_suspended: bool,
    /// Whether that account has no password, because the one in the backup was changed or removed since.
    pub password_removed: bool,
    /// Whether its mail filter is inactive, because it may have been withdrawn since the backup.
    pub script_inactive: bool,
    /// What that account had in the backup and has not got back, in English; absent if there is nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// The account's legal holds, and an erasure that was undone, in English; absent if there is nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds_and_erasures: Vec<String>,
    /// Why the messages that the account still had could not all be checked for damage; absent if they were.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_failure: Option<String>,
    /// Messages restored.
    pub restored: u64,
    /// Messages that were left out because they were recalled.
    pub recalled: u64,
    /// Events, tasks and contacts restored.
    pub objects_restored: u64,
    /// Those that cannot be read in the backup, or for which the account has no room.
    pub objects_failed: u64,
    /// The mailboxes.
    pub mailboxes: Vec<RestoredMailboxView>,
}

/// A mailbox after a restore.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RestoredMailboxView {
    /// Its name.
    pub name: String,
    /// Messages restored.
    pub restored: u64,
    /// Messages that were skipped because the account already had them.
    pub present: u64,
    /// Messages that could not be read from the backup.
    pub unreadable: u64,
    /// Messages that were left out because they were recalled.
    pub recalled: u64,
}

/// Options of a backup.
#[derive(Debug, Default, Serialize, Deserialize, clap::Args, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BackupQuery {
    /// Accept an empty folder or bucket, even though it held backups before.
    #[arg(long)]
    pub new_target: bool,
    /// First end a restore that serves early. What its backup lacks is then lost. Must be the number of objects that are left.
    #[arg(long, value_name = "NUMBER")]
    pub give_up_objects: Option<u64>,
}

/// Options of a verification.
#[derive(Debug, Default, Serialize, Deserialize, clap::Args, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct VerifyBackupsQuery {
    /// Check only the existence and length of message bodies.
    #[arg(long)]
    pub quick: bool,
}
