//! Makes accounts follow SCIM users. A user that leaves is suspended, and no other person gets its account.

use sterna_node_provision::plan::Action;
use sterna_node_provision::{Entry, Wanted};
use sterna_node_scim::document::Document;
use sterna_node_scim::error::ScimError;
use sterna_node_scim::schema::{ENTERPRISE_EXTENSION, TITLE};
use sterna_storage_directory::{
    Departure, DetailsChange, Holder, Link, LinkKind, Linked, ScimId, ScimKind, ScimResource,
};
use sterna_storage_types::Address;

use super::endpoint::{Endpoint, document};
use super::failure::{Failure, Outcome};

const USER: ScimKind = ScimKind::User;

impl Endpoint {
    /// Stores a new user, and creates or adopts its account.
    pub(super) async fn create_user(&self, mut user: ScimResource, new: &Document) -> Outcome<ScimResource> {
        let is_active = new.active().unwrap_or(true);
        let mut entry = self.entry(user.id, new).await?;
        entry.address = entry.address.or_else(|| self.named_address(new));
        entry.is_disabled = !is_active;
        let Some(address) = entry.address.clone() else { return self.store_guest(user, new).await };
        let mut changes = 0;
        // The link is left from an interrupted request, or from a deleted user that returns.
        if let Some((id, link)) = self.orphan_at(USER, &address).await?
            && match link.is_gone {
                true => self.is_same_person(&link, &entry),
                false => link.data == entry.data && link.is_active == is_active,
            }
        {
            if link.is_gone && is_active {
                // With a new id, a late request for the deleted user does not reach the account.
                changes += self.follow_new_user(Entry { id: link.id, ..entry.clone() }).await?;
                self.state.directory.release(link.object).await?;
            } else {
                user.id = id;
                entry.id = link.id;
            }
        }
        changes += self.follow_new_user(entry).await?;
        self.store_user(user, new, changes, is_active).await
    }

    /// Stores a changed user, and changes its account. `active` is the value that this request itself sets.
    pub(super) async fn change_user(
        &self,
        user: ScimResource,
        new: &Document,
        active: Option<bool>,
    ) -> Outcome<ScimResource> {
        let id = user.id;
        let old = document(USER, &user)?;
        let (link, holder) = self.linked(USER, id).await?;
        let was_active = link.as_ref().map_or(old.active() != Some(false), |link| link.is_active);
        let mut entry = self.entry(id, new).await?;
        let changes = match (active.unwrap_or(was_active), &link, &holder) {
            (true, ..) => {
                if let (Some(link), Some(holder)) = (&link, &holder) {
                    self.check_person(link, holder, &entry)?;
                    // A request without `externalId` must not clear the way for another one.
                    if entry.data.is_empty() {
                        entry.data.clone_from(&link.data);
                    }
                }
                let is_renamed =
                    old.unique_name() != new.unique_name() && self.entry(id, &old).await?.address.is_none();
                let is_guest = user.account.is_none() && holder.is_none() && !self.admits_guests();
                let named = self.named_address(new).filter(|_| (is_renamed || holder.is_none()) && !is_guest);
                let present = holder.as_ref().map(|holder| holder.address.clone());
                entry.address = entry.address.or(named).or(present);
                let Some(address) = entry.address.clone() else { return self.store_guest(user, new).await };
                let plan = self.plan(users(entry), holder.as_ref()).await?;
                if is_guest && plan.has(Action::Adopt) {
                    let text = format!(
                        "{address} is an existing account, which a user that had only outside addresses cannot adopt: \
                         delete the user, and create it again"
                    );
                    return Err(ScimError::in_use(text).into());
                }
                // Another request has suspended the account since its link was read.
                if active.is_none() && plan.has(Action::Resume) {
                    return Err(Failure::Conflict);
                }
                // The first account of a user joins the groups that the user is in already.
                let groups = if user.account.is_none() { self.mail_groups_of(id).await? } else { Vec::new() };
                self.check_membership_change(&groups)?;
                let mut changes = self.execute(plan).await?;
                for group in &groups {
                    changes += self.move_addresses(group, std::slice::from_ref(&address), true).await?;
                }
                changes
            }
            // Nothing else changes, so nothing keeps the account from being suspended. Entra ID also gives a
            // user in its recycle bin another name.
            (false, Some(link), Some(holder)) => {
                let kept = Entry {
                    address: Some(holder.address.clone()),
                    name: None,
                    details: None,
                    aliases: Vec::new(),
                    keeps_aliases: true,
                    is_disabled: true,
                    data: link.data.clone(),
                    ..entry
                };
                self.leave(users(kept), link, holder).await?
            }
            // An administrator has deleted the account, and may restore it.
            (false, Some(link), None) => {
                self.state.directory.deactivate_link(link, link.is_gone).await.map(|()| 0)?
            }
            // An administrator has released the account, or the user is a guest.
            (false, None, _) => 0,
        };
        match self.store_user(user, new, changes, active == Some(true)).await {
            // This request may have resumed the account of a user that was deleted meanwhile.
            Err(Failure::Conflict) if self.find(USER, id).await?.is_none() => {
                self.execute(self.plan(gone(id), holder.as_ref()).await?).await?;
                Err(Failure::Conflict)
            }
            stored => stored,
        }
    }

