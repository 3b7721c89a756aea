//! `SieveScript/get`, `SieveScript/changes`, `SieveScript/query` and `SieveScript/queryChanges` (RFC 9661). These are the
//! scripts that ManageSieve and the console work on.

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_message::collation::unicode_casemap;
use sterna_gateway_sieve::{SIEVE_REDIRECTS, SIEVE_SCRIPT_OCTETS, Script};
use sterna_storage_directory::{ACCOUNT_SCRIPTS, SCRIPT_NAME_CHARACTERS};
use sterna_storage_mail::mailstore::{ListState, ObjectList};

use super::derived_list::{self, DerivedList};
use super::list_query::{self, Queried, QueryChangesArguments};
use super::scripts::{Scripts, ShownScript};
use crate::objects::{ChangesArguments, FILTER_TEXT_OCTETS, GetArguments};
use crate::protocol::collation::Collation;
use crate::protocol::error::MethodResult;
use crate::protocol::ids;
use crate::request::{Request, arguments};
use crate::store::blobs::BlobId;

pub(super) const LIST: DerivedList = DerivedList { list: ObjectList::Scripts, letter: 'V' };
const PROPERTIES: [&str; 4] = ["id", "name", "blobId", "isActive"];

/// Returns the capability of an account (RFC 9661 §1.2.1).
pub(crate) fn capability() -> Value {
    json!({
        "maxSizeScriptName": SCRIPT_NAME_CHARACTERS * char::MAX.len_utf8(),
        "maxSizeScript": SIEVE_SCRIPT_OCTETS,
        "maxNumberScripts": ACCOUNT_SCRIPTS,
        "maxNumberRedirects": SIEVE_REDIRECTS,
        "sieveExtensions": Script::capabilities(),
        "notificationMethods": ["mailto"],
        "externalLists": ["urn"],
    })
}

pub(super) fn object(script: &ShownScript<'_>) -> Map<String, Value> {
    let blob = BlobId::script(script.id, script.text).to_string();
    let values = [json!(LIST.id(script.id)), json!(script.name), json!(blob), json!(script.is_active)];
    PROPERTIES.iter().map(|name| (*name).to_owned()).zip(values).collect()
}

pub(super) fn hashes(scripts: &Scripts) -> ListState {
    scripts.shown().iter().map(|script| (script.id, derived_list::content_hash(&object(script)))).collect()
}

/// Returns the state string.
pub(crate) fn state(scripts: &Scripts) -> String {
    derived_list::state_of(&hashes(scripts))
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let mut given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    given.resolve(request);
    let scripts = Scripts::of(request).await?;
    let state = LIST.publish(request, &hashes(&scripts)).await;
    Ok(given.select(&ids::account(request.id()), &state, scripts.shown().iter().map(object).collect()))
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given = ChangesArguments::parse(given)?;
    let current = hashes(&Scripts::of(request).await?);
    LIST.changes(request, given, &current).await
}

/// A text that names are searched for, without regard to case.
#[derive(Deserialize)]
#[serde(from = "String")]
pub(super) struct Searched(String);

impl From<String> for Searched {
    fn from(text: String) -> Self {
        Self(unicode_casemap(&text[..text.floor_char_boundary(FILTER_TEXT_OCTETS)]))
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Condition {
    name: Option<Searched>,
    is_active: Option<bool>,
}

impl Queried for ShownScript<'_> {
    type Condition = Condition;
    const CONDITIONS: &'static [&'static str] = &["name", "isActive"];
    const SORTS: &'static [&'static str] = &["name", "isActive"];

    fn id(&self) -> String {
        LIST.id(self.id)
    }

    fn matches(&self, condition: &Condition) -> bool {
        condition.is_active.is_none_or(|is_active| is_active == self.is_active)
            && condition.name.as_ref().is_none_or(|part| unicode_casemap(self.name).contains(&part.0))
    }

    fn sort_key(&self, property: &str, collation: Collation) -> String {
        if property == "name" { collation.key(self.name) } else { self.is_active.to_string() }
    }
}

pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    let scripts = Scripts::of(request).await?;
    let state = LIST.publish(request, &hashes(&scripts)).await;
    list_query::query(given, request.id(), &state, &scripts.shown())
}

pub(crate) async fn query_changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: QueryChangesArguments = arguments(given)?;
    let scripts = Scripts::of(request).await?;
    let current = hashes(&scripts);
    let changed = LIST.changed_since(request, &given.since_query_state, &current).await?;
    let state = LIST.publish(request, &current).await;
    given.response(request.id(), state, &scripts.shown(), changed)
}
