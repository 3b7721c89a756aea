//! Keys of the spam filter. Those that begin with `d S` are in the directory's database.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyWriter};
use sterna_storage_types::{AccountId, DomainId};

use super::records::{ExampleClass, Mark, Owner};

/// Kinds of an owner's knowledge.
pub(super) const CONTACTS: u8 = b'c';
pub(super) const LISTS: u8 = b'l';
pub(super) const MODEL: u8 = b'm';
pub(super) const REPUTATION: u8 = b'r';

fn with_owner(key: KeyWriter, owner: Owner) -> KeyWriter {
    match owner {
        Owner::Account(account) => key.u8(b'a').u64(account.0),
        Owner::Domain(domain) => key.u8(b'd').u64(domain.0),
    }
}

fn in_directory() -> KeyWriter {
    KeyWriter::new(subspace::DIRECTORY).u8(b'S')
}

/// `d S k domain`: the encryption keys of a domain.
pub(super) fn domain_keys(domain: DomainId) -> Bytes {
    in_directory().u8(b'k').u64(domain.0).finish()
}

pub(super) fn all_domain_keys() -> KeyRange {
    KeyRange::prefix(&in_directory().u8(b'k').finish())
}

/// `d S owner kind number`: a part of an owner's knowledge.
pub(super) fn knowledge(owner: Owner, kind: u8, number: u8) -> Bytes {
    with_owner(in_directory(), owner).u8(kind).u8(number).finish()
}

pub(super) fn knowledge_of_kind(owner: Owner, kind: u8) -> KeyRange {
    KeyRange::prefix(&with_owner(in_directory(), owner).u8(kind).finish())
}

pub(super) fn all_knowledge(owner: Owner) -> KeyRange {
    KeyRange::prefix(&with_owner(in_directory(), owner).finish())
}

fn in_mail(owner: Owner) -> KeyWriter {
    with_owner(KeyWriter::new(subspace::SPAM), owner)
}

/// `n owner`: all that the owner has in the mail database.
pub(super) fn all_examples(owner: Owner) -> KeyRange {
    KeyRange::prefix(&in_mail(owner).finish())
}

/// `n a account i class`: the list of an account's examples.
pub(super) fn index(account: AccountId, class: ExampleClass) -> Bytes {
    in_mail(Owner::Account(account)).u8(b'i').u8(class as u8).finish()
}

/// `n a account x id`: the features of an example.
pub(super) fn example(account: AccountId, id: Mark) -> Bytes {
    in_mail(Owner::Account(account)).u8(b'x').fixed(&id.0).finish()
}

/// `n a account m`: the moves that are not learned yet.
pub(super) fn moves(account: AccountId) -> Bytes {
    in_mail(Owner::Account(account)).u8(b'm').finish()
}

/// `n d domain c`: the accounts from which a domain has learned.
pub(super) fn contributors(domain: DomainId) -> Bytes {
    in_mail(Owner::Domain(domain)).u8(b'c').finish()
}

/// `n t`: the beginning of the keys of tasks.
pub(super) fn tasks() -> KeyWriter {
    KeyWriter::new(subspace::SPAM).u8(b't')
}
