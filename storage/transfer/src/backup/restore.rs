//! Restores an account, a mailbox or single messages into the running installation. Adds what is missing, and
//! changes nothing that exists and can be read. What was taken away since the backup does not return (invariant I13).

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use futures::TryStreamExt;
use sterna_storage_auxiliary::spam::{Learner, SpamOmissions, SpamStore};
use sterna_storage_bodies::{BODIES_BATCH, BodyStore, Extent, FixedMemory};
use sterna_storage_directory::{
    ACCOUNT_SCRIPTS, Account, Alias, DIRECTORY_PAGE_ITEMS, Directory, LastAccess, StoredScript,
    has_helpdesk_password_ended, may_send_mail_on,
};
use sterna_storage_groupware::{GroupwareStore, RestoredHome};
use sterna_storage_kv::table::Tables;
use sterna_storage_mail::mailstore::{
    CopyFilter, DeliveredBody, MailStore, Mailbox, MailboxName, MessageMetadata, Quota, SpecialUse,
};
use sterna_storage_types::{
    AccountId, Address, BodyId, DomainId, Error, MailboxId, MailboxKey, Result, Uid, boxed,
};

use super::contents::BackupContents;
use super::copied_tables::copy_account;
use super::damaged_bodies::{check_all, rewrite_from};
use super::foreign_message::{self, MessageBatch, ensure_mailbox, has_text, hash, is_damage};
use super::listed_accounts::ListedAccounts;
use super::missing::{CopiesByText, MessageCopy, Unmatched, match_bodies};
use super::restored_bodies::{RESTORE_AHEAD_OCTETS, RestoredBodies};
use super::restored_settings::SettingsRestore;
use super::target::BackupTarget;
use crate::migrate::InstallationDatabases;

/// Number of octets from the start of a message that a filter receives. These octets contain the header, or
/// the first part of a very long header.
const HEADER_OCTETS: u64 = 64 << 10;

/// Maximum lines of [`RestoreTotals::left_out`]. A further one counts the rest.
const LEFT_OUT_LINES: usize = 1_000;

/// Decides from the first octets of a message whether the message is restored.
pub type HeaderFilter = Arc<dyn Fn(&[u8]) -> bool + Send + Sync>;

/// What to restore.
#[derive(Clone)]
pub struct RestoreSelection {
    /// Address of the account.
    pub address: Address,
    /// If set, this existing account of the same domain receives the data.
    pub to: Option<Address>,
    /// If set, only this mailbox and the mailboxes below it are restored.
    pub folder: Option<MailboxName>,
    /// If set, only the messages that this filter accepts are restored.
    pub filter: Option<HeaderFilter>,
    /// If set, the messages go into mailboxes below this mailbox. A message is then restored even if the
    /// account still has it in another mailbox.
    pub into: Option<MailboxName>,
    /// Whether the account is restored even if it was erased.
    pub skips_erasure: bool,
}

/// Result of the restore for one mailbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredFolder {
    /// Name of the mailbox to which the messages were restored.
    pub name: MailboxName,
    /// Messages restored, including those whose damaged body was written again.
    pub restored: u64,
    /// Messages that the account already had.
    pub present: u64,
    /// Messages that could not be read from the backup.
    pub unreadable: u64,
    /// Messages that were left out because an administrator has recalled them.
    pub recalled: u64,
}

/// Result of a restore.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RestoreTotals {
    /// Whether the account had been deleted and was created again.
    pub is_account_new: bool,
    /// Whether that account is suspended.
    pub is_suspended: bool,
    /// Whether that account lacks the password of the backup, and no newer one is known.
    pub is_password_removed: bool,
    /// Whether its active script is now inactive, because it may have been withdrawn since the backup.
    pub is_script_inactive: bool,
    /// What that account had in the backup and has not got back, apart from messages.
    pub left_out: Vec<String>,
    /// Names the account's legal holds, and an erasure that does not apply.
    pub holds_and_erasures: Vec<String>,
    /// Why not all messages that the account still had were checked for damage.
    pub check_failure: Option<String>,
    /// The result for each mailbox.
    pub folders: Vec<RestoredFolder>,
    /// The result for calendars and address books. Only the restore of a whole account has them.
    pub groupware: RestoredHome,
}

