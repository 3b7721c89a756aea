//! Translates the access control lists of the source into shares. Servers combine entries in different ways, so each
//! doubt gives fewer rights.

use std::collections::{BTreeMap, HashMap, HashSet};

use sterna_node_api::MailboxView;
use sterna_node_groupware::{Error, FollowedShares, SourceShares};
use sterna_node_import::imap::FolderRights;
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{ACL_ENTRIES, Grantee, MailboxName, Rights};
use sterna_storage_types::{Address, MailboxId};

use super::rows::{Row, Rows, digest};
use super::run::Run;
use crate::domain_move::failure::describe;

/// What the source grants, by the name of the mailbox here.
type NamedShares = BTreeMap<MailboxName, Vec<(Grantee, Rights)>>;

/// What an identifier stands for (RFC 4314 §2).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Holder<'a> {
    User(&'a str),
    /// Dovecot's `$name`, or Cyrus' `group:name`.
    Group(&'a str),
    /// Dovecot's `!$name`. Its rights replace all others of its members.
    OverridingGroup,
    Everyone,
}

/// An entry at the source.
#[derive(Debug)]
struct Entry<'a> {
    identifier: &'a str,
    holder: Holder<'a>,
    is_negative: bool,
    rights: Rights,
}

/// Brings the shares of the user `login`. Each folder of the source comes with its mailbox here.
pub(super) async fn bring(
    run: &mut Run<'_>,
    login: &str,
    folders: &[(FolderRights, MailboxName)],
    mailboxes: &[MailboxView],
) -> anyhow::Result<()> {
    let mut source = NamedShares::new();
    let mut identifiers = HashMap::new();
    for (folder, mailbox) in folders.iter().filter(|(folder, _)| !folder.folder.name_only) {
        let name = folder.folder.levels.join("/");
        let shares = match &folder.entries {
            Ok(entries) if entries.len() <= ACL_ENTRIES => {
                translate(run, login, &name, entries, &mut identifiers).await?
            }
            refused => {
                let reason = refused.as_ref().err().map_or("the list is too long", String::as_str);
                run.leave(&format!("shares of {name}"), format_args!("they cannot be read: {reason}"));
                Vec::new()
            }
        };
        if !shares.is_empty() && !mailboxes.iter().any(|one| one.name == *mailbox) {
            run.leave(&format!("shares of {name}"), "the folder is not here");
        }
        match source.get_mut(mailbox) {
            Some(known) if *known != shares => {
                known.retain(|share| shares.contains(share));
                run.leave(
                    &format!("shares of {mailbox}"),
                    "it has the mail of folders with different shares",
                );
            }
            Some(_) => {}
            None => drop(source.insert(mailbox.clone(), shares)),
        }
    }
    let source = shares_of_copies(run, source, mailboxes).await?;
    let has_none =
        source.values().all(Vec::is_empty) && run.state.mail.lists_revision(run.account.id).await? == 0;
    let followed = match has_none {
        true => FollowedShares::default(),
        false => run.state.groupware.follow_shares(run.account, &source, !run.follows_shares).await?,
    };
    run.brought.shares = followed.shares;
    for (folder, grantee) in followed.withheld {
        let name = format!("share of {folder} with {}", identifiers.get(&grantee).map_or("", String::as_str));
        run.leave(&name, "a move grants no share after the switch: make it by hand");
    }
    for mailbox in followed.changed_here {
        run.leave(&format!("shares of {mailbox}"), "a share was set or removed here, and stays so");
    }
    for (mailbox, error) in followed.failures {
        let name = format!("shares of {mailbox}");
        match error {
            Error::Storage(error) if error.is_temporary() => run.fail(&name, error),
            error => run.leave(&name, describe(&error.into())),
        }
    }
    // Shares are the first part of a pass.
    run.brought.has_all_shares = !run.brought.is_incomplete;
    Ok(())
}

