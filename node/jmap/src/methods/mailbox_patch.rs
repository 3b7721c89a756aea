//! Decides what the properties of a new Mailbox, or the patches of an existing one, do in the store, and checks
//! the user's rights (RFC 8621 §2).

use serde_json::{Map, Value};
use sterna_storage_mail::mailstore::{MailboxChange, MailboxName, Rights};
use sterna_storage_types::MailboxId;

use super::share_with;
use crate::protocol::error::SetError;
use crate::protocol::error_type::ErrorType;
use crate::protocol::patch::{Patch, invalid_patch};
use crate::request::Request;
use crate::store::folders::{Folder, Folders, special_use};

/// The properties that a client can set.
pub(super) const SETTABLE: [&str; 6] = ["name", "parentId", "role", "sortOrder", "isSubscribed", "shareWith"];

/// Longest name of a mailbox, in octets. The store also limits the length of the full path, so a deeply
/// nested mailbox may need a shorter name.
pub(crate) const MAILBOX_NAME_OCTETS: usize = 255;

/// The values that patches give to the properties. `None` leaves a property as it is.
#[derive(Default)]
struct Wanted<'p> {
    name: Option<&'p str>,
    parent: Option<Option<&'p str>>,
    role: Option<Option<&'p str>>,
    sort_order: Option<u32>,
    is_subscribed: Option<bool>,
    share_with: Vec<Patch>,
}

impl<'p> Wanted<'p> {
    fn parse(patches: &'p [Patch]) -> Result<Self, SetError> {
        let mut wanted = Self::default();
        let mut invalid = Vec::new();
        for patch in patches {
            let order = patch.value.as_u64().and_then(|order| u32::try_from(order).ok());
            match (patch.property(), &patch.value) {
                ("shareWith", _) => wanted.share_with.push(patch.clone()),
                _ if !patch.keys().is_empty() => {
                    return Err(invalid_patch(format!("{} does not exist", patch.path)));
                }
                ("name", Value::String(name)) => wanted.name = Some(name),
                ("parentId", Value::String(_) | Value::Null) => wanted.parent = Some(patch.value.as_str()),
                ("role", Value::String(_) | Value::Null) => wanted.role = Some(patch.value.as_str()),
                ("sortOrder", Value::Null) => wanted.sort_order = Some(0),
                ("sortOrder", _) if order.is_some_and(|order| order < 1 << 31) => wanted.sort_order = order,
                ("isSubscribed", Value::Bool(is_subscribed)) => wanted.is_subscribed = Some(*is_subscribed),
                (property, _) => invalid.push(property),
            }
        }
        match invalid.is_empty() {
            true => Ok(wanted),
            false => Err(SetError::invalid(invalid, "these values cannot be set")),
        }
    }
}

/// The creation or update of a mailbox.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) change: MailboxChange,
    /// The properties that get another value than the client has asked for.
    pub(super) corrected: Map<String, Value>,
    /// Why the change is impossible until another mailbox changes.
    pub(super) conflict: Option<SetError>,
    /// The mailboxes that have the wanted name or role; empty if the conflict has a further cause.
    pub(super) rivals: Vec<MailboxId>,
}

fn forbidden(why: &str) -> SetError {
    SetError::new(ErrorType::Forbidden, why)
}

impl Plan {
    /// Plans the update of `folder`, or the creation of a mailbox if it is `None`.
    pub(super) async fn new(
        request: &Request<'_>,
        folders: &Folders,
        folder: Option<&Folder>,
        patches: &[Patch],
    ) -> Result<Self, SetError> {
        let wanted = Wanted::parse(patches)?;
        let mut plan = Self::default();
        let parent = match wanted.parent.unwrap_or(folder.and_then(|folder| folder.parent.as_deref())) {
            None => None,
            Some(id) => {
                let missing = SetError::invalid(["parentId"], "there is no such mailbox");
                let Some(id) = request.resolve(id) else {
                    return Ok(Self { conflict: Some(missing), ..plan });
                };
                Some(folders.find(id).ok_or(missing)?)
            }
        };
        let mut rights = folder.map_or(Rights::NONE, |folder| folder.rights);
        if let Some(name) = plan.place(folder, parent, wanted.name)? {
            let inherited = request.store().rights(request.user.id, request.id(), &name).await?;
            if !inherited.contains(Rights::CREATE) {
                return Err(forbidden("you may not create a mailbox there"));
            }
            if folder.is_some_and(|folder| name.is_inferior_to(&folder.mailbox.name)) {
                let error = SetError::invalid(["parentId"], "a mailbox cannot move below itself");
                return Ok(Self { conflict: Some(error), ..plan });
            }
            if let Some(rival) =
                folders.named(&name).filter(|rival| Some(&rival.id) != folder.map(|own| &own.id))
            {
                let error =
                    SetError::new(ErrorType::AlreadyExists, "the parent has a mailbox with this name");
                plan.conflict = Some(error.with("existingId", rival.id.clone()));
                plan.rivals.push(rival.mailbox.id);
            }
            rights = folder.map_or(inherited, |folder| folder.rights);
        }
        if let Some(role) = wanted.role.filter(|role| *role != folder.and_then(|folder| folder.role)) {
            plan.role(request, folders, folder, role)?;
        }
        let order = folder.map_or(0, Folder::sort_order);
        plan.change.sort_order = wanted.sort_order.filter(|wanted| *wanted != order);
        if plan.change.sort_order.is_some() && folder.is_some() && !rights.contains(Rights::DELETE_MAILBOX) {
            return Err(forbidden("you may not change the order of this mailbox"));
        }
        plan.change.subscribed = wanted.is_subscribed.or(folder.is_none().then_some(true));
        plan.share(request, folder.or(parent), rights, &wanted.share_with).await?;
        Ok(plan)
    }