/// Restores accounts from an open backup.
pub struct AccountRestore<'a> {
    /// The backup.
    pub backup: &'a BackupContents,
    /// The installation's target, if the backup is from the other region's. It lists the later holds and erasures.
    pub current_target: Option<&'a BackupTarget>,
    /// The installation's directory of domains and accounts.
    pub directory: &'a Directory,
    /// The installation's mailboxes.
    pub mail: &'a MailStore,
    /// The installation's calendars and address books.
    pub groupware: &'a GroupwareStore,
    /// The installation's message bodies.
    pub bodies: &'a BodyStore,
    /// The installation's spam filter.
    pub spam: &'a SpamStore,
    /// The databases of these stores.
    pub databases: &'a InstallationDatabases,
    /// All tables. Their fates say which of them are copied.
    pub tables: &'a Tables,
    /// See [`CopyFilter::is_archived`].
    pub is_archived: fn(&[u8]) -> bool,
    /// Progress callback. Receives the number of messages that were compared or restored.
    pub progress: &'a (dyn Fn(u64) + Send + Sync),
}

/// A mailbox in the backup, and the current mailbox to which its messages are restored.
struct Folder {
    old: Mailbox,
    name: MailboxName,
    /// Id of the mailbox in the running installation; `None` if it does not exist yet.
    now: Option<MailboxId>,
    /// If its metadata is damaged in the backup, the number of messages whose records can be read.
    readable: Option<u64>,
}

/// Whether a message of the backup must be restored. Determined only for messages that `match_bodies` has
/// left unmatched.
enum MessageState {
    Missing,
    /// An earlier restore has already added the message.
    Present,
    /// The filter does not accept the message.
    Unwanted,
    Recalled,
}

/// Reads and writes the messages of one account.
struct Messages<'a> {
    restore: &'a AccountRestore<'a>,
    selection: &'a RestoreSelection,
    /// The mailboxes that the account has now.
    present: &'a [Mailbox],
    old: AccountId,
    account: AccountId,
    domain: DomainId,
    /// The bodies of the recalls that are still listed.
    listed_recalls: HashSet<BodyId>,
}

