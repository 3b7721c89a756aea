//! The tables of the spam filter. A value of the type `Bytes` is encrypted, and bound to its key (`sealing`).

use bytes::Bytes;
use sterna_storage_kv::mark::Token;
use sterna_storage_kv::table::facts::whole_value;
use sterna_storage_kv::table::{Counter, Fates, Prefix, presets};
use sterna_storage_kv::{KeyRange, fates, key_part, tables};
use sterna_storage_types::{AccountId, DomainId};

use super::records::{
    Contributors, ExampleClass, KeysRecord, Mark, MovesRecord, OriginRecord, Owner, TaskKind,
};

/// An account that moves to another domain keeps its records, and the keys of its former domain stay for them.
const LEARNED: Fates = fates! {
    backup: Copied, migration: Copied, restore: By("SpamStore::restore"),
    merge: Dropped("the filter learns it by itself, and goes on learning in the promoted region"),
    deletion: Cleared, undelete: Kept, rename: Kept, export: Internal, rotation: Derived("SPAM_KEYS"),
};
const EXAMPLES: Fates =
    fates! { merge: Dropped("`sterna spam learn` takes examples from the merged mail"), ..LEARNED };
/// A restore adds the examples, from which these are trained anew.
const TRAINED_FOR_ACCOUNT: Fates = fates! { restore: Derived("SPAM_EXAMPLES"), ..LEARNED };
const TRAINED_FOR_DOMAIN: Fates = fates! { restore: Unaffected, ..LEARNED };

key_part!(Mark([u8; 8]));
key_part!(ExampleClass { Good, Junk, Sent });
key_part!(TaskKind { Moves, Account, Domain, Imports });

