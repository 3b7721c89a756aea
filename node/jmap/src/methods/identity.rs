//! `Identity/get`, `Identity/changes` and `Identity/set` (RFC 8621 §6). Each address from which the account may send
//! has an identity that cannot be destroyed. The user can change those, and create further ones. After a rename,
//! the identity of the new address begins with the settings of the old one.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_delivery::inbound::sender_check::{SendingAddress, may_send_as, sending_addresses};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_mail::mailstore::{
    IDENTITY_OCTETS, IdentityId, ListState, MailStore, NamedAddress, ObjectList, STORED_IDENTITIES,
    StoredIdentity,
};
use sterna_storage_types::{Address, Error};

use super::derived_list::{self, DerivedList};
use crate::objects::{ChangesArguments, GetArguments, JMAP_OBJECTS_IN_GET, SetArguments, SetResults};
use crate::protocol::error::{MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::protocol::request_budget::{Held, RequestBudget};
use crate::request::{Request, arguments};

/// Maximum addresses that get an identity. With the stored identities, they fit into one response.
///
/// Past the limit: further addresses get no identity by themselves.
const LISTED_ADDRESSES: usize = JMAP_OBJECTS_IN_GET - STORED_IDENTITIES;
const LIST: DerivedList = DerivedList { list: ObjectList::Identities, letter: 'I' };
const PROPERTIES: [&str; 8] =
    ["id", "name", "email", "replyTo", "bcc", "textSignature", "htmlSignature", "mayDelete"];
/// A property of Sterna's own, which is only returned on request. It tells the user's addresses from those of shared
/// mailboxes, other persons and groups, so that a client can choose the sender and the recipients of a reply.
const IS_PERSONAL: &str = "isPersonal";

/// An identity as clients see it.
struct Identity {
    id: IdentityId,
    email: String,
    /// The name in the directory, which applies until the user sets one.
    default_name: String,
    stored: StoredIdentity,
    /// Whether its address has replaced another. Its record is then kept even if it is empty, so that the settings of
    /// the other do not return.
    is_successor: bool,
}

impl Identity {
    fn object(&self) -> Map<String, Value> {
        let StoredIdentity { email, name, reply_to, bcc, text_signature, html_signature, .. } = &self.stored;
        let values = [
            json!(LIST.id(self.id)),
            json!(name.as_ref().unwrap_or(&self.default_name)),
            json!(self.email),
            json!(reply_to),
            json!(bcc),
            json!(text_signature),
            json!(html_signature),
            json!(email.is_some()),
        ];
        PROPERTIES.iter().map(|name| (*name).to_owned()).zip(values).collect()
    }
}

/// All identities of an account, that of its own address first.
pub(crate) struct Identities {
    list: Vec<Identity>,
    /// The stored settings for addresses from which the account may no longer send.
    unused: Vec<IdentityId>,
    /// The identities that have their settings from a former address, and no record yet.
    inherited: Vec<IdentityId>,
    _memory: Option<Held>,
}

/// Returns the id of the identity that stands for an address.
pub fn id_of(address: &Address) -> IdentityId {
    derived_list::hash_of(address.to_string().to_lowercase().as_bytes())
}

/// Returns an address in lower case, and without its `+detail`.
fn without_detail(email: &str) -> String {
    let (local_part, domain) = email.rsplit_once('@').unwrap_or((email, ""));
    let user = local_part.split_once('+').map_or(local_part, |(user, _)| user);
    format!("{user}@{domain}").to_lowercase()
}

/// Returns, for each listed address that has replaced others in a rename of the account or of a team, the ids of those
/// others, the latest first.
async fn predecessors(
    directory: &Directory,
    listed: &[SendingAddress],
) -> MethodResult<BTreeMap<IdentityId, Vec<IdentityId>>> {
    let positions: BTreeMap<IdentityId, usize> =
        listed.iter().enumerate().map(|(at, one)| (id_of(&one.address), at)).collect();
    let owners: BTreeSet<_> = listed.iter().filter_map(|one| one.renamed_owner).collect();
    let mut found = BTreeMap::new();
    for owner in owners {
        let Some(owner) = directory.account(owner).await? else { continue };
        if !positions.contains_key(&id_of(&owner.address)) {
            continue;
        }
        let mut former = directory.former_addresses(&owner).await?;
        // Each old address is an alias of the next, and aliases are listed by their distance.
        former.sort_by_cached_key(|address| positions.get(&id_of(address)).copied().unwrap_or(usize::MAX));
        found.insert(id_of(&owner.address), former.iter().map(id_of).collect());
        for name in directory.alias_domains_of(owner.domain).await? {
            let spelled = |address: &Address| {
                Address::new(address.local_part(), name.clone()).ok().map(|one| id_of(&one))
            };
            if let Some(id) = spelled(&owner.address) {
                found.insert(id, former.iter().filter_map(spelled).collect());
            }
        }
    }
    Ok(found)
}

impl Identities {
    pub(crate) async fn read(
        store: &MailStore,
        directory: &Directory,
        budget: &RequestBudget,
        account: &Account,
    ) -> MethodResult<Self> {
        let mut stored: BTreeMap<IdentityId, StoredIdentity> = BTreeMap::new();
        let mut memory: Option<Held> = None;
        if store.identities_revision(account.id).await?.is_some() {
            memory = Some(budget.hold(STORED_IDENTITIES * IDENTITY_OCTETS).await?);
            stored.extend(store.identities(account.id).await?);
        }
        let mut list = Vec::new();
        let addresses = Box::pin(sending_addresses(directory, store, account, LISTED_ADDRESSES)).await?;
        let predecessors = Box::pin(predecessors(directory, &addresses)).await?;
        let own = id_of(&account.address);
        let mut inherited = Vec::new();
        for (id, former) in &predecessors {
            let settings = former.iter().find_map(|former| stored.get(former));
            if !stored.contains_key(id)
                && (settings.is_some() || *id == own)
                && stored.len() < STORED_IDENTITIES
            {
                let settings = settings.cloned().unwrap_or_default();
                stored.insert(*id, settings);
                inherited.push(*id);
            }
        }
        if let Some(held) = &mut memory {
            held.shrink_to(stored.len() * IDENTITY_OCTETS);
        }
        for SendingAddress { address, name, .. } in addresses {
            let id = id_of(&address);
            let stored = stored.remove(&id).unwrap_or_default();
            let is_successor = predecessors.contains_key(&id);
            list.push(Identity { id, email: address.to_string(), default_name: name, stored, is_successor });
        }
        let mut unused = Vec::new();
        for (id, stored) in stored {
            match stored.email.clone() {
                Some(email) => list.push(Identity {
                    id,
                    email,
                    default_name: String::new(),
                    stored,
                    is_successor: false,
                }),
                None => unused.push(id),
            }
        }
        Ok(Self { list, unused, inherited, _memory: memory })
    }

    async fn of(request: &Request<'_>) -> MethodResult<Self> {
        Self::read(request.store(), &request.context.services.directory, &request.budget, &request.account)
            .await
    }

    /// Stores the inherited settings, so that they no longer follow those of the former address.
    async fn keep_inherited(&self, request: &Request<'_>) -> MethodResult<()> {
        for identity in &self.list {
            if self.inherited.contains(&identity.id) {
                let keep =
                    |present: Option<StoredIdentity>| Ok(present.or_else(|| Some(identity.stored.clone())));
                request.store().change_identity(request.id(), identity.id, keep).await?;
            }
        }
        Ok(())
    }

    fn hashes(&self) -> ListState {
        self.list
            .iter()
            .map(|identity| (identity.id, derived_list::content_hash(&identity.object())))
            .collect()
    }

    /// Returns the state string.
    pub(crate) fn state(&self) -> String {
        derived_list::state_of(&self.hashes())
    }

    fn find(&self, request: &Request<'_>, id: &str) -> Option<&Identity> {
        let id = LIST.parse_id(request.resolve(id)?)?;
        self.list.iter().find(|identity| identity.id == id)
    }
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let mut given: GetArguments = arguments(given)?;
    given.check(&[PROPERTIES.as_slice(), [IS_PERSONAL].as_slice()].concat())?;
    given.resolve(request);
    let identities = Identities::of(request).await?;
    let state = LIST.publish(request, &identities.hashes()).await;
    let mut objects: Vec<Map<String, Value>> = identities.list.iter().map(Identity::object).collect();
    if given.properties.is_some() && given.wants(IS_PERSONAL) {
        let own = request.context.services.directory.addresses_of(&request.account, LISTED_ADDRESSES).await?;
        let own: BTreeSet<String> = own.iter().map(|address| without_detail(&address.to_string())).collect();
        for (object, identity) in objects.iter_mut().zip(&identities.list) {
            object.insert(IS_PERSONAL.to_owned(), own.contains(&without_detail(&identity.email)).into());
        }
    }
    Ok(given.select(&ids::account(request.id()), &state, objects))
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given = ChangesArguments::parse(given)?;
    LIST.changes(request, given, &Identities::of(request).await?.hashes()).await
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: SetArguments = arguments(given)?;
    let mut identities = Identities::of(request).await?;
    let old = LIST.publish(request, &identities.hashes()).await;
    given.check(&old)?;
    identities.keep_inherited(request).await?;
    // Unused settings return with their address, but the user cannot see them, so they must not use up the limit.
    let stored = identities
        .list
        .iter()
        .filter(|one| one.is_successor || one.stored != StoredIdentity::default())
        .count();
    if stored + identities.unused.len() >= STORED_IDENTITIES {
        for id in &identities.unused {
            request.store().change_identity(request.id(), *id, |_| Ok(None)).await?;
        }
    }
    let mut results = SetResults::default();
    for (key, object) in given.create.unwrap_or_default() {
        match create(request, object).await {
            Ok((identity, created)) => {
                request.created.insert(key.clone(), LIST.id(identity.id));
                results.created.insert(key, created);
                identities.list.push(identity);
            }
            Err(error) => drop(results.not_created.insert(key, error.into_value())),
        }
    }
    for (id, patch) in given.update.unwrap_or_default() {
        match identities.find(request, &id) {
            Some(identity) => results.update(LIST.id(identity.id), update(request, identity, patch).await),
            None => results.update(id, Err(SetError::not_found())),
        }
    }
    for id in given.destroy.unwrap_or_default() {
        match identities.find(request, &id).map(|identity| (LIST.id(identity.id), identity)) {
            Some((id, _)) if results.destroyed.contains(&id) => {}
            Some((id, identity)) => results.destroy(id, destroy(request, identity).await),
            None => results.destroy(id, Err(SetError::not_found())),
        }
    }
    drop(identities);
    let new = LIST.publish(request, &Identities::of(request).await?.hashes()).await;
    Ok(results.into_value(&ids::account(request.id()), &old, &new))
}

/// Stores a new identity. Returns it, and the properties that the client has not given.
async fn create(request: &Request<'_>, object: Value) -> Result<(Identity, Value), SetError> {
    let Value::Object(mut object) = object else {
        return Err(SetError::invalid::<&str>([], "not an object"));
    };
    let address = object.get("email").and_then(Value::as_str).and_then(|email| email.parse::<Address>().ok());
    let mut stored = StoredIdentity::default();
    let email = object.remove("email");
    let mut invalid = apply(&mut stored, &object);
    invalid.extend(address.is_none().then_some("email"));
    let Some(address) = address.filter(|_| invalid.is_empty()) else { return Err(invalid_values(invalid)) };
    if !may_send_as(&request.context.services.directory, request.store(), &request.account, &address).await? {
        return Err(SetError::new(ErrorType::ForbiddenFrom, format!("{address} is none of your addresses")));
    }
    stored.email = Some(address.to_string());
    let identity = Identity {
        id: rand::random(),
        email: address.to_string(),
        default_name: String::new(),
        stored,
        is_successor: false,
    };
    request.store().change_identity(request.id(), identity.id, |_| Ok(Some(identity.stored.clone()))).await?;
    object.extend(email.map(|email| ("email".to_owned(), email)));
    let mut created = identity.object();
    created.retain(|name, value| object.get(name) != Some(value));
    Ok((identity, created.into()))
}

async fn update(request: &Request<'_>, identity: &Identity, patch: Value) -> Result<Value, SetError> {
    let invalid_patch = || SetError::new(ErrorType::InvalidPatch, "properties can only be replaced whole");
    let Value::Object(mut patch) = patch else { return Err(invalid_patch()) };
    if patch.keys().any(|path| path.contains('/')) {
        return Err(invalid_patch());
    }
    let current = identity.object();
    patch.retain(|name, value| {
        !(["id", "email", "mayDelete"].contains(&name.as_str()) && current.get(name) == Some(value))
    });
    let invalid = apply(&mut StoredIdentity::default(), &patch);
    if !invalid.is_empty() {
        return Err(invalid_values(invalid));
    }
    let change = |stored: Option<StoredIdentity>| {
        let stored = stored.or_else(|| identity.stored.email.is_none().then(StoredIdentity::default));
        let mut stored = stored.ok_or(Error::NotFound("identity".into()))?;
        apply(&mut stored, &patch);
        // An unchanged name goes on following the directory.
        stored.name.take_if(|name| *name == identity.default_name);
        Ok(Some(stored).filter(|stored| identity.is_successor || *stored != StoredIdentity::default()))
    };
    request.store().change_identity(request.id(), identity.id, change).await?;
    Ok(Value::Null)
}

async fn destroy(request: &Request<'_>, identity: &Identity) -> Result<(), SetError> {
    if identity.stored.email.is_none() {
        return Err(SetError::new(ErrorType::Forbidden, "this identity exists as long as its address"));
    }
    Ok(request.store().change_identity(request.id(), identity.id, |_| Ok(None)).await?)
}

fn invalid_values(names: Vec<&str>) -> SetError {
    SetError::invalid(names, "the property cannot be set to this value")
}

/// Sets the properties that a user may set; null stands for the default. Returns the names of all others, and of those
/// with invalid values.
fn apply<'p>(stored: &mut StoredIdentity, properties: &'p Map<String, Value>) -> Vec<&'p str> {
    let is_line = |text: &str| !text.contains(char::is_control);
    let text = |value: &Value| Option::<String>::deserialize(value).ok().map(Option::unwrap_or_default);
    let addresses = |value: &Value| {
        let is_valid = |one: &NamedAddress| is_line(&one.email) && one.name.as_deref().is_none_or(is_line);
        Option::<Vec<NamedAddress>>::deserialize(value)
            .ok()
            .filter(|list| list.iter().flatten().all(is_valid))
    };
    let mut invalid = Vec::new();
    for (name, value) in properties {
        let set = match name.as_str() {
            "name" => text(value).filter(|text| is_line(text)).map(|text| stored.name = Some(text)),
            "replyTo" => addresses(value).map(|list| stored.reply_to = list),
            "bcc" => addresses(value).map(|list| stored.bcc = list),
            "textSignature" => text(value).map(|text| stored.text_signature = text),
            "htmlSignature" => text(value).map(|text| stored.html_signature = text),
            _ => None,
        };
        invalid.extend(set.is_none().then_some(name.as_str()));
    }
    invalid
}

/// Returns the id and the address of the identity that a client names, or `None` if there is none.
pub(super) async fn find(request: &Request<'_>, id: &str) -> MethodResult<Option<(String, String)>> {
    let Some(id) = request.resolve(id).and_then(|id| LIST.parse_id(id)) else { return Ok(None) };
    let account = &request.account;
    let mut email = (id == id_of(&account.address)).then(|| account.address.to_string());
    if email.is_none() {
        email = request.store().identity(account.id, id).await?.and_then(|stored| stored.email);
    }
    if email.is_none() {
        let directory = &request.context.services.directory;
        let listed =
            Box::pin(sending_addresses(directory, request.store(), account, LISTED_ADDRESSES)).await?;
        email = listed.iter().find(|one| id_of(&one.address) == id).map(|one| one.address.to_string());
    }
    Ok(email.map(|email| (LIST.id(id), email)))
}