#[boxed]
impl AccountRestore<'_> {
    /// Restores what is missing. Can be repeated after an interruption. Fails with `NotFound` if the backup
    /// does not have the account or the mailbox. Two restores of the same account must not run at the same
    /// time.
    pub async fn run(&self, selection: &RestoreSelection) -> Result<RestoreTotals> {
        let (old, own) = self.accounts(&selection.address).await?;
        let other = self.other_recipient(selection, own.as_deref()).await?;
        let listed = ListedAccounts {
            target: &self.backup.target,
            other: self.current_target,
            directory: self.directory,
            mail: self.mail,
        };
        let admission = listed.admit(&self.backup.directory, &old, selection.skips_erasure).await?;
        let is_own = other.is_none();
        let found = other.or(own);
        let mut totals = RestoreTotals { is_account_new: found.is_none(), ..RestoreTotals::default() };
        let account = match found {
            Some(account) => account,
            None => self.create_account(&old).await?,
        };
        totals.holds_and_erasures = listed.follow(admission, is_own.then_some(&*account)).await?;
        if totals.is_account_new {
            totals.is_suspended = !account.enabled;
            totals.is_password_removed = old.password_hash.is_some() && account.password_hash.is_none();
        }
        // A backup that was made after the interruption has only the incomplete account.
        if is_own
            && !is_same_account(&old, &account)
            && self.directory.is_restore_unfinished(account.id).await?
        {
            self.restore_settings(&old, &account, selection, &mut totals).await?;
            self.directory.finish_restore(account.id).await?;
        }
        let present = self.mail.mailboxes(account.id).await?;
        let mut folders = self.folders(selection, &old, &account, &present).await?;
        let messages = Messages {
            restore: self,
            selection,
            present: &present,
            old: old.id,
            account: account.id,
            domain: account.domain,
            listed_recalls: self.mail.listed_recalls(account.domain).await?,
        };
        let Unmatched { backup: missing, matched, present: mut by_text } =
            messages.compare(&mut folders).await?;
        let mut results = BTreeMap::new();
        for (number, folder) in folders.into_iter().enumerate() {
            if !selection.includes(&folder.old.name) {
                continue;
            }
            let of_folder = missing.iter().filter(|copy| copy.folder == Some(number)).copied().collect();
            results.insert(number, messages.restore_folder(folder, of_folder, &mut by_text).await?);
        }
        // They come last, so that damage to them keeps no mail from returning.
        if selection.is_whole() {
            totals.groupware = self.groupware.restore(&self.backup.groupware, old.id, account.id).await?;
        }
        // The search for one message must not read all others.
        if selection.filter.is_none() {
            totals.check_failure =
                messages.repair(matched, &mut results).await.err().map(|error| error.to_string());
        }
        totals.folders = results.into_values().collect();
        Ok(totals)
    }

    /// Returns the account as stored in the backup and, if it still exists, the current account. The two may
    /// have different addresses, since an account can be renamed after the backup.
    async fn accounts(&self, address: &Address) -> Result<(Arc<Account>, Option<Arc<Account>>)> {
        let same_in = async |directory: &Directory, account: &Account| {
            Ok::<_, Error>(
                directory.account(account.id).await?.filter(|found| is_same_account(found, account)),
            )
        };
        let present = self.directory.account_by_address(address).await?;
        if let Some(account) = &present
            && let Some(old) = same_in(&self.backup.directory, account).await?
        {
            return Ok((old, present));
        }
        let old = self.backup.directory.account_by_address(address).await?;
        let old = old.ok_or_else(|| {
            Error::NotFound(format!("account {address} in the backup (--at chooses another time)").into())
        })?;
        let renamed = match same_in(self.directory, &old).await? {
            None => self.directory.successor(&old).await?,
            renamed => renamed,
        };
        Ok((old, renamed))
    }

    /// Returns the account that receives the data, unless that is its `own` account. Fails with `Invalid` if
    /// another account has taken the address and the caller has not chosen: it may be another person's.
    async fn other_recipient(
        &self,
        selection: &RestoreSelection,
        own: Option<&Account>,
    ) -> Result<Option<Arc<Account>>> {
        let address = &selection.address;
        let Some(to) = &selection.to else {
            if own.is_some() || self.directory.account_by_address(address).await?.is_none() {
                return Ok(None);
            }
            let text = format!(
                "{address} is now another account than in the backup. Name the account that may get the old mail: \
                 --to ADDRESS, which can be this address"
            );
            return Err(Error::Invalid(text.into()));
        };
        // Recalls and keys belong to a domain.
        if to.domain() != address.domain() {
            return Err(Error::Invalid(format!("{to} is not in the domain of {address}").into()));
        }
        let account = self.directory.account_by_address(to).await?;
        let account = account.ok_or_else(|| Error::NotFound(format!("account {to}").into()))?;
        Ok(own.is_none_or(|own| own.id != account.id).then_some(account))
    }

    /// Finds, for each mailbox of the backup, the current mailbox to which its messages are restored.
    async fn folders(
        &self,
        selection: &RestoreSelection,
        old: &Account,
        account: &Account,
        present: &[Mailbox],
    ) -> Result<Vec<Folder>> {
        let may_match_ids = is_same_account(old, account) && selection.into.is_none();
        let mut folders = Vec::new();
        for mailbox in self.backup.mail.mailboxes(old.id).await? {
            // A mailbox keeps its id when it is renamed.
            let is_same = |other: &&Mailbox| may_match_ids && other.id == mailbox.id;
            let name = match &selection.into {
                Some(above) => format!("{above}{}{}", MailboxName::SEPARATOR, mailbox.name).parse()?,
                None => mailbox.name.clone(),
            };
            let now =
                present.iter().find(is_same).or_else(|| present.iter().find(|other| other.name == name));
            let name = now.map_or(name, |now| now.name.clone());
            folders.push(Folder { old: mailbox, name, now: now.map(|now| now.id), readable: None });
        }
        if !folders.iter().any(|folder| selection.includes(&folder.old.name)) {
            let name = selection.folder.as_ref().map_or("", MailboxName::as_str);
            return Err(Error::NotFound(format!("mailbox {name:?} in the backup").into()));
        }
        Ok(folders)
    }

    /// Creates a deleted account again, with its password, second factor and settings.
    async fn create_account(&self, old: &Account) -> Result<Arc<Account>> {
        let factor = self.backup.directory.second_factor(old.id).await?.filter(|factor| factor.is_confirmed);
        let init_mailboxes = |id, domain| self.mail.init_account(id, domain);
        let account = self.directory.recreate_account(old, factor.as_ref(), init_mailboxes).await?;
        tracing::info!(account = %account.address, "deleted account created again from a backup");
        Ok(account)
    }

    /// Gives a new account all but its messages, events and contacts.
    async fn restore_settings(
        &self,
        old: &Account,
        account: &Account,
        selection: &RestoreSelection,
        totals: &mut RestoreTotals,
    ) -> Result<()> {
        let Self { backup, directory, mail, groupware, .. } = *self;
        let left_out = &mut totals.left_out;
        let spam = self.restore_spam_filter(old.id, account).await?;
        if spam.blocked_senders > 0 {
            left_out.push(format!("senders that it has blocked after the backup: {}", spam.blocked_senders));
        }
        if spam.is_forgotten {
            left_out.push("what its spam filter has learned, and was made to forget since".to_owned());
        }
        copy_account(self.tables, &backup.databases, old.id, self.databases, account.id).await?;
        let last = directory.last_access(old).await?;
        totals.is_script_inactive = self.restore_scripts(old, account, last.as_ref()).await?;
        directory.follow_saved_targets(&backup.directory, account).await?;
        self.restore_identities(old, account, left_out).await?;
        directory.regain_targets(account).await?;
        self.restore_aliases(old, account, last.as_ref(), left_out).await?;
        let mut settings =
            SettingsRestore { backup, directory, mail, groupware, old, account, left_out: &mut *left_out };
        let restored = settings.run(selection.is_whole()).await;
        match restored {
            // Neither damage nor a full list must keep mail from returning.
            Err(error) if is_damage(&error) || matches!(error, Error::TooLarge(_)) => {
                left_out.push(format!("further groups, annotations, subscriptions and shares: {error}"));
            }
            restored => restored?,
        }
        if left_out.len() > LEFT_OUT_LINES {
            let more = left_out.len() - LEFT_OUT_LINES;
            left_out.truncate(LEFT_OUT_LINES);
            left_out.push(format!("{more} more"));
        }
        Ok(())
    }

    /// Adds the lists of senders, and what the spam filter has learned. Damage to them must not keep mail from
    /// returning.
    async fn restore_spam_filter(&self, old: AccountId, account: &Account) -> Result<SpamOmissions> {
        let learner = Learner { account: account.id, domain: account.domain };
        let predecessor = self.directory.predecessor_of(account.id).await?;
        match self.spam.restore(&self.backup.spam, old, learner, predecessor).await {
            Err(error) if is_damage(&error) => {
                // Meaning: found by a restore, which continues. The account may lack its lists of senders,
                // contacts or examples.
                // Remedy: run `sterna backup verify`; let the user check the lists, and run
                // `sterna spam learn`.
                tracing::error!(account = %account.address, %error, "spam filter cannot be read in the backup");
                Ok(SpamOmissions::default())
            }
            restored => restored,
        }
    }

    /// Adds the scripts that the account lacks. Keeps the scripts that the user has written or activated
    /// since an interrupted restore. Returns whether the active script was left inactive, since it may send mail to
    /// an address that the account has removed after the backup, or has ended with a helpdesk's password.
    async fn restore_scripts(
        &self,
        old: &Account,
        account: &Account,
        last: Option<&LastAccess>,
    ) -> Result<bool> {
        let is_unchanged = match last {
            Some(last) => last.had_scripts(&self.backup.directory, old.id).await?,
            None => false,
        };
        let has_ended = has_helpdesk_password_ended(old, account);
        let backup = self.backup.directory.script_set(old.id).await?;
        let before = self.directory.script_set(account.id).await?;
        let mut after = before.clone();
        let mut is_left_inactive = false;
        for (name, StoredScript { text, .. }) in backup.scripts {
            if !after.scripts.contains_key(&name) && after.scripts.len() < ACCOUNT_SCRIPTS {
                let was_active = has_ended.then(|| backup.active.as_ref() == Some(&name));
                let was_active = was_active.max(backup.paused.get(&name).copied());
                after.paused.extend(was_active.map(|was_active| (name.clone(), was_active)));
                after.scripts.insert(name.clone(), StoredScript { id: rand::random(), text: text.clone() });
            }
            let is_present = after.scripts.get(&name).is_some_and(|script| script.text == text);
            if is_present && before.active.is_none() && backup.active.as_ref() == Some(&name) {
                is_left_inactive = has_ended || (!is_unchanged && may_send_mail_on(&text));
                after.active = (!is_left_inactive).then_some(name);
            }
        }
        if after != before {
            self.directory.replace_scripts(account.id, &before, &after).await?;
        }
        Ok(is_left_inactive)
    }

    /// Adds the identities that the account lacks, with their signatures. A Reply-To and Bcc that may have
    /// paused since return paused.
    async fn restore_identities(
        &self,
        old: &Account,
        account: &Account,
        left_out: &mut Vec<String>,
    ) -> Result<()> {
        let has_ended = has_helpdesk_password_ended(old, account);
        for (id, mut identity) in self.backup.mail.identities(old.id).await? {
            let address = identity.email.clone().unwrap_or_else(|| old.address.to_string());
            if has_ended && (identity.reply_to.is_some() || identity.bcc.is_some()) {
                left_out.push(format!("Reply-To and Bcc of an identity of {address}"));
                identity = identity.paused();
            }
            match self
                .mail
                .change_identity(account.id, id, |present| Ok(present.or(Some(identity.clone()))))
                .await
            {
                // The user's own identities have reached the limit.
                Err(Error::OverQuota(_)) => left_out.push(format!("an identity of {address}")),
                stored => stored?,
            }
        }
        Ok(())
    }

    /// Adds the personal and ordinary aliases that the account lacks, and still had at its deletion.
    async fn restore_aliases(
        &self,
        old: &Account,
        account: &Account,
        last: Option<&LastAccess>,
        left_out: &mut Vec<String>,
    ) -> Result<()> {
        let personal = self.backup.directory.personal_aliases(old.id).await?;
        for alias in &personal {
            if last.is_some_and(|last| !last.had_personal_alias(&alias.address)) {
                left_out.push(format!("the alias {}", alias.address));
                continue;
            }
            self.directory.release_alias_of_deleted(account.domain, &alias.address).await?;
            // Creating the alias can fail, for example because the domain's limit for personal aliases was
            // lowered after the backup. The alias is then skipped. An alias that has expired is created
            // anyway, and the cleanup deletes it within a minute.
            match self.directory.create_personal_alias(account.id, alias).await {
                Err(Error::Exists(_) | Error::Denied(_) | Error::TooLarge(_)) => {
                    let own = self.directory.personal_aliases(account.id).await?;
                    if own.iter().all(|own| own.address != alias.address) {
                        left_out.push(format!("the alias {}", alias.address));
                    }
                }
                created => created?,
            }
        }
        let mut ordinary = self.aliases_of(&old.address).await?;
        ordinary.retain(|alias| personal.iter().all(|own| own.address != alias.address));
        for alias in ordinary {
            if last.is_some_and(|last| !last.had_alias(&alias)) {
                if self.directory.alias(&alias.address).await?.is_none() {
                    left_out.push(format!("the alias {}", alias.address));
                }
                continue;
            }
            match self.directory.create_alias(&alias).await {
                Err(Error::Exists(_)) => {}
                created => created?,
            }
        }
        Ok(())
    }

    /// Returns the aliases in the account's domain that point to the account.
    async fn aliases_of(&self, address: &Address) -> Result<Vec<Alias>> {
        let mut found = Vec::new();
        let mut after = None;
        loop {
            let aliases =
                self.backup.directory.aliases(address.domain(), after.as_deref(), DIRECTORY_PAGE_ITEMS);
            let page = aliases.await?;
            let is_named =
                |alias: &Alias| alias.targets.iter().any(|to| to.lookup_key() == address.lookup_key());
            found.extend(page.items.into_iter().filter(is_named));
            match page.next {
                Some(next) => after = Some(next),
                None => return Ok(found),
            }
        }
    }
}