    /// Deletes a user, and suspends its account.
    pub(super) async fn delete_user(&self, user: &ScimResource) -> Outcome<()> {
        let (link, holder) = self.linked(USER, user.id).await?;
        let changes = match (&link, &holder) {
            (Some(link), Some(holder)) => self.leave(gone(user.id), link, holder).await?,
            (Some(link), None) => self.state.directory.deactivate_link(link, true).await.map(|()| 0)?,
            (None, _) => 0,
        };
        let groups = self.mail_groups_of(user.id).await?;
        // Any token may tidy up after a suspension that a token with `mail_access` has made.
        if !self.source.revokes && holder.map_or(link.is_none(), |holder| !holder.has_left) {
            self.check_membership_change(&groups)?;
        }
        self.leave_mail_groups(user.id, &groups).await?;
        self.store.delete(USER, user.id).await?;
        self.note(document(USER, user)?.unique_name(), changes, None).await;
        Ok(())
    }

    /// Deletes an inactive user that has the name of a new one, if an administrator has deleted its account, or has
    /// renamed it away from the new user's address. Returns whether the name is free now.
    pub(super) async fn displace_leaver(&self, id: ScimId, new: &Document) -> Outcome<bool> {
        let (Some(link), holder) = self.linked(USER, id).await? else { return Ok(false) };
        let address = self.entry(id, new).await?.address.or_else(|| self.named_address(new));
        let Some(address) = address.filter(|_| !link.is_active) else { return Ok(false) };
        let Some(user) = self.find(USER, id).await? else { return Ok(true) };
        if let Some(holder) = holder {
            // After a rename by the provider, the leaver's attributes have the new address.
            let old = document(USER, &user)?;
            let sent = self.entry(id, &old).await?.address.or_else(|| self.home_address(old.unique_name()));
            let key = address.lookup_key();
            if holder.address.lookup_key() == key || sent.is_none_or(|sent| sent.lookup_key() != key) {
                return Ok(false);
            }
        }
        Box::pin(self.delete_user(&user)).await?;
        Ok(true)
    }

    fn admits_guests(&self) -> bool {
        self.state.config.current().scim.accounts_for_guests.contains(&self.home.name)
    }

    /// Returns the address for a `userName` without a domain. A user that has addresses elsewhere gets none: it is a
    /// guest, and may have chosen its name.
    fn named_address(&self, user: &Document) -> Option<Address> {
        self.home_address(user.unique_name()).filter(|_| user.emails().is_empty() || self.admits_guests())
    }

    /// Stores a user that has only outside addresses, without an account. Fails if its name is an outside address too.
    async fn store_guest(&self, user: ScimResource, new: &Document) -> Outcome<ScimResource> {
        let refusal = no_address(new);
        if self.home_address(new.unique_name()).is_none() {
            return Err(refusal.into());
        }
        let stored = self.put(USER, user, new).await?;
        self.note(new.unique_name(), 0, Some(&format!("{}, and gets no account", refusal.detail))).await;
        Ok(stored)
    }

    fn check_membership_change(&self, groups: &[Address]) -> Outcome<()> {
        groups
            .first()
            .map_or(Ok(()), |group| self.check_mail_access(&format!("change the members of {group}")))
    }

    /// Returns whether an entry is known to be the person for which a link was stored.
    fn is_same_person(&self, link: &Link, entry: &Entry) -> bool {
        self.state.config.current().scim.trust_user_names.contains(&self.home.name)
            || (link.data == entry.data && is_generated(&link.data))
    }

