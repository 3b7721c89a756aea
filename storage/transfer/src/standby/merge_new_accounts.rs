//! Copies the folders and settings of the accounts that a former primary region has created, once they are created
//! here too (`docs/develop/decisions.md#merge`). They have other ids here, so no baseline applies. Each setting is
//! added if it is missing, and then marked, so that a repeated merge undoes no later change.

use std::collections::{BTreeSet, HashSet};

use sterna_storage_auxiliary::spam::{Learner, SpamStore};
use sterna_storage_directory::{
    Directory, FilterScript, ScriptSet, StoredScript, may_drop_mail, may_send_mail_on,
};
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_mail::mailstore::{
    FOLDED_FOLDERS, IdentityId, MailStore, Mailbox, MailboxName, MetadataEntry, NamedAddress, SpecialUse,
    StoredIdentity,
};
use sterna_storage_types::{AccountId, Address, DomainId, ImportId, Result, boxed};

use super::former::FormerPrimary;
use super::merge_accounts::Counterpart;
use crate::backup::foreign_message::ensure_mailbox;

/// Merges the settings of new accounts. The stores are those of this installation.
pub struct NewAccountsMerge<'a> {
    /// The former primary region.
    pub former: &'a FormerPrimary,
    /// The mail store.
    pub mail: &'a MailStore,
    /// The directory.
    pub directory: &'a Directory,
    /// The store with the lists of senders.
    pub spam: &'a SpamStore,
}

/// What stays in the former primary region.
#[derive(Debug, Default)]
pub struct LeftOfNewAccounts {
    /// The accounts that are not created here yet.
    pub awaited: Vec<Address>,
    /// The settings that conflict with one here, exceed a limit, or would give others access or drop mail.
    pub unmerged: Vec<Unmerged>,
}

/// Something that a user has entered.
enum Setting {
    /// With its special use and sort order.
    Folder(MailboxName, Option<SpecialUse>, u32),
    /// Of a folder, or else of the account.
    Annotation(Option<MailboxName>, MetadataEntry),
    Subscription(MailboxName, bool),
    /// Without Reply-To and Bcc.
    Identity(IdentityId, StoredIdentity),
    /// The Reply-To and Bcc of this identity.
    Recipients(StoredIdentity),
    Script(FilterScript),
    ActiveScript(FilterScript),
    /// With whether it is allowed.
    Sender(String, bool),
}

impl Setting {
    /// Returns what a report calls it.
    fn describe(&self) -> String {
        match self {
            Self::Folder(name, ..) => format!("folder {name}"),
            Self::Annotation(Some(name), _) => format!("annotations of {name}"),
            Self::Annotation(None, _) => "preferences and annotations".to_owned(),
            Self::Subscription(name, _) => format!("subscription to {name}"),
            Self::Identity(..) => "JMAP identities".to_owned(),
            Self::Recipients(_) => "Reply-To and Bcc".to_owned(),
            Self::Script(script) => format!("script {:?}", script.name),
            Self::ActiveScript(_) => "choice of the active script".to_owned(),
            Self::Sender(_, false) => "blocked senders".to_owned(),
            Self::Sender(_, true) => "lists of senders".to_owned(),
        }
    }

