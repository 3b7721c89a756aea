//! Marks the accounts that get their passwords of the old server, once a pass has logged in with them.

use std::collections::HashMap;

use sterna_gateway_login::password::normalize;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_auxiliary::domain_moves::{Claim, MoveSecrets};
use sterna_storage_types::DomainName;

use super::status;
use crate::domain_move::access::password_keys;
use crate::domain_move::{owner, roster};
use crate::http::author::Author;
use crate::http::error::ApiResult;
use crate::http::state::ApiState;

/// The passwords of a request.
pub(super) struct GivenPasswords<'a> {
    pub(super) author: &'a Author,
    pub(super) secrets: &'a MoveSecrets,
    /// Whether the accounts should get them. Otherwise only those do that an earlier request has marked.
    pub(super) are_wanted: bool,
}

impl GivenPasswords<'_> {
    /// Marks the accounts that cannot log in here, and returns the warnings. The author must own the move.
    pub(super) async fn mark(&self, state: &ApiState, name: &DomainName) -> ApiResult<Vec<String>> {
        if self.secrets.passwords.is_empty() {
            return Ok(Vec::new());
        }
        let listed =
            self.secrets.passwords.iter().map(|(address, password)| (address.lookup_key(), password));
        let listed: HashMap<_, _> = listed.collect();
        let (domain, snapshot) = status::load_unfinished(state, name).await?;
        let importing = state.importing();
        let role = owner::role(&importing, snapshot.job.owner.as_ref(), domain.id).await?.unwrap_or_default();
        let least = state.administration.password_characters();
        let mut marked = Vec::new();
        let mut warnings = Vec::new();
        for entry in roster::reconcile(&importing, &domain, &snapshot).await? {
            let password = password_keys(&entry).iter().find_map(|key| listed.get(&key.lookup_key()));
            let Some(password) = password.filter(|_| self.are_wanted || entry.owes_password) else {
                continue;
            };
            let account = state.directory.account(entry.id).await?;
            let Some(account) = account.filter(|one| !entry.is_absent && !roster::has_login(&importing, one))
            else {
                continue;
            };
            let address = &account.address;
            // An owner with more rights may take over, and the author may control the old server.
            let refusal = if role.covers(&state.directory.covering_role(entry.id).await?) {
                let is_storable = normalize(password.expose()).is_ok();
                (!is_storable).then(|| format!("{address} gets no password, because this one is too long"))
            } else {
                Some(format!("{address} gets no password, because it has more rights than your account"))
            };
            let is_marked = refusal.is_none();
            let claim = Claim::new(domain.id, &snapshot.job, &entry);
            state.domain_moves.update_account(claim, |one, _| one.owes_password = is_marked).await?;
            warnings.extend(refusal);
            marked.extend(is_marked.then(|| address.to_string()));
            if is_marked && password.expose().chars().count() < least {
                warnings.push(format!(
                    "the password of {address} has fewer than {least} characters, but is kept"
                ));
            }
        }
        let change = RecordedChange {
            action: "PUT /domains/{name}/move/credentials".to_owned(),
            summary: "Gives accounts their passwords of the old server".to_owned(),
            objects: marked,
            mail_access: true,
            ..RecordedChange::default()
        };
        self.author.record(state, change).await;
        Ok(warnings)
    }
}