/// Returns the shares by mailbox. Notes the first mailbox that has each folder's name; after the switch only if this
/// pass has created it. No other one gets the folder's shares, also after a switch back.
async fn shares_of_copies(
    run: &mut Run<'_>,
    mut named: NamedShares,
    mailboxes: &[MailboxView],
) -> anyhow::Result<SourceShares> {
    let state = run.state;
    let mut copies = Rows::load(&state.groupware, run.account.id, "mailboxes".to_owned()).await?;
    let row = |one: &MailboxView| Row { key: digest(one.name.as_str()), version: 0, value: one.id.into() };
    let mut unnoted: HashSet<u64> = named.keys().map(|name| digest(name.as_str())).collect();
    copies.rows.retain(|noted| unnoted.remove(&noted.key) || run.is_switched);
    let candidates = if run.is_switched { run.created.as_slice() } else { mailboxes };
    copies.rows.extend(candidates.iter().map(row).filter(|new| unnoted.remove(&new.key)));
    copies.save(&state.groupware).await?;
    let known: HashSet<(u64, u128)> = copies.rows.iter().map(|noted| (noted.key, noted.value)).collect();
    let mut source = SourceShares::new();
    for mailbox in mailboxes {
        let Some(mut shares) = named.remove(&mailbox.name) else { continue };
        let Row { key, value, .. } = row(mailbox);
        if !shares.is_empty() && !known.contains(&(key, value)) {
            shares.clear();
            let name = &mailbox.name;
            run.leave(
                &format!("shares of {name}"),
                "the mailbox is not the copy of that folder: share it by hand",
            );
        }
        source.insert(MailboxId(mailbox.id), shares);
    }
    Ok(source)
}

/// Returns the shares for the list of a folder, and reports the entries that stay behind. Adds the name of each grantee
/// at the source to `identifiers`.
async fn translate(
    run: &mut Run<'_>,
    login: &str,
    folder: &str,
    listed: &[(String, String)],
    identifiers: &mut HashMap<Grantee, String>,
) -> anyhow::Result<Vec<(Grantee, Rights)>> {
    let mut entries: Vec<Entry<'_>> = listed.iter().map(|(name, rights)| Entry::of(name, rights)).collect();
    let is_owner = |name: &str| name.eq_ignore_ascii_case(login) || name == "owner";
    entries.retain(|entry| !matches!(entry.holder, Holder::User(name) if is_owner(name)));
    let mut shares: Vec<(Grantee, Rights)> = Vec::new();
    for entry in entries.iter().filter(|entry| !entry.is_negative && !entry.rights.is_empty()) {
        let share = match safe_rights(entry, &entries) {
            Ok(rights) => grantee(run, login, entry.holder).await?.map(|grantee| (grantee, rights)),
            Err(reason) => Err(reason),
        };
        let name = format!("share of {folder} with {}", entry.identifier);
        match share {
            Ok((Grantee::Account(id), _)) if id == run.account.id => {}
            Ok((grantee, rights)) => {
                identifiers.insert(grantee, entry.identifier.to_owned());
                if rights != entry.rights {
                    run.leave(
                        &name,
                        format_args!("other entries deny the rights {}", entry.rights.minus(rights)),
                    );
                }
                match shares.iter_mut().find(|(known, _)| *known == grantee) {
                    Some((_, known)) => *known = known.minus(known.minus(rights)),
                    None => shares.push((grantee, rights)),
                }
            }
            Err(reason) => run.leave(&name, reason),
        }
    }
    Ok(shares)
}

/// Returns the rights that each holder of a positive entry certainly has at the source.
fn safe_rights(entry: &Entry<'_>, entries: &[Entry<'_>]) -> Result<Rights, &'static str> {
    let mut rights = entry.rights;
    for other in entries {
        let may_apply = match (entry.holder, other.holder) {
            (Holder::User(one), Holder::User(other)) => {
                local_part(one).eq_ignore_ascii_case(local_part(other))
            }
            _ => true,
        };
        match (entry.holder, other.holder) {
            _ if !may_apply => {}
            _ if other.is_negative => rights = rights.minus(other.rights),
            (_, Holder::OverridingGroup) => rights = rights.minus(rights.minus(other.rights)),
            // In Dovecot a user's entry replaces that of its group.
            (Holder::Group(_), Holder::User(_)) if !other.rights.contains(entry.rights) => {
                return Err("a user that may be a member has fewer rights: share the folder by hand");
            }
            // It also replaces that of everyone, and so does a group's.
            (Holder::Everyone, _) if !other.rights.contains(entry.rights) => {
                return Err("a user or group has fewer rights: share the folder by hand");
            }
            _ => {}
        }
    }
    Ok(rights)
}

fn local_part(login: &str) -> &str {
    login.rsplit_once('@').map_or(login, |(local, _)| local)
}