    /// Returns the octets that its mark hashes: a tag, and each field after its length. Marks are stored, so this form must
    /// not change.
    fn encode(&self) -> Vec<u8> {
        let (tag, fields): (u8, Vec<Vec<u8>>) = match self {
            Self::Folder(name, special_use, sort_order) => {
                let special_use = optional(special_use.map(SpecialUse::attribute));
                (b'f', vec![name.as_str().into(), special_use, sort_order.to_be_bytes().to_vec()])
            }
            Self::Annotation(folder, MetadataEntry { user, name, value }) => {
                let folder = optional(folder.as_ref().map(MailboxName::as_str));
                (b'a', vec![folder, vec![u8::from(user.is_some())], name.as_str().into(), value.clone()])
            }
            Self::Subscription(name, is_on) => (b'u', vec![name.as_str().into(), vec![u8::from(*is_on)]]),
            Self::Identity(id, identity) => {
                let fields = vec![
                    id.to_vec(),
                    optional(identity.email.as_deref()),
                    optional(identity.name.as_deref()),
                    identity.text_signature.as_str().into(),
                    identity.html_signature.as_str().into(),
                ];
                (b'i', fields)
            }
            Self::Recipients(identity) => {
                let lists = [&identity.reply_to, &identity.bcc].into_iter().zip([b'r', b'b']);
                let mut fields = Vec::new();
                for (list, kind) in lists {
                    for NamedAddress { name, email } in list.iter().flatten() {
                        fields.extend([vec![kind], optional(name.as_deref()), email.as_str().into()]);
                    }
                }
                (b'r', fields)
            }
            Self::Script(script) => (b's', vec![script.name.as_str().into(), script.text.as_str().into()]),
            Self::ActiveScript(script) => {
                (b'c', vec![script.name.as_str().into(), script.text.as_str().into()])
            }
            Self::Sender(sender, is_allowed) => {
                (b'l', vec![sender.as_str().into(), vec![u8::from(*is_allowed)]])
            }
        };
        let mut octets = vec![tag];
        for field in fields {
            octets.extend((field.len() as u64).to_be_bytes());
            octets.extend(field);
        }
        octets
    }

    /// Returns the id of its mark. It is the same for all nodes of the former region that have this value.
    fn mark(&self, old: AccountId) -> ImportId {
        let mut hasher = blake3::Hasher::new_derive_key("sterna 1 setting of a former primary region");
        hasher.update(&old.0.to_be_bytes()).update(&self.encode());
        ImportId(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 octets"))
    }
}

/// Encodes a text so that an empty one differs from none.
fn optional(text: Option<&str>) -> Vec<u8> {
    text.map_or_else(Vec::new, |text| [b"+".as_slice(), text.as_bytes()].concat())
}

/// Returns a script in lower case, followed by a copy without the escapes of quoted strings (RFC 5228 §2.4.2). The
/// result contains each string of the script, however it is written.
fn searchable(script: &str) -> String {
    let mut text = script.to_owned();
    let mut characters = script.chars();
    while let Some(character) = characters.next() {
        text.extend(if character == '\\' { characters.next() } else { Some(character) });
    }
    text.to_lowercase()
}

/// Returns whether a script may file mail where it expires: into Trash or Junk among `folders`, or into any folder if
/// the domain has age limits, which also apply to folders that the script creates. It errs towards true.
fn may_let_mail_expire(script: &str, folders: &[Mailbox], has_age_limits: bool) -> bool {
    let text = searchable(script);
    let is_named = |folder: &Mailbox| {
        matches!(folder.special_use, Some(SpecialUse::Trash | SpecialUse::Junk))
            && text.contains(&folder.name.as_str().to_lowercase())
    };
    // A script can also choose a folder by its special use, its id, or a variable.
    let is_indirect = ["\\trash", "\\junk", ":mailboxid", "${"].into_iter().any(|word| text.contains(word));
    text.contains("fileinto") && (has_age_limits || is_indirect || folders.iter().any(is_named))
}

/// Returns whether a script may set `\Deleted`, so that the next expunge removes the mail. It errs towards true.
fn may_flag_as_deleted(script: &str) -> bool {
    let text = searchable(script);
    let has_any = |words: &[&str]| words.iter().any(|word| text.contains(word));
    // A variable can hold the flag too.
    has_any(&["addflag", "setflag", ":flags"]) && has_any(&["\\deleted", "${"])
}

fn without_recipients(identity: &StoredIdentity) -> StoredIdentity {
    StoredIdentity { reply_to: None, bcc: None, ..identity.clone() }
}

impl NewAccountsMerge<'_> {
    /// Merges all new accounts. Must precede the merge of their mail, which creates folders without their properties.
    #[boxed]
    pub async fn run(&self) -> Result<LeftOfNewAccounts> {
        let Self { former, mail, directory, .. } = *self;
        let here: HashSet<AccountId> =
            mail.retained_accounts().await?.into_iter().map(|(id, _)| id).collect();
        let mut left = LeftOfNewAccounts::default();
        for (old, domain) in former.mail.retained_accounts().await? {
            if here.contains(&old) {
                continue;
            }
            match Counterpart::find(former, mail, directory, old, domain).await? {
                Counterpart::Missing(address) => left.awaited.push(address),
                Counterpart::Taken(address, cause) => {
                    let object = format!("folders and settings of {address}");
                    left.unmerged.push(Unmerged::change(object, format!("wait, because {cause}")));
                    left.awaited.push(address);
                }
                Counterpart::Found(address, account, domain) => {
                    let names = match self.merge_account(old, Learner { account, domain }).await {
                        Ok(names) => names,
                        Err(error) if error.is_temporary() => return Err(error),
                        // Damage in one account holds up no other.
                        Err(_) => BTreeSet::from(["folders and settings".to_owned()]),
                    };
                    for name in names {
                        left.unmerged.push(Unmerged::change(format!("{name} of {address}"), "not copied"));
                    }
                }
                Counterpart::Purged(_) => {}
            }
        }
        Ok(left)
    }

