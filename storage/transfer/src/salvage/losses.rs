//! The list of losses, with names in place of ids.

use serde::Serialize;
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::Result;

use super::tally::{LossKind, Tally, Whose};

/// One entry of the list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Loss {
    /// What has happened.
    pub kind: LossKind,
    /// The address of an account, or the name of a domain. `None` if the loss may concern any.
    pub account: Option<String>,
    /// The name of a folder.
    pub folder: Option<String>,
    /// The first and the last UID of each range.
    pub uids: Vec<(u32, u32)>,
    /// The name of a table.
    pub table: Option<&'static str>,
    /// All of this in one line.
    pub text: String,
}

impl Loss {
    /// Returns a loss of the whole installation.
    pub fn general(kind: LossKind, text: String) -> Self {
        Self { kind, account: None, folder: None, uids: Vec::new(), table: None, text }
    }

    fn describe(&self) -> String {
        let what = match self.kind {
            LossKind::DomainRebuilt => {
                "the domain has no settings or DKIM keys, and refuses mail until you enable it"
            }
            LossKind::AccountRebuilt => {
                "the account has its mail, but is suspended and has no password or settings"
            }
            LossKind::AccountLocked => {
                "the settings may be old, so the account is suspended and has no password"
            }
            LossKind::PasswordRemoved => "the account was suspended already, and now has no password",
            LossKind::AccessRemoved => "removed, because they may have been revoked",
            LossKind::FolderRebuilt => "the folder is there again, perhaps under another name",
            LossKind::MessagesLost => "lost, unless they had been deleted",
            LossKind::QueueLost => "lost",
            LossKind::QueueHeld => "on hold, because it may have been delivered",
            LossKind::HeadersLost => "without the header lines that the delivery had added",
            LossKind::MessagesDoubtful => "flags and dates may be old, or the messages had been deleted",
            LossKind::Records | LossKind::Commits | LossKind::Unverified | LossKind::File => {
                "records may be missing or old"
            }
        };
        let range = |(first, last): &(u32, u32)| match *last {
            u32::MAX => format!("{first}:*"),
            last if last == *first => last.to_string(),
            last => format!("{first}:{last}"),
        };
        let uids: Vec<_> = self.uids.iter().map(range).collect();
        let uids = (!uids.is_empty()).then(|| format!("UID {}", uids.join(",")));
        let parts = [self.account.as_deref(), self.folder.as_deref(), uids.as_deref(), self.table];
        format!("{}: {what}", parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}

/// Returns the entries of a tally, except those of deleted folders.
pub(super) async fn name_all(tally: Tally, directory: &Directory, mail: &MailStore) -> Result<Vec<Loss>> {
    let mut losses = Vec::new();
    for ((kind, whose, table), uids) in tally.entries {
        let mut loss = Loss { uids: uids.finish(), table, ..Loss::general(kind, String::new()) };
        let mut account = None;
        match whose {
            Whose::Anyone | Whose::Queue(_) => {}
            Whose::Domain(id) => {
                let name = directory.domain_by_id(id).await?.map(|domain| domain.name.to_string());
                loss.account = Some(name.unwrap_or_else(|| format!("deleted domain {id}")));
            }
            Whose::Account(id) => account = Some(id),
            Whose::Mailbox(mailbox) => {
                let Some(name) = mail.mailbox_name(mailbox).await? else { continue };
                loss.folder = Some(name.as_str().to_owned());
                account = Some(mailbox.account);
            }
        }
        if let Some(id) = account {
            let address = directory.account(id).await?.map(|account| account.address.to_string());
            loss.account = Some(address.unwrap_or_else(|| format!("deleted account {id}")));
        }
        loss.text = match whose {
            Whose::Queue(id) => format!("queue entry {id}{}", loss.describe()),
            _ => loss.describe(),
        };
        losses.push(loss);
    }
    Ok(losses)
}