/// Returns the account or group here. The reason does not show whether another domain has an address.
async fn grantee(
    run: &Run<'_>,
    login: &str,
    holder: Holder<'_>,
) -> anyhow::Result<Result<Grantee, &'static str>> {
    let owner = run.account;
    let directory = &run.state.directory;
    let name = match holder {
        Holder::Everyone => return Ok(Ok(Grantee::Domain)),
        Holder::OverridingGroup => {
            return Ok(Err("an overriding group is not copied: share the folder by hand"));
        }
        // If the owner's login is not its local part, neither need a colleague's be.
        Holder::User(name)
            if !name.contains('@') && !login.eq_ignore_ascii_case(owner.address.local_part()) =>
        {
            return Ok(Err("the name is no address: share the folder by hand"));
        }
        Holder::User(name) | Holder::Group(name) => name,
    };
    let address: Option<Address> = match name.contains('@') {
        true => name.parse().ok(),
        false => Address::new(name, owner.address.domain().clone()).ok(),
    };
    let unknown = "the owner can share with no such account or group here";
    let Some(address) = address else { return Ok(Err(unknown)) };
    if matches!(holder, Holder::Group(_)) {
        let group = directory.group(&address).await?.filter(|_| address.domain() == owner.address.domain());
        return Ok(group.map(|group| Grantee::Group(group.id)).ok_or(unknown));
    }
    let Some(user) = directory.account_by_address(&address).await? else { return Ok(Err(unknown)) };
    if user.domain == owner.domain && !is_user_at_source(run, &user).await? {
        return Ok(Err("the account with that address may be another user's: share the folder by hand"));
    }
    let may_share = run.state.mail.may_share(owner.domain, user.domain).await?;
    Ok(may_share.then_some(Grantee::Account(user.id)).ok_or(unknown))
}

/// Returns whether the source means this account by its address. That may have been given to another user here.
async fn is_user_at_source(run: &Run<'_>, user: &Account) -> anyhow::Result<bool> {
    let moves = &run.state.domain_moves;
    Ok(match moves.account(user.domain, user.id).await? {
        Some(entry) => entry.admission.is_some() && !entry.is_behind(&user.address),
        None if user.password_origin.is_from_helpdesk() => false,
        None => moves.all_accounts(user.domain).await?.iter().all(|entry| entry.is_behind(&user.address)),
    })
}

impl<'a> Entry<'a> {
    fn of(identifier: &'a str, letters: &str) -> Self {
        let name = identifier.strip_prefix('-').unwrap_or(identifier);
        let is_negative = name.len() < identifier.len();
        let holder = match name.strip_prefix('$').or_else(|| name.strip_prefix("group:")) {
            Some(group) => Holder::Group(group),
            None if name.starts_with("!$") => Holder::OverridingGroup,
            None if ["anyone", "anonymous", "authenticated"].contains(&local_part(name)) => Holder::Everyone,
            None => Holder::User(name),
        };
        // A server lists the obsolete `c` and `d` if it grants any part of them (RFC 4314 §2.1.1). At the source `p`
        // allows delivery into the folder, and here it allows sending from the owner's address.
        let is_obsolete = !letters.contains(['k', 'x', 't', 'e']);
        let right = |letter: char| match letter {
            'c' if is_obsolete => Rights::CREATE,
            'd' if is_obsolete => Rights::DELETE_MESSAGES.union(Rights::EXPUNGE),
            'c' | 'd' | 'p' => Rights::NONE,
            letter => letter.to_string().parse().unwrap_or(Rights::NONE),
        };
        Self {
            identifier,
            holder,
            is_negative,
            rights: letters.chars().map(right).fold(Rights::NONE, Rights::union),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the rights for the first entry.
    fn first(listed: &[(&str, &str)]) -> Option<Rights> {
        let entries: Vec<_> = listed.iter().map(|(name, rights)| Entry::of(name, rights)).collect();
        safe_rights(&entries[0], &entries).ok()
    }

    #[test]
    fn rights_never_exceed_those_of_source() {
        let rights = |text: &str| text.parse::<Rights>().ok();
        assert_eq!(first(&[("bob", "lrpkc9"), ("-eve", "r"), ("anyone", "l")]), rights("lrk"));
        assert_eq!(first(&[("bob", "lrcd")]), rights("lrkte"));
        assert_eq!(first(&[("bob", "lrsw"), ("-Bob", "w"), ("-group:temps", "s")]), rights("lr"));
        assert_eq!(first(&[("bob", "lrsw"), ("!$locked", "")]), rights(""));
        assert_eq!(first(&[("$staff", "lrs"), ("-eve", "s"), ("bob", "lrsw")]), rights("lr"));
        assert_eq!(first(&[("$staff", "lrs"), ("bob", "l")]), None);
        assert_eq!(first(&[("anyone", "lrs"), ("-eve", "s"), ("bob", "lrsw")]), rights("lr"));
        assert_eq!(first(&[("anyone", "lr"), ("$temps", "l")]), None);
    }
}