tables! {
    /// The encryption keys of a domain.
    pub(crate) SPAM_KEYS: KeysRecord {
        key: [b"dSk", domain: DomainId],
        database: Config, stripe: Subspace, owner: Domain,
        merge: Dropped("no record that a newer key has encrypted is merged"),
        deletion: By("SpamStore::delete"), rotation: By("SpamStore::renew_keys"),
        ..TRAINED_FOR_DOMAIN
    }
    /// A part of an account's contacts, as a `ContactsRecord`.
    pub(crate) SPAM_CONTACTS: Bytes {
        key: [b"dSa", account: AccountId, b"c", number: u8],
        database: Config, stripe: Subspace, owner: Account,
        ..LEARNED
    }
    /// The `SenderLists` of an account.
    pub(crate) SENDER_LISTS: Bytes {
        key: [b"dSa", account: AccountId, b"l\0"],
        database: Config, stripe: Subspace, owner: Account,
        merge: Applied(whole_value), deletion: By("SpamStore::delete"),
        export: Mail,
        ..LEARNED
    }
    /// The model of an account.
    pub(crate) ACCOUNT_MODELS: Bytes {
        key: [b"dSa", account: AccountId, b"m", number: u8],
        database: Config, stripe: Subspace, owner: Account,
        ..TRAINED_FOR_ACCOUNT
    }
    /// The `Reputation` of senders for an account.
    pub(crate) ACCOUNT_REPUTATIONS: Bytes {
        key: [b"dSa", account: AccountId, b"r\0"],
        database: Config, stripe: Subspace, owner: Account,
        ..TRAINED_FOR_ACCOUNT
    }
    /// The models of a domain.
    pub(crate) DOMAIN_MODELS: Bytes {
        key: [b"dSd", domain: DomainId, b"m", number: u8],
        database: Config, stripe: Subspace, owner: Domain,
        ..TRAINED_FOR_DOMAIN
    }
    /// The `Reputation` of senders for a domain.
    pub(crate) DOMAIN_REPUTATIONS: Bytes {
        key: [b"dSd", domain: DomainId, b"r\0"],
        database: Config, stripe: Subspace, owner: Domain,
        ..TRAINED_FOR_DOMAIN
    }
    /// An account's examples of one class, as an `IndexRecord`. Their deletion makes the domain unlearn them.
    pub(crate) SPAM_EXAMPLES: Bytes {
        key: [b"na", account: AccountId, b"i", class: ExampleClass],
        database: Mail, stripe: Part("account"), owner: Account,
        deletion: By("SpamStore::delete_examples"),
        ..EXAMPLES
    }
    /// The features of an example.
    pub(crate) SPAM_FEATURES: Bytes {
        key: [b"na", account: AccountId, b"x", id: Mark],
        database: Mail, stripe: Part("account"), owner: Account,
        ..EXAMPLES
    }
    /// The message of an example. Those of earlier releases get the record at their first review.
    pub(crate) SPAM_ORIGINS: OriginRecord {
        key: [b"na", account: AccountId, b"o", id: Mark],
        database: Mail, stripe: Part("account"), owner: Account,
        rotation: Plain,
        ..EXAMPLES
    }
    /// The moves that an account has not learned yet.
    pub(crate) SPAM_MOVES: MovesRecord {
        key: [b"na", account: AccountId, b"m"],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("restored messages have other UIDs"), rotation: Plain,
        ..EXAMPLES
    }
    /// The accounts from which a domain has learned.
    pub(crate) SPAM_CONTRIBUTORS: Contributors {
        key: [b"nd", domain: DomainId, b"c"],
        database: Mail, stripe: Kind, owner: Domain,
        deletion: Cleared,
        ..presets::INTERNAL
    }
    /// The learning that an account has caused. Each task is a key of its own, so accounts never write the same key.
    /// The token of an import begins with a time: see `SpamStore::add_import`.
    pub(crate) SPAM_TASKS: Token {
        key: [b"nt", kind: TaskKind, domain: DomainId, account: AccountId],
        database: Mail, stripe: Kind, owner: Account,
        ..presets::TASK
    }
    /// The senders that a purged account allowed and blocked last, as an `AllowedRecord`.
    pub(crate) LAST_ALLOWED_SENDERS: Bytes {
        key: [b"nl", account: AccountId],
        database: Mail, stripe: Kind, owner: Account,
        restore: Dropped("only a purged account has one"), merge: Dropped("without it, a restore allows no sender"),
        deletion: Kept("it restricts a restore from any backup, and has only encrypted digests"),
        ..LEARNED
    }
    /// How often an account's filter was made to forget. A restore compares it with the backup's number.
    pub(crate) SPAM_RESETS: Counter {
        key: [b"nf", account: AccountId],
        database: Mail, stripe: Kind, owner: Account,
        restore: Dropped("it describes the account with the old id"),
        deletion: Kept("it restricts a restore from any backup, and has only a number"),
        ..presets::INTERNAL
    }
}

/// Begins the keys of an owner's models.
pub(super) fn models_of(owner: Owner) -> Prefix<(u8,), Bytes> {
    match owner {
        Owner::Account(account) => ACCOUNT_MODELS.of(account),
        Owner::Domain(domain) => DOMAIN_MODELS.of(domain),
    }
}

/// Returns the key of an owner's reputation of senders.
pub(super) fn reputation_of(owner: Owner) -> Bytes {
    match owner {
        Owner::Account(account) => ACCOUNT_REPUTATIONS.key(account),
        Owner::Domain(domain) => DOMAIN_REPUTATIONS.key(domain),
    }
}

/// Returns the keys of all that an owner has in the directory's database, except for a domain's encryption keys.
pub(super) fn knowledge_of(owner: Owner) -> KeyRange {
    match owner {
        Owner::Account(account) => ACCOUNT_MODELS.prefix().sharing(account),
        Owner::Domain(domain) => DOMAIN_MODELS.prefix().sharing(domain),
    }
}

/// Returns the keys of an account's examples and moves, or of a domain's contributors.
pub(super) fn examples_of(owner: Owner) -> KeyRange {
    match owner {
        Owner::Account(account) => SPAM_EXAMPLES.prefix().sharing(account),
        Owner::Domain(domain) => SPAM_CONTRIBUTORS.prefix().sharing(domain),
    }
}
