//! Imports aliases. Existing aliases stay as they are.

use sterna_node_api::client::Refusal;
use sterna_node_api::{AccountChange, AccountDetails, AliasView};
use sterna_storage_types::boxed;

use super::target::{Event, Target};
use crate::directory_files::aliases::AliasLine;
use crate::directory_files::forwarding;

/// The totals of an import of aliases so far.
#[derive(Debug, Default)]
pub struct AliasImport {
    /// Lines that have created an alias, or have changed the forwarding of an account.
    pub made: u64,
    /// Accepted lines that have changed nothing.
    pub existed: u64,
}

#[boxed]
impl AliasImport {
    /// Imports a line, or reports it as rejected.
    pub async fn add(&mut self, target: &mut dyn Target, line: AliasLine) -> anyhow::Result<()> {
        let alias = match line.alias {
            Ok(alias) => alias,
            Err(reason) => return target.report(line.number, Event::Rejected(&reason)),
        };
        match import(target, line.number, alias.clone()).await {
            Ok(is_new) => {
                self.made += u64::from(is_new);
                self.existed += u64::from(!is_new);
                target.report(line.number, Event::Alias { alias: &alias, is_new })
            }
            Err(error) => target.report(line.number, Event::Rejected(&error.downcast::<Refusal>()?.message)),
        }
    }
}

/// Imports an alias, and returns whether anything has changed. If an account has its address, its targets become the
/// forwarding addresses of that account.
async fn import(target: &mut dyn Target, line: u64, mut alias: AliasView) -> anyhow::Result<bool> {
    let keep_copy = forwarding::take_own_address(&mut alias);
    // A line that lists its own address may name the account by a domain alias.
    let mut found = if keep_copy { target.account(&alias.address).await? } else { None };
    if let Some(found) = &found {
        alias.address = found.account.address.clone().into();
    }
    target.check_alias(&alias).await?;
    let address = &alias.address;
    if !keep_copy {
        if target.create_alias(&alias).await? {
            return Ok(true);
        }
        found = target.account(address).await?;
    }
    let Some(AccountDetails { account, messages, .. }) = found else {
        if keep_copy {
            return Err(invalid(format!(
                "{address} lists itself as a target, but no account has this address"
            )));
        }
        if !exists(target, &alias).await? {
            target.report(line, Event::OtherTargets(address))?;
        }
        return Ok(false);
    };
    if !forwarding::changes_account(&alias, keep_copy, &account, messages).map_err(invalid)? {
        return Ok(false);
    }
    let forward = Some(alias.targets.clone());
    // Otherwise the list would count as an administrator's choice for a suspended account, and apply.
    let enabled = (!account.enabled).then_some(false);
    let change = AccountChange { forward, enabled, keep_copy: Some(keep_copy), ..AccountChange::default() };
    target.change_account(address, change).await?;
    Ok(true)
}

/// Creates the alias for a further address of an account, and returns whether it is new. It never changes another
/// account. `is_taken` says that the import has given the address away, which a dry run cannot look up.
pub(super) async fn import_further_address(
    target: &mut dyn Target,
    alias: &AliasView,
    is_taken: bool,
) -> anyhow::Result<bool> {
    target.check_alias(alias).await?;
    let created = if is_taken { Ok(false) } else { target.create_alias(alias).await };
    let refusal = match created {
        Ok(true) => return Ok(true),
        Ok(false) => Refusal { kind: "exists".to_owned(), message: "the address is in use".to_owned() },
        Err(error) => error.downcast::<Refusal>()?,
    };
    if exists(target, alias).await? { Ok(false) } else { Err(refusal.into()) }
}

/// Returns whether the alias exists and has all these targets.
async fn exists(target: &mut dyn Target, alias: &AliasView) -> anyhow::Result<bool> {
    let found = target.alias(&alias.address).await?;
    Ok(found.is_some_and(|found| alias.targets.iter().all(|wanted| found.targets.contains(wanted))))
}

fn invalid(message: String) -> anyhow::Error {
    Refusal { kind: "invalid".to_owned(), message }.into()
}
