//! Finds the domain that receives the mail for a name, which may be one of its subdomains.

use std::sync::Arc;

use sterna_storage_types::{DomainId, DomainName, Result, boxed};

use crate::lookup::{Lookup, cut_off};
use crate::model::Domain;
use crate::store::Directory;

/// Most labels in the name of a subdomain. Each costs a lookup, and senders choose the name.
///
/// Past the limit: a name with more labels does not count as a subdomain: `550`.
const SUBDOMAIN_LABELS: usize = 10;

#[boxed]
impl Directory {
    /// Like [`Directory::domain`]. For any other name, returns the nearest domain above it if that domain has
    /// [`Domain::subdomains`]. A domain therefore never gets mail for a name at or below another domain.
    /// A deleted domain receives none.
    pub async fn receiving_domain(&self, name: &DomainName) -> Result<Option<Arc<Domain>>> {
        let lookup = self.lookup();
        let found = match lookup.receiving_domain_id(name).await? {
            Some(id) => lookup.domain_by_id(id).await?,
            None => None,
        };
        lookup.reject_stale_absence(found.filter(|domain| domain.deletion.is_none()))
    }
}

impl Lookup<'_> {
    /// See [`Directory::receiving_domain`].
    pub(crate) async fn receiving_domain_id(&self, name: &DomainName) -> Result<Option<DomainId>> {
        let exact = self.domain_id(name).await?;
        let mut rest = name.as_str();
        if exact.is_some() || rest.split('.').count() > SUBDOMAIN_LABELS {
            return Ok(exact);
        }
        while let Some((_, parent)) = rest.split_once('.')
            && parent.contains('.')
        {
            rest = parent;
            let Ok(parent) = parent.parse::<DomainName>() else { continue };
            match Box::pin(self.domain(&parent)).await? {
                None => {}
                Some(domain) if !domain.subdomains => break,
                // The local replica may lack a nearer domain, which may be another customer's.
                Some(_) if !self.knows_all_addresses() => return Err(cut_off()),
                Some(domain) => return Ok(Some(domain.id)),
            }
        }
        Ok(None)
    }
}
