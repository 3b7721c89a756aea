//! The tables of calendars and address books. Most are among the account's keys in the subspace `m`, all of which the
//! mail store clears when it purges the account.

use bytes::Bytes;
use sterna_storage_kv::table::{Counter, Fates, Tables, presets};
use sterna_storage_kv::{fates, tables};
use sterna_storage_mail::mailstore::CollectionId;
use sterna_storage_types::{AccountId, DomainId};

use crate::model::{Lane, ObjectId};
use crate::records::{
    CollectionRecord, Digest, Expiring, HomeRecord, LaneRecord, ListingHead, ListingPiece, MemoryRecord,
    ObjectRecord, TaskRecord, TombstoneRecord, VersionRecord,
};
use crate::sealing::{KeysRecord, reseal_keys};

/// The tables of this crate.
pub static ALL: Tables = Tables::Joined(&[&TABLES]);

const GIVEN: Fates = fates! {
    backup: Copied, migration: Copied, restore: By("GroupwareStore::restore"), merge: By("GroupwareStore::merge"),
    deletion: Cleared, undelete: Kept, rename: Kept, export: Mail, rotation: Derived("GROUPWARE_KEYS"),
};
const DELETED: Fates = fates! {
    restore: Dropped("as with mail, what was deleted before the backup does not return"),
    export: Dropped("no file format has earlier versions"),
    ..GIVEN
};
const INDEX: Fates = presets::follows("GROUPWARE_OBJECTS");
const SHARED: Fates =
    fates! { deletion: By("GroupwareStore::delete_keys"), ..presets::follows("GROUPWARE_PIECES") };