    /// Fails if an active user may be another person than its account's. Providers match users by `userName`, so
    /// a new person with a leaver's name arrives as a change of the leaver. An administrator confirms a return
    /// by enabling the account.
    fn check_person(&self, link: &Link, holder: &Holder, entry: &Entry) -> Result<(), ScimError> {
        let address = &holder.address;
        let text = if self.is_same_person(link, entry) {
            return Ok(());
        } else if !link.is_active && (!holder.is_enabled || holder.is_shared) {
            format!(
                "{address} is the account of a user that has left, and no generated externalId shows that this is the \
                 same person. If it is, enable the account in Sterna, as a personal account. For a new person, delete \
                 the old account. Then repeat the request"
            )
        } else if link.is_active && is_generated(&link.data) && !entry.data.is_empty() {
            format!(
                "{address} is the account of a user with another externalId. If this is the same person, an \
                 administrator of the server must release the account. For a new person, delete the old account. Then repeat the request"
            )
        } else {
            return Ok(());
        };
        Err(ScimError::in_use(text))
    }

    /// Returns the entry of an active user. Its address is the first one in the caller's domains: among `emails`,
    /// or else `userName`.
    async fn entry(&self, id: ScimId, user: &Document) -> Outcome<Entry> {
        let mut aliases: Vec<Address> = Vec::new();
        for email in user.emails() {
            aliases.extend(self.own_address(email).await?);
        }
        let address = match aliases.is_empty() {
            true => self.own_address(user.unique_name()).await?,
            false => Some(aliases.remove(0)),
        };
        let data = user.text("externalId").unwrap_or_default().as_bytes().to_vec();
        let label = user.unique_name().to_owned();
        Ok(Entry {
            id: id.to_string(),
            label,
            address,
            name: user.person_name(),
            details: Some(details(user)),
            aliases,
            data,
            ..Entry::default()
        })
    }

    async fn follow_new_user(&self, entry: Entry) -> Outcome<usize> {
        // A new user that is inactive suspends the account that it adopts.
        let adopted = match &entry.address {
            Some(address) if entry.is_disabled => self.state.directory.account_by_address(address).await?,
            _ => None,
        };
        let plan = self.plan(users(entry), None).await?;
        if let Some(account) = adopted.filter(|account| account.enabled && plan.has(Action::Suspend)) {
            self.admit_suspension(account.id, Departure::CreatedInactive).await?;
        }
        self.execute(plan).await
    }

    /// Suspends an account, unless too many have been suspended. A leaver that somebody has enabled again does not
    /// count a second time.
    async fn leave(&self, wanted: Wanted, link: &Link, holder: &Holder) -> Outcome<usize> {
        let departure = if wanted.gone.is_empty() { Departure::Deactivated } else { Departure::Deleted };
        let plan = self.plan(wanted, Some(holder)).await?;
        if let Linked::Account(account) = holder.object
            && holder.is_enabled
            && link.is_active
            && plan.has(Action::Suspend)
        {
            self.admit_suspension(account, departure).await?;
        }
        self.execute(plan).await
    }

    /// Stores a user. `activates` says that this request itself makes it active.
    async fn store_user(
        &self,
        mut user: ScimResource,
        new: &Document,
        changes: usize,
        activates: bool,
    ) -> Outcome<ScimResource> {
        if let (Some(Link { object: Linked::Account(account), .. }), _) = self.linked(USER, user.id).await? {
            user.account = Some(account.0);
            if activates {
                self.withdraw_suspension(account).await?;
            }
        }
        let stored = self.put(USER, user, new).await?;
        self.note(new.unique_name(), changes, None).await;
        Ok(stored)
    }
}

fn details(user: &Document) -> DetailsChange {
    DetailsChange {
        phone: user.phone_number(&["work", ""]).map(str::to_owned),
        mobile: user.phone_number(&["mobile"]).map(str::to_owned),
        title: user.text(TITLE).map(str::to_owned),
        department: user.part(ENTERPRISE_EXTENSION, "department").map(str::to_owned),
        ..DetailsChange::default()
    }
}

fn users(entry: Entry) -> Wanted {
    Wanted { users: vec![entry], ..Wanted::default() }
}

fn gone(id: ScimId) -> Wanted {
    Wanted { gone: vec![(LinkKind::Account, id.to_string())], ..Wanted::default() }
}

fn no_address(user: &Document) -> ScimError {
    ScimError::invalid_value(format!("{} has no address in the domains of this token", user.unique_name()))
}

/// Returns whether an `externalId` is a UUID or a hash. Entra ID may send the mail nickname instead, which the next
/// person with the address has too. Okta's ids have another form and must not count: Okta reactivates the user that
/// it finds by name, and need not send the new person's id.
fn is_generated(id: &[u8]) -> bool {
    let digits = id.iter().filter(|octet| octet.is_ascii_hexdigit()).count();
    digits >= 32 && id.iter().all(|octet| octet.is_ascii_hexdigit() || *octet == b'-')
}
