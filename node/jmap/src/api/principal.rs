//! `Principal/get`, `/changes`, `/set`, `/query` and `/queryChanges` (RFC 9670 §2): the accounts and groups of the
//! user's domain, and the domain as a whole. The directory keeps no log of changes, so a client whose state is
//! old must fetch them again.

use std::collections::HashSet;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_message::search::{comparable, comparable_needle};
use sterna_gateway_net::budget::compute;
use sterna_node_groupware::Book;
use sterna_storage_directory::{Account, Domain, EntryKind, ListingEntry};
use sterna_storage_mail::mailstore::Grantee;
use sterna_storage_types::{AccountId, Address};

use super::capabilities::CALENDARS;
use super::session;

use crate::methods::principal_ids::PrincipalIds;
use crate::objects::{
    ChangesArguments, Comparator, FILTER_TEXT_OCTETS, GetArguments, JMAP_OBJECTS_IN_GET, SetArguments,
    SetResults, Window,
};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::filter::{Filter, unsupported, wrong_type};
use crate::protocol::ids;
use crate::protocol::json_size::memory_octets;
use crate::protocol::request_budget::Held;
use crate::protocol::rights::parse_account;
use crate::request::{Request, arguments};
use crate::store::state;

const PROPERTIES: [&str; 8] =
    ["id", "type", "name", "description", "email", "timeZone", "capabilities", "accounts"];

/// Memory of a principal with the longest name and address, in octets.
const PRINCIPAL_OCTETS: usize = 2048;

struct Principal {
    grantee: Grantee,
    kind: &'static str,
    name: String,
    email: Option<String>,
}

impl Principal {
    fn of(entry: &ListingEntry) -> Self {
        let (grantee, kind) = match entry.kind {
            EntryKind::Person(id) => (Grantee::Account(id), "individual"),
            EntryKind::Shared(id) => (Grantee::Account(id), "group"),
            EntryKind::Room(id) => (Grantee::Account(id), "location"),
            EntryKind::Group(id) => (Grantee::Group(id), "group"),
        };
        let email = entry.address.to_string();
        let name = if entry.name.is_empty() { email.clone() } else { entry.name.clone() };
        Self { grantee, kind, name, email: Some(email) }
    }

    /// Returns the principal of a grantee, if it exists and the user may see it.
    async fn find(request: &Request<'_>, grantee: Grantee) -> MethodResult<Option<Self>> {
        if grantee == Grantee::Domain {
            let name = format!("Everyone at {}", request.user.address.domain());
            return Ok(Some(Self { grantee, kind: "group", name, email: None }));
        }
        Ok(request.groupware().principal(request.user.id, grantee).await?.as_ref().map(Self::of))
    }

    /// Returns the principals in `book`, and those that are `named`. `owners` are the accounts that grant rights to
    /// the user.
    async fn all(
        request: &Request<'_>,
        book: &Book,
        owners: &[AccountId],
        mut named: Vec<Grantee>,
        held: &mut Held,
    ) -> MethodResult<Vec<Self>> {
        let octets: usize = book.entries().map(Self::octets_of).sum();
        held.add(octets).await?;
        let mut all: Vec<Self> = compute(|| book.entries().map(Self::of).collect()).await;
        named.extend([Grantee::Domain, Grantee::Account(request.user.id)]);
        named.extend(owners.iter().copied().map(Grantee::Account));
        let mut known: HashSet<Grantee> = all.iter().map(|one| one.grantee).collect();
        for grantee in named {
            if known.insert(grantee) {
                held.add(PRINCIPAL_OCTETS).await?;
                all.extend(Self::find(request, grantee).await?);
            }
        }
        Ok(all)
    }

    /// Returns the memory of an entry's principal, with its place among the results of a query.
    fn octets_of(entry: &ListingEntry) -> usize {
        let address = entry.address.local_part().len() + entry.address.domain().as_str().len();
        3 * (size_of::<Self>() + entry.name.len() + address)
    }

    /// Returns `accounts`. `owners` are the accounts that grant rights to the user.
    async fn accounts(&self, request: &Request<'_>, owners: &[AccountId]) -> MethodResult {
        let context = request.context;
        let user = &request.user;
        let Grantee::Account(id) = self.grantee else { return Ok(Value::Null) };
        let object = match id {
            _ if id == user.id => Some(session::own_account(context, user).await?),
            _ if owners.contains(&id) => {
                Box::pin(session::shared_account(context, user, id, |_| true)).await?
            }
            _ => None,
        };
        Ok(object.map_or(Value::Null, |object| json!({ids::account(id): object})))
    }

