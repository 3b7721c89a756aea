//! What each operation does with the data of a table.
//!
//! Some variants occur in several fates. `By` names the function that handles the table. `Derived` names the table,
//! as in its declaration, that this one follows: the code that writes that table writes this one too. `Dropped` gives the
//! reason why the operation may lose the data. What people have entered is kept or `Reported` instead.

use bytes::Bytes;
use futures::future::BoxFuture;
use sterna_storage_types::{ClusterKey, Result};

use super::facts::ReadFacts;
use crate::transaction::Transaction;

/// The fate of a table in every operation.
#[derive(Debug, Clone, Copy)]
pub struct Fates {
    /// In a backup, and so in the restore of a whole installation.
    pub backup: Backup,
    /// In the migration to another engine.
    pub migration: Migration,
    /// In the restore of one account from a backup.
    pub restore: Restore,
    /// In the merge of a former primary region.
    pub merge: Merge,
    /// When its owner is deleted for good.
    pub deletion: Deletion,
    /// When an account is deleted so that it can be undeleted, and then is.
    pub undelete: Undelete,
    /// When an account gets another address, in its domain or in another.
    pub rename: Rename,
    /// In `sterna export`, of an account's mail or of the directory.
    pub export: Export,
    /// In a rotation of the cluster key.
    pub rotation: Rotation,
}

/// The fate in a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backup {
    /// The backup has all pairs.
    Copied,
    /// It has none, for this reason.
    Dropped(&'static str),
}

/// The fate in the migration to another engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Migration {
    /// All pairs are copied.
    Copied,
    /// They are copied if the nodes keep running. The migration of a stopped installation drops them, for this reason.
    OnlyLive(&'static str),
    /// None is copied, for this reason.
    Dropped(&'static str),
}

/// The fate in the restore of one account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restore {
    /// The table has nothing of an account.
    Unaffected,
    /// The account's pairs are copied unchanged, under its new id.
    Copied,
    /// This function restores them.
    By(&'static str),
    /// The table follows this one.
    Derived(&'static str),
    /// They cannot return, for this reason, and the restore names what is missing.
    Reported(&'static str),
    /// The account's pairs do not return, for this reason.
    Dropped(&'static str),
}

/// The fate of what a former primary region has changed.
#[derive(Debug, Clone, Copy)]
pub enum Merge {
    /// These facts are compared. The store's `Merger` applies what needs no operator, and the rest is reported.
    Applied(ReadFacts),
    /// These facts are compared, and each change is reported.
    Reported(ReadFacts),
    /// This function merges the table.
    By(&'static str),
    /// The table follows this one.
    Derived(&'static str),
    /// The changes are lost without a report, for this reason.
    Dropped(&'static str),
}

/// The fate when the owner is deleted for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deletion {
    /// The installation owns the table.
    Unaffected,
    /// The keys that begin with the owner are cleared.
    Cleared,
    /// This function deletes the owner's pairs.
    By(&'static str),
    /// The table follows this one.
    Derived(&'static str),
    /// The pairs stay until what the text says.
    Expires(&'static str),
    /// They stay for ever, for this reason.
    Kept(&'static str),
}

/// The fate while a deleted account can be undeleted, and after the undelete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undelete {
    /// The pairs stay as they are.
    Kept,
    /// The deletion clears the keys that begin with the account, for this reason.
    Cleared(&'static str),
    /// This function brings the account's pairs back.
    By(&'static str),
    /// The table follows this one.
    Derived(&'static str),
    /// The deletion removes them in another way, and they do not return, for this reason.
    Dropped(&'static str),
}

/// The fate when an account gets another address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rename {
    /// The pairs stay as they are.
    Kept,
    /// This function changes them.
    By(&'static str),
    /// The table follows this one.
    Derived(&'static str),
    /// The account loses them, for this reason.
    Dropped(&'static str),
}

/// The fate in an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Export {
    /// The table has nothing that a user or an administrator has given.
    Internal,
    /// The export of an account has it.
    Mail,
    /// The export of the directory has it.
    Directory,
    /// No export has it, for this reason, and the export names what is missing.
    Reported(&'static str),
    /// No export has it, for this reason.
    Dropped(&'static str),
}

/// The fate in a rotation of the cluster key.
#[derive(Debug, Clone, Copy)]
pub enum Rotation {
    /// Nothing in the table is encrypted with the cluster key, or with a key that it protects.
    Plain,
    /// [`reseal`](crate::reseal::reseal) passes each pair to this function.
    Resealed(Reseal),
    /// This function rotates it.
    By(&'static str),
    /// It stays encrypted with a key from this table.
    Derived(&'static str),
}

/// Encrypts the secrets in a value with the newest cluster key. Returns `None` if the value needs no change.
pub type Reseal = for<'a> fn(Sealed<'a>) -> BoxFuture<'a, Result<Option<Bytes>>>;

/// A pair that may have encrypted secrets.
pub struct Sealed<'a> {
    /// The transaction that has read the pair, and that writes the new value.
    pub tx: &'a mut Transaction,
    /// The rotated key.
    pub cluster_key: &'a ClusterKey,
    /// The pair's key.
    pub key: &'a [u8],
    /// Its value.
    pub value: &'a [u8],
}