    /// Returns the names of the settings that stay unmerged.
    #[boxed]
    async fn merge_account(&self, old: AccountId, new: Learner) -> Result<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        for setting in self.read_settings(old).await? {
            let mark = [setting.mark(old)];
            if self.mail.imported(new.account, &mark).await?[0].is_some() {
                continue;
            }
            match self.add_setting(&setting, new).await {
                Ok(true) => self.mail.mark_merged(new.account, &mark).await?,
                Err(error) if error.is_temporary() => return Err(error),
                Ok(false) | Err(_) => {
                    names.insert(setting.describe());
                }
            }
        }
        Ok(names)
    }

    /// Returns the settings in the former region, each after those that it depends on.
    #[boxed]
    async fn read_settings(&self, old: AccountId) -> Result<Vec<Setting>> {
        let FormerPrimary { mail, directory, spam, .. } = self.former;
        let mut settings = Vec::new();
        for folder in mail.mailboxes(old).await? {
            let name = folder.name;
            settings.push(Setting::Folder(name.clone(), folder.special_use, folder.sort_order));
            for entry in mail.metadata(old, Some(folder.id), old).await? {
                settings.push(Setting::Annotation(Some(name.clone()), entry));
            }
            // An account begins with subscriptions to these.
            let is_standard = SpecialUse::STANDARD.iter().any(|(standard, _)| *standard == name.as_str());
            if !folder.subscribed && (is_standard || name.is_inbox()) {
                settings.push(Setting::Subscription(name, false));
            }
        }
        for name in mail.subscriptions(old).await? {
            settings.push(Setting::Subscription(name, true));
        }
        for entry in mail.metadata(old, None, old).await? {
            if entry.name != FOLDED_FOLDERS {
                settings.push(Setting::Annotation(None, entry));
            }
        }
        for (id, identity) in mail.identities(old).await? {
            settings.push(Setting::Identity(id, without_recipients(&identity)));
            if identity.reply_to.is_some() || identity.bcc.is_some() {
                settings.push(Setting::Recipients(identity));
            }
        }
        let scripts = directory.script_set(old).await?;
        for (name, stored) in scripts.scripts {
            let script = FilterScript { name, text: stored.text };
            settings.push(Setting::Script(script.clone()));
            if scripts.active.as_ref() == Some(&script.name) {
                settings.push(Setting::ActiveScript(script));
            }
        }
        for (sender, is_allowed) in spam.sender_lists(old).await?.senders {
            settings.push(Setting::Sender(sender, is_allowed));
        }
        Ok(settings)
    }

    /// Returns whether an account's active script, or a script of its domain, may include another by its name. A script
    /// can then be in force without being active.
    #[boxed]
    async fn may_include(&self, own: &ScriptSet, domain: DomainId) -> Result<bool> {
        let includes = |text: &str| text.to_ascii_lowercase().contains("include");
        for entry in self.directory.scripts(domain).await? {
            if self.directory.script(domain, &entry.name).await?.is_some_and(|text| includes(&text)) {
                return Ok(true);
            }
        }
        let active = own.active.as_ref().and_then(|name| own.scripts.get(name));
        Ok(active.is_some_and(|script| includes(&script.text)))
    }

    /// Returns whether only the user of the account here may put a script in force.
    #[boxed]
    async fn needs_consent(&self, script: &FilterScript, new: Learner) -> Result<bool> {
        let text = &script.text;
        let folders = self.mail.mailboxes(new.account).await?;
        let domain = self.directory.domain_by_id(new.domain).await?;
        let has_age_limits = domain.is_none_or(|domain| !domain.age_limits.is_empty());
        Ok(may_send_mail_on(text)
            || may_drop_mail(text)
            || may_flag_as_deleted(text)
            || may_let_mail_expire(text, &folders, has_age_limits))
    }

    /// Adds a setting, unless the account has one in its place. Returns whether it is in force afterwards. Adds nothing
    /// that leads mail to others, because the account here has other credentials (invariant I13). Adds nothing
    /// that drops mail either, because the account may be another person's.
    #[boxed]
    async fn add_setting(&self, setting: &Setting, new: Learner) -> Result<bool> {
        let Self { mail, directory, spam, .. } = *self;
        let account = new.account;
        match setting {
            Setting::Folder(name, special_use, sort_order) => {
                ensure_mailbox(mail, account, name, None).await?;
                let own = mail.mailbox(account, name).await?;
                mail.add_properties(account, &own, *special_use, *sort_order).await?;
                Ok(special_use.is_none() || own.special_use.is_none() || own.special_use == *special_use)
            }
            Setting::Annotation(name, entry) => {
                let mailbox = match name {
                    Some(name) => Some(mail.mailbox_id(account, name).await?),
                    None => None,
                };
                mail.add_metadata(account, mailbox, account, vec![entry.clone()]).await?;
                let wanted = MetadataEntry { user: entry.user.map(|_| account), ..entry.clone() };
                Ok(mail.metadata(account, mailbox, account).await?.contains(&wanted))
            }
            Setting::Subscription(name, is_subscribed) => {
                mail.set_subscribed(account, name, *is_subscribed).await?;
                Ok(true)
            }
            Setting::Identity(id, identity) => {
                mail.change_identity(account, *id, |own| Ok(own.or_else(|| Some(identity.clone())))).await?;
                Ok(mail
                    .identity(account, *id)
                    .await?
                    .is_some_and(|own| without_recipients(&own) == *identity))
            }
            Setting::Recipients(identity) => {
                let all = mail.identities(account).await?;
                Ok(all.iter().any(|(_, own)| own.reply_to == identity.reply_to && own.bcc == identity.bcc))
            }
            Setting::Script(script) => {
                let before = directory.script_set(account).await?;
                if let Some(own) = before.scripts.get(&script.name) {
                    return Ok(own.text == script.text);
                }
                if self.needs_consent(script, new).await? && self.may_include(&before, new.domain).await? {
                    return Ok(false);
                }
                let mut after = before.clone();
                let stored = StoredScript { id: rand::random(), text: script.text.clone() };
                after.scripts.insert(script.name.clone(), stored);
                directory.replace_scripts(account, &before, &after).await.map(|()| true)
            }
            Setting::ActiveScript(script) => {
                let before = directory.script_set(account).await?;
                let is_copied = before.scripts.get(&script.name).is_some_and(|own| own.text == script.text);
                if before.active.is_some() || !is_copied || self.needs_consent(script, new).await? {
                    return Ok(before.active.as_ref() == Some(&script.name));
                }
                let mut after = before.clone();
                after.active = Some(script.name.clone());
                directory.replace_scripts(account, &before, &after).await.map(|()| true)
            }
            Setting::Sender(sender, is_allowed) => {
                let lists = spam.sender_lists(account).await?;
                if let Some(own) = lists.senders.get(sender) {
                    return Ok(own == is_allowed);
                }
                // The mail of a blocked sender is junk, which expires.
                if !*is_allowed {
                    return Ok(false);
                }
                spam.change_sender_lists(new, &[(sender.clone(), Some(*is_allowed))]).await?;
                Ok(true)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::MailboxId;

    use super::*;

    #[test]
    fn only_filing_into_trash_or_junk_expires() {
        let folder = |name: &str, special_use: Option<SpecialUse>| Mailbox {
            id: MailboxId(1),
            name: name.parse().expect("a name"),
            special_use,
            uid_validity: 1,
            subscribed: true,
            sort_order: 0,
        };
        let folders = [folder("Bin", Some(SpecialUse::Trash)), folder("Plans", None)];
        for (script, expires) in [
            (r#"fileinto :create "Bin/Old";"#, true),
            (r#"fileinto "B\in";"#, true),
            (r#"fileinto :specialuse "\\Junk" "Plans";"#, true),
            (r#"fileinto "${target}";"#, true),
            (r#"fileinto "Plans";"#, false),
            (r#"vacation "Ich bin nicht da";"#, false),
        ] {
            assert_eq!(may_let_mail_expire(script, &folders, false), expires, "{script}");
        }
    }

    #[test]
    fn only_deleted_flag_needs_consent() {
        for (script, deletes) in [
            (r#"addflag "\\Seen \\DELETED";"#, true),
            (r#"keep :flags ["\\Deleted"];"#, true),
            (r#"addflag "\\De\leted";"#, true),
            (r#"setflag "${flags}";"#, true),
            (r#"fileinto :flags "\\Seen" "Deleted plans";"#, false),
            (r#"vacation "${subject}";"#, false),
        ] {
            assert_eq!(may_flag_as_deleted(script), deletes, "{script}");
        }
    }

    #[test]
    fn marks_of_settings_keep_their_form() {
        let folder = || "Plans".parse::<MailboxName>().expect("a name");
        let script = || FilterScript { name: "main".into(), text: "keep;".into() };
        let entry =
            MetadataEntry { user: Some(AccountId(7)), name: "/comment".into(), value: b"text".to_vec() };
        let identity = StoredIdentity {
            name: Some("Eve".into()),
            bcc: Some(vec![NamedAddress { name: None, email: "bob@a.example".into() }]),
            text_signature: "plain".into(),
            ..StoredIdentity::default()
        };
        let forms = [
            (Setting::Folder(folder(), Some(SpecialUse::Sent), 2), "f|Plans|+\\Sent|\0\0\0\x02"),
            (Setting::Annotation(Some(folder()), entry), "a|+Plans|\x01|/comment|text"),
            (Setting::Subscription(folder(), false), "u|Plans|\0"),
            (Setting::Identity(*b"identity", without_recipients(&identity)), "i|identity||+Eve|plain|"),
            (Setting::Recipients(identity), "r|b||bob@a.example"),
            (Setting::Script(script()), "s|main|keep;"),
            (Setting::ActiveScript(script()), "c|main|keep;"),
            (Setting::Sender("b.example".into(), true), "l|b.example|\x01"),
        ];
        for (setting, form) in forms {
            let mut expected = vec![form.as_bytes()[0]];
            for field in form.split('|').skip(1) {
                expected.extend((field.len() as u64).to_be_bytes());
                expected.extend(field.bytes());
            }
            assert_eq!(setting.encode(), expected, "{form:?}");
        }
    }
}
