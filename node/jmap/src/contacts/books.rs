//! `AddressBook/get`, `AddressBook/changes` and `AddressBook/set` (RFC 9610 §2).

use serde_json::Value;
use sterna_node_groupware::{CollectionKind, Deletion, Level, Sending};
use sterna_storage_mail::mailstore::Rights;

use crate::collections::changes::of_collections;
use crate::collections::get::CollectionType;
use crate::collections::sharing::MAY_DELETE;
use crate::protocol::error::MethodResult;
use crate::protocol::error_type::ErrorType;
use crate::request::{Request, arguments};

pub(super) const KIND: CollectionKind = CollectionKind::AddressBook;

const ADDRESS_BOOK: CollectionType = CollectionType {
    kind: KIND,
    rights: &[
        ("mayRead", Level::Read.rights()),
        ("mayWrite", Level::Write.rights()),
        ("mayShare", Level::Read.rights().union(Rights::ADMINISTER)),
        ("mayDelete", MAY_DELETE),
    ],
    own_properties: &[],
    not_empty: ErrorType::AddressBookHasContents,
};

pub(crate) async fn get(request: &Request<'_>, given: Value) -> MethodResult {
    ADDRESS_BOOK.get(request, given).await
}

pub(crate) async fn changes(request: &Request<'_>, given: Value) -> MethodResult {
    of_collections(request, KIND, given).await
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let deletion = match arguments(given["onDestroyRemoveContents"].clone())? {
        Some(true) => Deletion::WithObjects(Sending::Nothing),
        _ => Deletion::IfEmpty,
    };
    ADDRESS_BOOK.set(request, given, deletion).await
}
