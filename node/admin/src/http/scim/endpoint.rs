//! The SCIM service of one domain, as one caller may use it.

use std::sync::Arc;

use sterna_node_api::TypedAddress;
use sterna_node_provision::SyncSource;
use sterna_node_scim::document::Document;
use sterna_node_scim::schema::{GROUP, ResourceType, USER};
use sterna_storage_directory::{
    Domain, Holder, Link, LinkKind, Occupant, SCIM_SOURCE, ScimId, ScimKind, ScimResource, ScimStore,
};
use sterna_storage_types::{Address, DomainName};

use super::failure::{Failure, Outcome};
use crate::http::author::Author;
use crate::http::error::ApiError;
use crate::http::state::ApiState;

/// The service of a domain, during one request.
pub(super) struct Endpoint {
    pub(super) state: Arc<ApiState>,
    pub(super) author: Author,
    /// The domain in the URL.
    pub(super) home: Arc<Domain>,
    pub(super) store: ScimStore,
    /// The domains in which the provider has had addresses. The caller administers them all.
    pub(super) source: SyncSource,
    /// The URL of the service.
    pub(super) base: String,
    /// Whether an administrator has approved the suspensions, so that they are not counted.
    pub(super) is_approved: bool,
}

/// Returns the name of the source for the service of a domain.
pub(super) fn source_name(domain: &DomainName) -> String {
    format!("{SCIM_SOURCE}{domain}")
}

pub(super) fn resource_type(kind: ScimKind) -> &'static ResourceType {
    match kind {
        ScimKind::User => &USER,
        ScimKind::Group => &GROUP,
    }
}

pub(super) fn link_kind(kind: ScimKind) -> LinkKind {
    match kind {
        ScimKind::User => LinkKind::Account,
        ScimKind::Group => LinkKind::Group,
    }
}

pub(super) fn document(kind: ScimKind, resource: &ScimResource) -> Outcome<Document> {
    Ok(Document::from_stored(resource_type(kind), &resource.attributes)?)
}

impl Endpoint {
    /// Opens the service of a domain that the caller administers. `origin` is the start of its URL.
    pub(super) async fn open(
        state: Arc<ApiState>,
        author: Author,
        name: &DomainName,
        origin: &str,
    ) -> Outcome<Self> {
        let home = state.directory.domain(name).await?;
        let home = home.ok_or_else(|| ApiError::not_found(format!("domain {name}")))?;
        let store = state.directory.scim(home.id);
        let mut domains = vec![home.name.clone()];
        for id in store.other_domains().await? {
            let Some(domain) = state.directory.domain_by_id(id).await? else { continue };
            if !author.caller.administers(id) {
                let text =
                    format!("the users of {name} have addresses in domains that this token does not cover");
                return Err(Failure::new(403, text));
            }
            domains.push(domain.name.clone());
        }
        let config = state.config.current();
        let source = SyncSource {
            name: source_name(&home.name),
            domains,
            creates_inactive: true,
            group_senders: config.scim.group_senders,
            reserved_names: config.scim.reserved_names.clone(),
            revokes: author.caller.has_mail_access(),
        };
        Ok(Self {
            state,
            author,
            home,
            store,
            source,
            base: format!("{origin}/scim/v2/{name}"),
            is_approved: false,
        })
    }

    /// Returns a resource, if it exists.
    pub(super) async fn find(&self, kind: ScimKind, id: ScimId) -> Outcome<Option<ScimResource>> {
        Ok(self.store.get(kind, &[id]).await?.pop())
    }

    /// Returns the resource that a URL names.
    pub(super) async fn load(&self, kind: ScimKind, id: &str) -> Outcome<ScimResource> {
        let found = self.store.get(kind, ScimId::parse(id).as_slice()).await?.pop();
        let name = resource_type(kind).name;
        found.ok_or_else(|| Failure::new(404, format!("{name} {id} does not exist, or has been deleted")))
    }

    /// Stores the attributes of a resource.
    pub(super) async fn put(
        &self,
        kind: ScimKind,
        mut resource: ScimResource,
        new: &Document,
    ) -> Outcome<ScimResource> {
        let attributes = new.to_stored();
        if resource.attributes != attributes {
            resource.mark_modified();
        }
        resource.attributes = attributes;
        resource.terms = new.terms();
        Ok(self.store.put(kind, resource).await?)
    }

    /// Returns the address in `text`, if it is in a domain that the caller administers. Active Directory writes
    /// `smtp:` before it.
    pub(super) async fn own_address(&self, text: &str) -> Outcome<Option<Address>> {
        let text = text
            .split_once(':')
            .filter(|(kind, _)| kind.eq_ignore_ascii_case("smtp"))
            .map_or(text, |(_, rest)| rest);
        let Ok(address) = text.parse::<TypedAddress>() else { return Ok(None) };
        let domain = self.state.directory.domain(address.domain()).await?;
        let domain = domain.filter(|domain| self.author.caller.administers(domain.id));
        Ok(domain.and_then(|domain| Address::new(address.local_part(), domain.name.clone()).ok()))
    }

    /// Returns the address for a name without a domain.
    pub(super) fn home_address(&self, name: &str) -> Option<Address> {
        let address = format!("{name}@{}", self.home.name).parse::<TypedAddress>();
        address.ok().filter(|_| !name.contains('@')).map(TypedAddress::into_inner)
    }

    /// Returns the link of a resource, and its account or mail group. Fails if an administrator has moved the
    /// account beyond the caller's domains.
    pub(super) async fn linked(&self, kind: ScimKind, id: ScimId) -> Outcome<(Option<Link>, Option<Holder>)> {
        let directory = &self.state.directory;
        let Some(link) = directory.link(&self.source.name, link_kind(kind), &id.to_string()).await? else {
            return Ok((None, None));
        };
        let holder = directory.holders(&[link.object]).await?.pop();
        if let Some(holder) = &holder
            && self.author.caller.check_domain(&self.state, holder.address.domain()).await.is_err()
        {
            return Err(Failure::new(
                403,
                "the account has moved to a domain that this token does not cover",
            ));
        }
        Ok((Some(link), holder))
    }

    /// Returns the link at an address, with its id, if the link's resource is deleted or has never been stored.
    pub(super) async fn orphan_at(
        &self,
        kind: ScimKind,
        address: &Address,
    ) -> Outcome<Option<(ScimId, Link)>> {
        let directory = &self.state.directory;
        let occupant = directory.occupants(std::slice::from_ref(address)).await?.pop();
        let Some(Occupant::Object(object)) = occupant else { return Ok(None) };
        let link = directory.link_of(object).await?;
        let link = link.filter(|link| link.source == self.source.name && object.kind() == link_kind(kind));
        let Some((id, link)) = link.and_then(|link| Some((ScimId::parse(&link.id)?, link))) else {
            return Ok(None);
        };
        Ok(self.find(kind, id).await?.is_none().then_some((id, link)))
    }
}
