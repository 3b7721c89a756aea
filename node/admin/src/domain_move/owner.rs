//! A move acts for the administrator that has started or last resumed it, and never with more rights than that
//! administrator had then and still has (invariant I13).

use sterna_node_operations::webhooks::Owners;
use sterna_storage_auxiliary::domain_moves::MoveOwner;
use sterna_storage_directory::AdminRole;
use sterna_storage_types::{DomainId, Result, Timestamp};

use crate::mail_imports::ImportState;

/// Returns the role with which a move acts now, or `None` if it may not act.
pub(crate) async fn role(
    state: &ImportState,
    owner: Option<&MoveOwner>,
    domain: DomainId,
) -> Result<Option<AdminRole>> {
    let Some(owner) = owner else {
        return Ok(Some(AdminRole { server: true, mail_access: true, ..AdminRole::default() }));
    };
    let owners = Owners { directory: state.directory.clone(), authenticator: state.authenticator.clone() };
    let Ok(present) =
        owners.role(owner.account, &owner.ownership, Some(domain), Timestamp::from_millis(0)).await?
    else {
        return Ok(None);
    };
    let domains = owner.domains.iter().copied().collect();
    let role = present.intersection(&AdminRole { server: owner.is_server_admin, domains, mail_access: true });
    Ok(Some(role).filter(|role| role.mail_access && role.administers(Some(domain))))
}
