//! One pass over what an account has beside mail.

use std::collections::BTreeSet;
use std::sync::Arc;

use sterna_node_api::MailboxView;
use sterna_node_import::copy::mailbox_names;
use sterna_node_import::imap::{FolderRights, ImapServer, folder_rights};
use sterna_node_import::managesieve;
use sterna_node_import::source::SourceFolder;
use sterna_node_import::tokens::{Application, TokenError, Tokens};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::MailboxName;

use super::collections::{self, DavSource};
use super::run::{Brought, Extras, Run};
use super::{scripts, shares};
use crate::domain_move::failure::describe;
use crate::mail_imports::ImportState;

/// Returns the tokens of an application, with the destinations of the node's imports. Sends no request.
pub(crate) fn tokens(state: &Arc<ImportState>, application: Application) -> Result<Tokens, TokenError> {
    Tokens::new(application, state.imports.destinations.clone(), state.imports.authority.as_deref())
}

/// Runs a pass, after a pass over the account's mail has created its folders. It may be dropped at any point. The
/// future is not `Send`.
pub(crate) async fn bring(state: &Arc<ImportState>, account: &Account, extras: Extras) -> Brought {
    let Extras {
        imap,
        kept_names,
        sieve_port,
        dav: place,
        tokens,
        follow,
        follows_shares,
        is_switched,
        created,
    } = extras;
    let mut run =
        Run { state, account, follow, follows_shares, is_switched, created, brought: Brought::default() };
    // Microsoft and Google have neither ManageSieve nor lists of rights in IMAP.
    let has_both = tokens.is_none();
    let dav = DavSource {
        place,
        login: imap.login.clone(),
        proof: imap.proof.clone(),
        tokens,
        guard: imap.guard.clone(),
    };
    if has_both
        && let Err(error) = Box::pin(scripts_and_shares(&mut run, imap, &kept_names, sieve_port)).await
    {
        run.fail("scripts and shares", describe(&error));
    }
    if let Err(error) = Box::pin(collections::bring(&mut run, &dav)).await {
        run.fail_with("calendars and contacts", &error);
    }
    run.brought
}

/// Follows only the shares, so that none waits for the next [`bring`]. That also reports what fails here.
pub(crate) async fn renew_shares(state: &Arc<ImportState>, account: &Account, extras: Extras) {
    let Extras { imap, kept_names, tokens, follow, follows_shares, is_switched, created, .. } = extras;
    if follows_shares && tokens.is_none() {
        let mut run =
            Run { state, account, follow, follows_shares, is_switched, created, brought: Brought::default() };
        let _ = Box::pin(scripts_and_shares(&mut run, imap, &kept_names, None)).await;
    }
}

async fn scripts_and_shares(
    run: &mut Run<'_>,
    imap: ImapServer,
    kept_names: &BTreeSet<String>,
    sieve_port: Option<u16>,
) -> anyhow::Result<()> {
    let found = match sieve_port {
        Some(port) => Some(managesieve::scripts(&imap, port).await),
        None => None,
    };
    let login = imap.login.clone();
    let host = imap.host.to_ascii_lowercase();
    let folders = folder_rights(imap).await?;
    let mailboxes = run.state.mail.mailboxes(run.account.id).await?;
    let mailboxes: Vec<MailboxView> = mailboxes.into_iter().map(MailboxView::from).collect();
    let listed: Vec<SourceFolder> = folders.iter().map(|one| one.folder.clone()).collect();
    let folders: Vec<(FolderRights, MailboxName)> =
        folders.into_iter().zip(mailbox_names(&listed, &mailboxes, kept_names)).collect();
    if let Err(error) = shares::bring(run, &login, &folders, &mailboxes).await {
        run.fail("shares", describe(&error));
    }
    let brought = match found {
        Some(Ok(found)) => scripts::bring(run, &host, found, &folders).await,
        Some(Err(error)) => Err(error),
        None => Ok(()),
    };
    if let Err(error) = brought {
        run.fail_with("scripts", &error);
    }
    Ok(())
}