    /// Returns its capability for calendars. `accounts` is the result of [`Self::accounts`]. `company` are the
    /// domains of the user's colleagues.
    fn calendars(&self, user: &Account, company: &[Arc<Domain>], accounts: &Value) -> Value {
        let mut accounts = accounts.as_object().into_iter().flatten();
        let readable = accounts.find(|(_, account)| account["accountCapabilities"][CALENDARS].is_object());
        let domain = self.email.as_deref().and_then(|email| email.rsplit('@').next());
        let is_colleague = matches!(self.grantee, Grantee::Account(_))
            && company.iter().any(|own| domain == Some(own.name.as_str()));
        let is_foreign_group =
            matches!(self.grantee, Grantee::Group(_)) && domain != Some(user.address.domain().as_str());
        json!({
            "accountId": readable.map(|(id, _)| id),
            "mayGetAvailability": is_colleague || readable.is_some(),
            "mayShareWith": self.grantee != Grantee::Account(user.id) && !is_foreign_group,
            "calendarAddress": self.email.as_ref().map(|email| format!("mailto:{email}")),
        })
    }
}

async fn current_state(request: &Request<'_>) -> MethodResult<String> {
    let shares = session::shares_state(request.context, request.user.id).await?;
    let directory = &request.context.services.directory;
    let domain = directory.listing_state(request.user.domain).await?;
    // The owners of shares may be in other domains.
    let mut owners = Vec::new();
    for owner in request.store().accounts_granting_rights(request.user.id).await? {
        owners.push(directory.account(owner).await?.map(|account| account.name.clone()));
    }
    Ok(state::of_content(&(domain, shares, owners)))
}

pub(crate) async fn get(request: &Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let state = current_state(request).await?;
    let mut held = request.budget.hold(0).await?;
    let owners = request.store().accounts_granting_rights(request.user.id).await?;
    let principal_ids = PrincipalIds::of(request.context, request.user.id).await?;
    let mut principals = Vec::new();
    match &given.ids {
        None => {
            let book = request.groupware().principals(request.user.id).await?;
            principals = Principal::all(request, &book, &owners, Vec::new(), &mut held).await?;
        }
        Some(ids) => {
            let named: HashSet<_> =
                ids.iter().filter_map(|id| principal_ids.grantee(&request.user, id)).collect();
            for grantee in named {
                principals.extend(Principal::find(request, grantee).await?);
            }
        }
    }
    if principals.len() > JMAP_OBJECTS_IN_GET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let company = request.context.services.directory.company_domains(request.user.domain).await?;
    let mut objects: Vec<Map<String, Value>> = Vec::with_capacity(principals.len());
    for one in principals {
        request.budget.pause().await;
        let with_calendars = request.uses(CALENDARS) && given.wants("capabilities");
        let with_accounts = with_calendars || given.wants("accounts");
        let accounts = if with_accounts { one.accounts(request, &owners).await? } else { Value::Null };
        let calendars =
            with_calendars.then(|| (CALENDARS, one.calendars(&request.user, &company, &accounts)));
        let object = json!({
            "id": principal_ids.id(&request.user, one.grantee),
            "type": one.kind, "name": one.name, "email": one.email,
            "description": null, "timeZone": null, "accounts": accounts,
            "capabilities": calendars.into_iter().collect::<Value>(),
        });
        held.add(memory_octets(&object)).await?;
        objects.extend(object.as_object().cloned());
    }
    Ok(given.select(&ids::account(request.id()), &state, objects))
}

pub(crate) async fn changes(request: &Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, .. } = ChangesArguments::parse(given)?;
    match since_state == current_state(request).await? {
        true => Ok(state::no_changes(&ids::account(request.id()), &since_state)),
        false => Err(MethodError::new(ErrorType::CannotCalculateChanges)),
    }
}

pub(crate) async fn set(request: &Request<'_>, given: Value) -> MethodResult {
    let given: SetArguments = arguments(given)?;
    let state = current_state(request).await?;
    given.check(&state)?;
    let results = SetResults::forbidding(given, "administrators manage the accounts and groups");
    Ok(results.into_value(&ids::account(request.id()), &state, &state))
}

/// A condition. Its texts have no case and no accents, except the address.
enum Condition {
    Accounts(HashSet<AccountId>),
    Text {
        text: String,
        in_name: bool,
        in_email: bool,
        address: Option<Address>,
    },
    /// The URI of a principal in meetings, if that is an address.
    CalendarAddress(Option<Address>),
    Kind(String),
    Never,
}