tables! {
    /// The encryption keys of an account. They have a prefix of their own, so that a rotation reads nothing else.
    pub(crate) GROUPWARE_KEYS: KeysRecord {
        key: [b"@k", account: AccountId],
        database: Mail, stripe: Subspace, owner: Account,
        deletion: By("GroupwareStore::delete_keys"), rotation: Resealed(reseal_keys),
        ..presets::follows("GROUPWARE_HOMES")
    }
    /// The counters of an account.
    pub(crate) GROUPWARE_HOMES: HomeRecord {
        key: [b"m", account: AccountId, b"ga"],
        database: Mail, stripe: Part("account"), owner: Account,
        export: Internal, rotation: Plain,
        ..GIVEN
    }
    /// A collection.
    pub(crate) COLLECTIONS: CollectionRecord {
        key: [b"m", account: AccountId, b"gc", collection: CollectionId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..GIVEN
    }
    /// A deleted collection. Its properties, objects and indexes stay in their tables until it is purged.
    pub(crate) DELETED_COLLECTIONS: CollectionRecord {
        key: [b"m", account: AccountId, b"gd", collection: CollectionId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..DELETED
    }
    /// The encrypted `PropertiesRecord` of a collection.
    pub(crate) COLLECTION_PROPERTIES: Bytes {
        key: [b"m", account: AccountId, b"ge", collection: CollectionId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..GIVEN
    }
    /// The encrypted `ShareeRecord` that a user has set for another account's collection.
    pub(crate) SHAREE_PROPERTIES: Bytes {
        key: [b"m", account: AccountId, b"gf", sharer: AccountId, collection: CollectionId],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: By("GroupwareStore::restore_sharee_properties"), merge: By("HomeEdit::merge_sharee_properties"),
        export: Reported("the collections belong to other accounts"),
        ..GIVEN
    }
    /// An object.
    pub(crate) GROUPWARE_OBJECTS: ObjectRecord {
        key: [b"m", account: AccountId, b"go", object: ObjectId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..GIVEN
    }
    /// An encrypted piece of an object, a version or a task; or the `Layout` of one that has shared lines.
    pub(crate) GROUPWARE_PIECES: Bytes {
        key: [b"m", account: AccountId, b"gp", content: u64, piece: u16],
        database: Mail, stripe: Part("account"), owner: Account,
        ..GIVEN
    }
    /// An encrypted piece of a line that the copies of a meeting share. Its key is in their layouts.
    pub(crate) SHARED_PIECES: Bytes {
        key: [b"@sp", line: Digest, piece: u16],
        database: Mail, stripe: Subspace, owner: Account,
        rotation: Derived("GROUPWARE_KEYS"),
        ..SHARED
    }
    /// The objects and versions that have a shared line.
    pub(crate) SHARED_HOLDERS: () {
        key: [b"@sh", line: Digest, account: AccountId, content: u64],
        database: Mail, stripe: Subspace, owner: Account,
        ..SHARED
    }
    /// The same by account, with the size of the line. The pairs outlast those that the mail store purges.
    pub(crate) SHARED_HOLDINGS: u64 {
        key: [b"@sa", account: AccountId, content: u64, line: Digest],
        database: Mail, stripe: Subspace, owner: Account,
        ..SHARED
    }
    /// The id of the object with a name.
    pub(crate) OBJECT_NAMES: u64 {
        key: [b"m", account: AccountId, b"gn", collection: CollectionId, name: Digest],
        database: Mail, stripe: Part("account"), owner: Account,
        ..INDEX
    }
    /// The objects with a UID.
    pub(crate) OBJECT_UIDS: () {
        key: [b"m", account: AccountId, b"gu", uid: Digest, collection: CollectionId, object: ObjectId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..INDEX
    }
    /// The start of each object, by its class of duration and its end.
    pub(crate) OBJECT_TIMES: u64 {
        key: [b"m", account: AccountId, b"gt", collection: CollectionId, class: u8, end: u64, object: ObjectId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..INDEX
    }
    /// The id of each object, by its last change. This and the tombstones are the change log.
    pub(crate) OBJECT_CHANGES: u64 {
        key: [b"m", account: AccountId, b"gl", collection: CollectionId, sequence: u64],
        database: Mail, stripe: Part("account"), owner: Account,
        ..INDEX
    }
    /// The names that objects have left.
    pub(crate) OBJECT_TOMBSTONES: TombstoneRecord {
        key: [b"m", account: AccountId, b"gx", collection: CollectionId, sequence: u64],
        database: Mail, stripe: Part("account"), owner: Account,
        rotation: Derived("GROUPWARE_KEYS"),
        ..INDEX
    }
    /// The history: deleted and overwritten objects.
    pub(crate) OBJECT_VERSIONS: VersionRecord {
        key: [b"m", account: AccountId, b"gv", sequence: u64],
        database: Mail, stripe: Part("account"), owner: Account,
        ..DELETED
    }
    /// What an account remembers about a meeting.
    pub(crate) MEETING_MEMORIES: MemoryRecord {
        key: [b"m", account: AccountId, b"gm", uid: Digest],
        database: Mail, stripe: Part("account"), owner: Account,
        export: Internal,
        ..GIVEN
    }
    /// The outbox: what an account's meetings have yet to send or to take in.
    pub(crate) SCHEDULING_TASKS: TaskRecord {
        key: [b"m", account: AccountId, b"gs", lane: Lane, sequence: u64],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("a restore sends nothing"), merge: By("GroupwareStore::merge"),
        rotation: Derived("GROUPWARE_KEYS"),
        ..presets::TASK
    }
    /// The head of the numbered changes of a domain's own address book.
    pub(crate) LISTING_HEADS: ListingHead {
        key: [b"@h", domain: DomainId],
        database: Mail, stripe: Subspace, owner: Domain,
        deletion: By("GroupwareStore::delete_listing"),
        ..presets::INTERNAL
    }
    /// Its cards, without their content.
    pub(crate) LISTING_PIECES: ListingPiece {
        key: [b"@j", domain: DomainId, piece: u16],
        database: Mail, stripe: Subspace, owner: Domain,
        deletion: By("GroupwareStore::delete_listing"),
        ..presets::INTERNAL
    }
    /// When the installation was last restored from a backup, in milliseconds since 1970.
    pub(crate) INSTALLATION_RESTORED: Counter {
        key: [b"@r"],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
    /// The lanes of the outbox that have tasks.
    pub(crate) SCHEDULING_LANES: LaneRecord {
        key: [b"@l", account: AccountId, lane: Lane],
        database: Mail, stripe: Subspace, owner: Account,
        ..presets::TASK
    }
    /// The accounts in which something expires before a day of the store clock.
    pub(crate) GROUPWARE_PURGES: () {
        key: [b"@p", day: u32, account: AccountId, expiring: Expiring],
        database: Mail, stripe: Subspace, owner: Account,
        ..presets::TASK
    }
}