/// Returns whether two records describe the same account. The backup may come from another installation, in
/// which the same ids belong to different accounts. The creation time must therefore match too.
fn is_same_account(one: &Account, other: &Account) -> bool {
    one.id == other.id && one.created == other.created
}

fn copy_of(place: usize, (uid, record): (Uid, MessageMetadata)) -> MessageCopy {
    MessageCopy {
        folder: None,
        place,
        uid,
        body: record.body,
        date: record.internal_date,
        size_octets: record.size_octets,
        may_have_moved: false,
    }
}

impl RestoreSelection {
    fn is_whole(&self) -> bool {
        self.folder.is_none() && self.filter.is_none() && self.into.is_none()
    }

    fn includes(&self, name: &MailboxName) -> bool {
        self.folder.as_ref().is_none_or(|folder| name == folder || name.is_inferior_to(folder))
    }
}

impl Messages<'_> {
    /// Compares the messages by body id. An unmatched current message
    /// may have the same text as an unmatched message of the backup.
    async fn compare(&self, folders: &mut [Folder]) -> Result<Unmatched> {
        let is_apart = self.selection.into.is_some();
        let mut here = Vec::new();
        for (place, mailbox) in self.present.iter().enumerate() {
            let folder = folders.iter().position(|folder| folder.now == Some(mailbox.id));
            let may_have_moved = !is_apart && mailbox.special_use != Some(SpecialUse::Trash);
            if folder.is_some() || !is_apart {
                let records = self.restore.mail.records(self.account, mailbox.id, Uid::MIN..=Uid::MAX);
                let copies: Vec<_> = records.map_ok(|record| copy_of(place, record)).try_collect().await?;
                here.extend(copies.into_iter().map(|copy| MessageCopy { folder, may_have_moved, ..copy }));
            }
        }
        let mut backup = Vec::new();
        for (place, folder) in folders.iter_mut().enumerate() {
            let copies = self.copies_in_backup(folder, place).await?.into_iter();
            backup.extend(copies.map(|copy| MessageCopy { folder: Some(place), ..copy }));
        }
        Ok(match_bodies(backup, here))
    }

    /// Writes the damaged bodies of `matched` messages again, and corrects the counts. `results` has the selected
    /// mailboxes by their places in the backup.
    async fn repair(
        &self,
        matched: Vec<MessageCopy>,
        results: &mut BTreeMap<usize, RestoredFolder>,
    ) -> Result<()> {
        let AccountRestore { backup, bodies, progress, .. } = self.restore;
        let mut places = BTreeMap::<BodyId, Vec<usize>>::new();
        for copy in matched.iter().filter(|copy| results.contains_key(&copy.place)) {
            places.entry(copy.body).or_default().push(copy.place);
        }
        let mut damaged = Vec::new();
        let mut checks = check_all(bodies, places.keys().copied().collect());
        while let Some((body, is_damaged)) = checks.try_next().await? {
            progress(places[&body].len() as u64);
            damaged.extend(is_damaged.then_some(body));
        }
        for body in damaged {
            let is_restored = rewrite_from(&backup.bodies, bodies, body, self.domain).await?;
            for place in &places[&body] {
                let Some(result) = results.get_mut(place) else { continue };
                result.present = result.present.saturating_sub(1);
                result.restored += u64::from(is_restored);
                result.unreadable += u64::from(!is_restored);
            }
        }
        Ok(())
    }

    /// Lists the messages of a mailbox in the backup. Passes over damaged metadata in steps that double.
    async fn copies_in_backup(&self, folder: &mut Folder, place: usize) -> Result<Vec<MessageCopy>> {
        let mut copies: Vec<MessageCopy> = Vec::new();
        let mut next = Some(Uid::MIN);
        let mut step = 1_u32;
        while let Some(mut from) = next.take() {
            let mut records =
                std::pin::pin!(self.restore.backup.mail.records(self.old, folder.old.id, from..=Uid::MAX));
            loop {
                match records.try_next().await {
                    Ok(Some(record)) => {
                        from = record.0;
                        copies.push(copy_of(place, record));
                    }
                    Ok(None) => break,
                    Err(error) if is_damage(&error) => {
                        next = from.get().checked_add(step).and_then(Uid::new);
                        step = step.saturating_mul(2);
                        break;
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        folder.readable = (step > 1).then_some(copies.len() as u64);
        Ok(copies)
    }

    /// Restores the missing messages of a mailbox.
    async fn restore_folder(
        &self,
        mut folder: Folder,
        missing: Vec<MessageCopy>,
        by_text: &mut CopiesByText,
    ) -> Result<RestoredFolder> {
        let all = self.restore.backup.mail.status(self.old, folder.old.id).await?.messages;
        let readable = folder.readable.unwrap_or(all.into());
        let mut result = RestoredFolder {
            name: folder.name.clone(),
            restored: 0,
            present: if self.selection.filter.is_none() {
                readable.saturating_sub(missing.len() as u64)
            } else {
                0
            },
            unreadable: u64::from(all).saturating_sub(readable),
            recalled: 0,
        };
        if self.selection.filter.is_none() {
            self.ensure_folder(&mut folder).await?;
        }
        let mut batch = MessageBatch::default();
        let mut filtered = Vec::new().into_iter();
        for (at, copy) in missing.iter().enumerate() {
            (self.restore.progress)(1);
            if filtered.len() == 0 {
                let next = &missing[at..missing.len().min(at + BODIES_BATCH)];
                filtered = self.filtered(folder.old.id, next).await?.into_iter();
            }
            let (record, is_wanted) = filtered.next().expect("one for each message");
            match self.message_state(copy, &record, is_wanted, by_text).await {
                Ok(MessageState::Missing) => {}
                Ok(MessageState::Present) => {
                    result.present += 1;
                    continue;
                }
                Ok(MessageState::Unwanted) => continue,
                Ok(MessageState::Recalled) => {
                    result.recalled += 1;
                    match self.keep_recalled(&mut folder, &record).await {
                        Err(error) if is_damage(&error) => {}
                        kept => kept?,
                    }
                    continue;
                }
                Err(error) if is_damage(&error) => {
                    // Meaning: found by a restore, which skips the message and continues.
                    // Remedy: run `sterna backup verify`; use another backup.
                    tracing::error!(mailbox = %folder.old.name, uid = %copy.uid, %error, "message cannot be read in the backup");
                    result.unreadable += 1;
                    continue;
                }
                Err(error) => return Err(error),
            }
            batch.push(record);
            if batch.is_full() {
                let mailbox = self.ensure_folder(&mut folder).await?;
                self.add(mailbox, &std::mem::take(&mut batch).records, &mut result).await?;
            }
        }
        if !batch.records.is_empty() {
            let mailbox = self.ensure_folder(&mut folder).await?;
            self.add(mailbox, &batch.records, &mut result).await?;
        }
        Ok(result)
    }

    /// Returns the mailbox to which messages are restored. Creates it if necessary.
    async fn ensure_folder(&self, folder: &mut Folder) -> Result<MailboxId> {
        if let Some(id) = folder.now {
            return Ok(id);
        }
        let mail = self.restore.mail;
        let name = &folder.name;
        let is_moved = *name != folder.old.name;
        let special_use = folder.old.special_use.filter(|_| !is_moved);
        let id = ensure_mailbox(mail, self.account, name, special_use).await?;
        if folder.old.subscribed {
            mail.set_subscribed(self.account, name, true).await?;
        }
        let annotations = self.restore.backup.mail.metadata(self.old, Some(folder.old.id), self.old).await;
        match annotations {
            Err(error) if is_damage(&error) => {}
            entries => mail.add_metadata(self.account, Some(id), self.account, entries?).await?,
        }
        mail.add_properties(
            self.account,
            &mail.mailbox(self.account, name).await?,
            None,
            folder.old.sort_order,
        )
        .await?;
        folder.now = Some(id);
        Ok(id)
    }

    /// Returns the record of each of these messages of the backup, and whether the filter accepts the message.
    async fn filtered(
        &self,
        mailbox: MailboxId,
        copies: &[MessageCopy],
    ) -> Result<Vec<(MessageMetadata, Result<bool>)>> {
        let mail = &self.restore.backup.mail;
        let mut messages = Vec::with_capacity(copies.len());
        for copy in copies {
            messages.push((mail.record(self.old, mailbox, copy.uid).await?, Ok(true)));
        }
        let Some(filter) = &self.selection.filter else { return Ok(messages) };
        let mut queue = mail.scan_queue(self.old, Box::new(FixedMemory(RESTORE_AHEAD_OCTETS)));
        messages.iter().for_each(|(record, _)| queue.push(record, Extent::Start));
        for (_, is_wanted) in &mut messages {
            let header = match queue.open_next().await.expect("the queue has each message") {
                Ok(message) => message.read_all(0..HEADER_OCTETS).await,
                Err(error) => Err(error),
            };
            *is_wanted = match header {
                Err(error) if !is_damage(&error) => return Err(error),
                header => header.map(|header| filter(&header)),
            };
        }
        Ok(messages)
    }

    async fn is_recalled(&self, record: &MessageMetadata) -> Result<bool> {
        let AccountRestore { backup, mail, is_archived, .. } = self.restore;
        let marked = mail.recalls_for(self.old, &[record.body]).await?.remove(&record.body);
        let is_recalled = marked.unwrap_or_else(|| self.listed_recalls.contains(&record.body));
        Ok(is_recalled && !is_archived(&backup.mail.local_header(record).await?))
    }

    /// Gives the account a withheld copy of a recalled message, if it has none and the recall can still be undone.
    async fn keep_recalled(&self, folder: &mut Folder, record: &MessageMetadata) -> Result<()> {
        let AccountRestore { backup, mail, .. } = self.restore;
        let original = DeliveredBody { domain: self.domain, body: record.body };
        if !self.listed_recalls.contains(&record.body)
            || mail.has_recalled_copy(original, self.account).await?
        {
            return Ok(());
        }
        let mailbox = MailboxKey { account: self.account, mailbox: self.ensure_folder(folder).await? };
        let stores = self.stores();
        for body in stores.bodies_of(std::slice::from_ref(record), false).await? {
            let message = foreign_message::with_body(&backup.mail, record, body?).await?;
            mail.add_recalled(mailbox, &message, original).await?;
        }
        Ok(())
    }

    fn stores(&self) -> RestoredBodies<'_> {
        RestoredBodies {
            backup: &self.restore.backup.bodies,
            installation: self.restore.bodies,
            account: self.account,
            domain: self.domain,
        }
    }

    /// Recalls the added messages that a concurrent recall has missed. Each pair is a body in the backup, and the
    /// body of the restored message.
    async fn follow_recalls(&self, bodies: &[(BodyId, BodyId)]) -> Result<()> {
        let mail = self.restore.mail;
        let old: Vec<BodyId> = bodies.iter().map(|(old, _)| *old).collect();
        let recalled = mail.recalls_for(self.old, &old).await?;
        let account = self.account;
        let has_account = move |other: AccountId, _: DomainId| other == account;
        let filter = CopyFilter { has_account: &has_account, is_archived: self.restore.is_archived };
        for (old, new) in bodies {
            let body = DeliveredBody { domain: self.domain, body: *new };
            match recalled.get(old) {
                Some(true) => _ = Box::pin(mail.recall(body, filter)).await?,
                // A later backup has the message under this account and this body.
                Some(false) => mail.spare_from_recall(body, account).await?,
                None => {}
            }
        }
        Ok(())
    }

    /// Checks whether the filter accepts a message, whether it is recalled, and whether an earlier restore has already added a
    /// message with the same text to the account.
    async fn message_state(
        &self,
        copy: &MessageCopy,
        record: &MessageMetadata,
        is_wanted: Result<bool>,
        by_text: &mut CopiesByText,
    ) -> Result<MessageState> {
        if !is_wanted? {
            return Ok(MessageState::Unwanted);
        }
        if self.is_recalled(record).await? {
            return Ok(MessageState::Recalled);
        }
        let candidates = by_text.candidates(copy);
        if candidates.is_empty() {
            return Ok(MessageState::Missing);
        }
        let text = hash(&self.restore.backup.mail, record).await?;
        for candidate in candidates {
            let mailbox = MailboxKey { account: self.account, mailbox: self.present[candidate.place].id };
            if has_text(self.restore.mail, mailbox, candidate.uid, text).await? {
                by_text.remove(&candidate);
                return Ok(MessageState::Present);
            }
        }
        Ok(MessageState::Missing)
    }

    /// Adds messages to a mailbox.
    async fn add(
        &self,
        mailbox: MailboxId,
        records: &[MessageMetadata],
        result: &mut RestoredFolder,
    ) -> Result<()> {
        let mut may_share = true;
        loop {
            let mut messages = Vec::with_capacity(records.len());
            let mut bodies = Vec::with_capacity(records.len());
            let mut spared = Vec::new();
            let mut unreadable = 0;
            let stores = self.stores();
            for (record, body) in records.iter().zip(stores.bodies_of(records, may_share).await?) {
                let message = match body {
                    Ok(body) => foreign_message::with_body(&self.restore.backup.mail, record, body).await,
                    Err(error) => Err(error),
                };
                match message {
                    Ok(message) => {
                        bodies.push((record.body, message.body.id()));
                        spared.extend(record.is_spared.then_some(message.body.id()));
                        messages.push(message);
                    }
                    Err(error) if is_damage(&error) => {
                        tracing::error!(uid = %record.uid, %error, "message cannot be read in the backup");
                        unreadable += 1;
                    }
                    Err(error) => return Err(error),
                }
            }
            // A later recall finds the new bodies through the old ones.
            let copied: Vec<_> = bodies.iter().copied().filter(|(old, new)| old != new).collect();
            self.restore.mail.record_resealed(&copied, self.domain).await?;
            let restored = messages.len() as u64;
            let key = MailboxKey { account: self.account, mailbox };
            match self.restore.mail.append_sparing(key, messages, &spared, Quota::default()).await {
                // A message was to share a body of the installation, but that body was deleted before the
                // append. Retry with bodies that are copied from the backup.
                Err(Error::Invalid(_)) if may_share => may_share = false,
                appended => {
                    appended?;
                    result.restored += restored;
                    result.unreadable += unreadable;
                    return self.follow_recalls(&bodies).await;
                }
            }
        }
    }
}