fn condition(name: &str, value: &Value) -> MethodResult<Condition> {
    let text =
        || value.as_str().filter(|text| text.len() <= FILTER_TEXT_OCTETS).ok_or_else(|| wrong_type(name));
    Ok(match name {
        "accountIds" => {
            let ids = value
                .as_array()
                .filter(|ids| ids.len() <= JMAP_OBJECTS_IN_GET)
                .ok_or_else(|| wrong_type(name))?;
            Condition::Accounts(ids.iter().filter_map(|id| parse_account(id.as_str()?)).collect())
        }
        "email" | "name" | "text" => Condition::Text {
            text: comparable_needle(text()?),
            in_name: name != "email",
            in_email: name != "name",
            address: text()?.parse().ok(),
        },
        "calendarAddress" => {
            let parts = text()?.split_once(':').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("mailto"));
            Condition::CalendarAddress(parts.and_then(|(_, address)| address.parse().ok()))
        }
        "type" => Condition::Kind(text()?.to_owned()),
        "timeZone" => text().map(|_| Condition::Never)?,
        _ => return Err(unsupported()),
    })
}

#[derive(Deserialize)]
struct QueryArguments {
    filter: Option<Value>,
    sort: Option<Vec<Comparator>>,
    #[serde(flatten)]
    window: Window,
}

/// Returns the accounts and groups whose whole address is in a filter.
async fn named_in(request: &Request<'_>, filter: &Filter<Condition>) -> MethodResult<Vec<Grantee>> {
    let directory = &request.context.services.directory;
    let mut named = Vec::new();
    for condition in filter.conditions() {
        if let Condition::Text { address: Some(address), .. } | Condition::CalendarAddress(Some(address)) =
            condition
        {
            named.extend(directory.account_by_address(address).await?.map(|one| Grantee::Account(one.id)));
            if let Some(group) = directory.group(address).await?
                && directory.are_colleagues(request.user.domain, group.domain).await?
            {
                named.push(Grantee::Group(group.id));
            }
        }
    }
    Ok(named)
}

pub(crate) async fn query(request: &Request<'_>, given: Value) -> MethodResult {
    let QueryArguments { filter, sort, mut window } = arguments(given)?;
    let filter = Filter::parse(filter.as_ref(), condition)?;
    let sort = Comparator::checked(sort.as_deref(), &["name", "email"])?;
    let state = current_state(request).await?;
    let mut reachable = request.store().accounts_granting_rights(request.user.id).await?;
    reachable.push(request.user.id);
    let mut held = request.budget.hold(0).await?;
    let mut found = Vec::new();
    let principal_ids = PrincipalIds::of(request.context, request.user.id).await?;
    let named = named_in(request, &filter).await?;
    // A client looks up each guest of a meeting. Such a filter matches only what it names, unless it is negated.
    let is_lookup = filter.conditions().into_iter().all(|one| matches!(one, Condition::CalendarAddress(_)))
        && !filter.matches(&|_: &Condition| false);
    let book: Arc<Book> =
        if is_lookup { Arc::default() } else { request.groupware().principals(request.user.id).await? };
    for one in Principal::all(request, &book, &reachable, named, &mut held).await? {
        request.budget.pause().await;
        let email = one.email.as_deref().unwrap_or_default();
        let folded = [&*one.name, email].map(comparable);
        let is_match = filter.matches(&|condition| match condition {
            Condition::Accounts(ids) => {
                matches!(one.grantee, Grantee::Account(id) if ids.contains(&id) && reachable.contains(&id))
            }
            Condition::Text { text, in_name, in_email, .. } => {
                *in_name && folded[0].contains(text) || *in_email && folded[1].contains(text)
            }
            Condition::CalendarAddress(address) => {
                address.as_ref().is_some_and(|address| address.to_string().eq_ignore_ascii_case(email))
            }
            Condition::Kind(kind) => one.kind == kind,
            Condition::Never => false,
        });
        if is_match {
            let key =
                |by: &Comparator| by.collation().key(if by.property == "name" { &one.name } else { email });
            let keys: Vec<String> = sort.iter().map(key).collect();
            held.add(keys.iter().map(String::len).sum()).await?;
            let [name, _] = folded;
            found.push((keys, (name, principal_ids.id(&request.user, one.grantee))));
        }
    }
    found.sort_by(|(keys, one), (other_keys, other)| {
        let mut orders =
            sort.iter().zip(keys.iter().zip(other_keys)).map(|(by, (a, b))| by.directed(a.cmp(b)));
        orders.find(|order| order.is_ne()).unwrap_or_else(|| one.cmp(other))
    });
    let ids: Vec<String> = found.into_iter().map(|(_, (_, id))| id).collect();
    // Clients pass all results to one `/get`.
    let is_limited = window.limit_to(JMAP_OBJECTS_IN_GET);
    let mut response = window.response(&ids::account(request.id()), &state, &ids)?;
    if is_limited {
        response["limit"] = JMAP_OBJECTS_IN_GET.into();
    }
    response["canCalculateChanges"] = false.into();
    Ok(response)
}

pub(crate) async fn query_changes(_: &Request<'_>, _: Value) -> MethodResult {
    Err(MethodError::new(ErrorType::CannotCalculateChanges))
}