    /// Plans the name and the parent. Returns the full name, unless it stays as it is.
    fn place(
        &mut self,
        folder: Option<&Folder>,
        parent: Option<&Folder>,
        wanted: Option<&str>,
    ) -> Result<Option<MailboxName>, SetError> {
        let invalid = |why: &str| SetError::invalid(["name"], why);
        let asked = wanted.or(folder.map(|folder| folder.name.as_str())).unwrap_or_default();
        let mut name = asked;
        if let Some(folder) = folder {
            if asked == folder.name && parent.map(|parent| &parent.id) == folder.parent.as_ref() {
                return Ok(None);
            }
            if folder.mailbox.name.is_inbox() {
                return Err(forbidden("the inbox cannot be renamed or moved"));
            }
            if !folder.rights.contains(Rights::DELETE_MAILBOX) {
                return Err(forbidden("you may not rename or move this mailbox"));
            }
            if asked == folder.name {
                // The name has several levels if the mailboxes between it and its parent are missing or hidden.
                name = asked.rsplit('/').next().unwrap_or(asked);
            }
        }
        let name = MailboxName::composed_level(name);
        if name.is_empty() || name.contains('/') || name.len() > MAILBOX_NAME_OCTETS {
            return Err(invalid("a name must not be empty, contain a slash, or exceed maxSizeMailboxName"));
        }
        let full = parent.map_or_else(|| name.clone(), |parent| format!("{}/{name}", parent.mailbox.name));
        let full = full.parse::<MailboxName>().map_err(|error| invalid(&error.to_string()))?;
        if full.is_in_other_account() {
            return Err(invalid("the name is reserved for mailboxes of other accounts"));
        }
        if name != asked {
            self.corrected.insert("name".to_owned(), name.clone().into());
        }
        self.change.place = Some((parent.map(|parent| parent.mailbox.id), name));
        Ok(Some(full))
    }

    fn role(
        &mut self,
        request: &Request<'_>,
        folders: &Folders,
        folder: Option<&Folder>,
        role: Option<&str>,
    ) -> Result<(), SetError> {
        let invalid = |why: &str| SetError::invalid(["role"], why);
        // A team has no owner that logs in. Snoozed mail returns to the inbox, which needs the right to add mail there.
        let is_team_snoozing = request.account.shared
            && folder.is_none()
            && role == Some("snoozed")
            && folders
                .list
                .iter()
                .any(|one| one.mailbox.name.is_inbox() && one.rights.contains(Rights::INSERT));
        if !request.viewer().is_owner() && !is_team_snoozing {
            return Err(forbidden("only the owner can change roles"));
        }
        if folder.is_some_and(|folder| folder.mailbox.name.is_inbox()) {
            return Err(invalid("the inbox keeps its role"));
        }
        let wanted =
            role.map(|role| special_use(role).ok_or_else(|| invalid("mailboxes cannot have this role")));
        let wanted = wanted.transpose()?;
        let is_rival = |other: &&Folder| {
            wanted.is_some()
                && other.mailbox.special_use == wanted
                && Some(&other.id) != folder.map(|own| &own.id)
        };
        for rival in folders.list.iter().filter(is_rival) {
            self.conflict = Some(invalid("another mailbox has this role"));
            self.rivals.push(rival.mailbox.id);
        }
        self.change.special_use = Some(wanted);
        Ok(())
    }

    /// Plans patches of `shareWith`. `source` is the mailbox, or the parent of a new one.
    async fn share(
        &mut self,
        request: &Request<'_>,
        source: Option<&Folder>,
        rights: Rights,
        patches: &[Patch],
    ) -> Result<(), SetError> {
        if !rights.contains(Rights::ADMINISTER) {
            // Such a user sees `shareWith` as null, and may send that value back.
            return match patches.iter().all(|patch| patch.keys().is_empty() && patch.value.is_null()) {
                true => Ok(()),
                false => Err(forbidden("you may not share this mailbox")),
            };
        }
        if !patches.is_empty() {
            let name = source.map(|source| &source.mailbox.name);
            let sharing = Box::pin(share_with::patched(request, name, patches)).await?;
            self.change.acl = sharing.changes;
            self.corrected.extend(sharing.corrected.map(|value| ("shareWith".to_owned(), value)));
        }
        Ok(())
    }
}
