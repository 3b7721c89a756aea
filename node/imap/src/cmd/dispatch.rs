//! Dispatches each command to the module that implements it.

use futures::future::BoxFuture;
use sterna_storage_types::spans::in_command;

use super::access::Granted;
use super::context::CommandContext;
use super::{
    acl, close, copy, create, delete, enable, expunge, fetch, id, jmap_access, list, lsub, metadata,
    multi_search, namespace, noop, notify, quota, rename, search, select, sort, status, store, subscribe,
    thread, uid_batches,
};
use crate::codec::command::Command;
use crate::response::{CommandError, CommandResult, StatusResponse};
use crate::session::requirements::Requirements;
use crate::session::selected::Expunges;

/// Runs the command. Anything that affects the connection is handled by the connection's driver instead:
/// logins, STARTTLS, IDLE, the literal of APPEND, and LOGOUT.
// The future is boxed, so that an idle connection needs no memory for it.
pub(crate) fn run<'a>(context: &'a mut CommandContext<'_>, command: Command) -> BoxFuture<'a, CommandResult> {
    let name = ("imap", command.class());
    Box::pin(in_command(name, context.imap.store.command(run_with_updates(context, command))))
}

async fn run_with_updates(context: &mut CommandContext<'_>, command: Command) -> CommandResult {
    let expunges = updates_after(&command);
    let was_behind = context.is_behind();
    let changed_names = notify::changed_names(context, &command);
    let outcome = match context.authorize(Requirements::of(&command)).await {
        Ok(granted) => route(context, command, granted).await,
        Err(CommandError::Refused(status)) => refuse(context, &command, status),
        Err(error) => return Err(error),
    };
    if outcome.is_ok() {
        notify::note_own_change(context, changed_names).await;
    }
    if let Some(expunges) = expunges.filter(|_| outcome.is_ok()) {
        context.send_updates(expunges).await?;
    }
    if outcome.is_ok() {
        notify::send_new(context).await?;
    }
    if was_behind || context.is_behind() {
        context.write_complete_modseq();
    }
    outcome
}

/// Returns which updates of the mailbox are sent after the command; `None` means that no updates are sent.
/// FETCH, STORE and the search commands get no EXPUNGE responses, not even in their UID forms.
/// RFC 9051 §7.5.1 would allow these responses for the UID forms, but pipelining clients do not expect them.
fn updates_after(command: &Command) -> Option<Expunges> {
    match command {
        // These commands send the updates themselves, or change which mailbox is open.
        Command::Noop | Command::Check | Command::Select { .. } | Command::Close | Command::Unselect => None,
        Command::Fetch(_) | Command::Store(_) => None,
        Command::Search(_) | Command::MultiSearch(_) | Command::Sort(_) | Command::Thread(_) => None,
        _ => Some(Expunges::Send),
    }
}

/// Answers a command whose requirements are not met.
fn refuse(context: &mut CommandContext<'_>, command: &Command, status: StatusResponse) -> CommandResult {
    match command {
        Command::Select { .. } => select::close_previous(context),
        // A mailbox that the user cannot see is not subscribed.
        Command::Unsubscribe(_) if status.code.as_deref() == Some("NONEXISTENT") => {
            return Ok(subscribe::completed(false));
        }
        _ => {}
    }
    Err(status.into())
}

async fn route(context: &mut CommandContext<'_>, command: Command, mut granted: Granted) -> CommandResult {
    match command {
        Command::Noop => noop::run(context, "NOOP completed").await,
        Command::Check => noop::run(context, "CHECK completed").await,
        Command::Id(fields) => id::run(context, &fields),
        Command::Enable(names) => enable::run(context, &names),
        Command::Select { read_only, condstore, resync, .. } => {
            let parameters = select::Parameters { read_only, condstore, resync };
            Box::pin(select::run(context, granted.named()?, parameters)).await
        }
        Command::Create { special_use, .. } => create::run(context, granted.target()?, &special_use).await,
        Command::Delete(_) => delete::run(context, granted.named()?).await,
        Command::Rename { .. } => rename::run(context, granted.named()?, granted.target()?).await,
        Command::Subscribe(_) => subscribe::run(context, granted.named()?, true).await,
        Command::Unsubscribe(_) => subscribe::run(context, granted.named()?, false).await,
        Command::List(arguments) => Box::pin(list::run(context, granted.listed()?, arguments)).await,
        Command::Lsub { reference, pattern } => {
            Box::pin(lsub::run(context, granted.listed()?, &reference, &pattern)).await
        }
        Command::GetJmapAccess => jmap_access::run(context),
        Command::Namespace => namespace::run(context),
        Command::Status { items, .. } => status::run(context, granted.named()?, &items).await,
        Command::SetAcl { identifier, rights, .. } => {
            acl::set(context, granted.named()?, &identifier, &rights).await
        }
        Command::DeleteAcl { identifier, .. } => acl::delete(context, granted.named()?, &identifier).await,
        Command::GetAcl(_) => acl::get(context, granted.named()?).await,
        Command::ListRights { identifier, .. } => {
            acl::list_rights(context, granted.named()?, &identifier).await
        }
        Command::MyRights(_) => acl::my_rights(context, granted.named()?).await,
        Command::GetQuota(root) => Box::pin(quota::get(context, granted.listed()?, &root)).await,
        Command::GetQuotaRoot(_) => quota::get_root(context, granted.named()?).await,
        Command::GetMetadata(arguments) => {
            let named = (!arguments.mailbox.is_empty()).then(|| granted.named()).transpose()?;
            metadata::get(context, named, &arguments).await
        }
        Command::SetMetadata { mailbox, values } => {
            let named = (!mailbox.is_empty()).then(|| granted.named()).transpose()?;
            metadata::set(context, named, values).await
        }
        Command::Notify(request) => Box::pin(notify::run(context, granted.listed()?, request)).await,
        Command::Close => close::run(context, true).await,
        Command::Unselect => close::run(context, false).await,
        Command::Expunge(set) => expunge::run(context, set.as_ref()).await,
        Command::Search(arguments) => Box::pin(search::run(context, &arguments)).await,
        Command::MultiSearch(arguments) => {
            Box::pin(multi_search::run(context, granted.listed()?, &arguments)).await
        }
        Command::UidBatches(arguments) => uid_batches::run(context, arguments).await,
        Command::Sort(arguments) => Box::pin(sort::run(context, &arguments)).await,
        Command::Thread(arguments) => Box::pin(thread::run(context, &arguments)).await,
        Command::Fetch(arguments) => Box::pin(fetch::run(context, &arguments)).await,
        Command::Store(arguments) => Box::pin(store::run(context, &arguments)).await,
        Command::Copy { set, uid, remove, .. } => {
            Box::pin(copy::run(context, granted.target()?, copy::Arguments { set, uid, remove })).await
        }
        Command::Capability
        | Command::Logout
        | Command::StartTls
        | Command::Authenticate { .. }
        | Command::Login { .. }
        | Command::Append(_)
        | Command::Compress
        | Command::Unauthenticate
        | Command::Idle => Err(StatusResponse::bad("Not possible here").into()),
    }
}
