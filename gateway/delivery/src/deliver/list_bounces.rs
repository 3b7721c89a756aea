//! Counts bounces for the members of mailing lists.

use sterna_storage_directory::{AddressGroup, Directory, MemberToken};
use sterna_storage_types::{Address, boxed};

use super::envelope::{Envelope, RecipientState};
use crate::bounces::is_dead_address;

/// Records that the list's mail to this member has failed permanently. This may suspend the member.
#[boxed]
pub async fn record(directory: &Directory, list: &AddressGroup, member: &Address) {
    let list_address = &list.address;
    match directory.record_member_bounce(list, member).await {
        Ok(true) => {
            // Meaning: see [mailing lists](docs/admin/groups.md#mailing-lists).
            tracing::info!(list = %list_address, %member, "list member suspended because mail to it bounces")
        }
        Ok(false) => {}
        // Meaning: this bounce does not count towards suspending the member.
        // Remedy: see the lines on storage.
        Err(error) => tracing::warn!(list = %list_address, %member, %error, "cannot count a bounce"),
    }
}

/// Records the dead addresses of a mailing list message as bounces, before the failures are reported to
/// the list's owners.
#[boxed]
pub async fn record_failures(directory: &Directory, envelope: &Envelope) {
    for (position, recipient) in envelope.recipients.iter().enumerate() {
        if recipient.state != RecipientState::Failed || recipient.reported {
            continue;
        }
        if !recipient.last_failure.as_ref().is_some_and(|last| is_dead_address(&last.status, &last.text)) {
            continue;
        }
        let Some(path) = envelope.list_copy(position).and_then(|copy| copy.return_path.address()) else {
            continue;
        };
        let Some((list, token)) = MemberToken::of_return_path(&path) else { continue };
        let member = async {
            let Some(list) = directory.group(&list).await? else { return Ok(None) };
            let member = directory.group_member_by_token(&list, &token).await?;
            Ok::<_, sterna_storage_types::Error>(member.map(|member| (list, member)))
        };
        match member.await {
            Ok(Some((list, member))) => record(directory, &list, &member).await,
            Ok(None) => {}
            // Meaning: this bounce does not count towards suspending a member.
            // Remedy: see the lines on storage.
            Err(error) => tracing::warn!(%list, %error, "cannot look up the member to count a bounce"),
        }
    }
}
