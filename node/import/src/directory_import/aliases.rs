//! Imports aliases. Existing aliases stay as they are.

use anyhow::Context as _;
use sterna_node_api::client::Refusal;
use sterna_node_api::{AccountChange, AccountDetails, AliasView, IMPORTED_ALIAS_TARGETS};
use sterna_storage_types::boxed;

use super::target::{Event, Target};
use crate::directory_files::aliases::AliasLine;
use crate::directory_files::forwarding;

pub(super) const NO_RESULT: &str = "the server has returned no result for an alias";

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
    /// Imports lines, or reports them as rejected.
    pub async fn add(&mut self, target: &mut dyn Target, lines: Vec<AliasLine>) -> anyhow::Result<()> {
        let targets = |line: &AliasLine| line.alias.as_ref().map_or(0, |alias| alias.targets.len());
        for batch in batches(lines, targets) {
            let valid = batch.iter().filter_map(|line| line.alias.as_ref().ok());
            let new: Vec<AliasView> = valid.filter(|alias| !lists_itself(alias)).cloned().collect();
            let mut outcomes = target.create_aliases(new).await?.into_iter();
            for AliasLine { number, alias } in batch {
                match alias {
                    Ok(alias) => {
                        let created = match lists_itself(&alias) {
                            true => Ok(false),
                            false => outcomes.next().context(NO_RESULT)?,
                        };
                        self.finish(target, number, alias, created).await?;
                    }
                    Err(reason) => target.report(number, Event::Rejected(&reason))?,
                }
            }
        }
        Ok(())
    }

    async fn finish(
        &mut self,
        target: &mut dyn Target,
        line: u64,
        alias: AliasView,
        created: anyhow::Result<bool>,
    ) -> anyhow::Result<()> {
        let imported = match created {
            Ok(false) => import_at_used_address(target, line, alias.clone()).await,
            created => created,
        };
        match imported {
            Ok(is_new) => {
                self.made += u64::from(is_new);
                self.existed += u64::from(!is_new);
                target.report(line, Event::Alias { alias: &alias, is_new })
            }
            Err(error) => target.report(line, Event::Rejected(&error.downcast::<Refusal>()?.message)),
        }
    }
}

/// Divides items with these numbers of targets into the batches that [`Target::create_aliases`] takes.
pub(super) fn batches<T>(items: Vec<T>, targets: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut batches: Vec<Vec<T>> = Vec::new();
    let mut total = 0;
    for item in items {
        let count = targets(&item).max(1);
        total += count;
        if let Some(batch) = batches.last_mut().filter(|_| total <= IMPORTED_ALIAS_TARGETS) {
            batch.push(item);
        } else {
            batches.push(vec![item]);
            total = count;
        }
    }
    batches
}

fn lists_itself(alias: &AliasView) -> bool {
    forwarding::take_own_address(&mut alias.clone())
}

/// Imports a line that has created no alias, and returns whether anything has changed. If an account has its address,
/// its targets become the forwarding addresses of that account.
async fn import_at_used_address(
    target: &mut dyn Target,
    line: u64,
    mut alias: AliasView,
) -> anyhow::Result<bool> {
    let keep_copy = forwarding::take_own_address(&mut alias);
    let found = target.account(&alias.address).await?;
    if keep_copy {
        // A line that lists its own address may name the account by a domain alias.
        if let Some(found) = &found {
            alias.address = found.account.address.clone().into();
        }
        target.check_alias(&alias).await?;
    }
    let address = &alias.address;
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

/// Returns whether the alias for a further address of an account is new, given the result of its creation. It never
/// changes another account.
pub(super) async fn finish_further_address(
    target: &mut dyn Target,
    alias: &AliasView,
    created: anyhow::Result<bool>,
) -> anyhow::Result<bool> {
    let refusal = match created {
        Ok(true) => return Ok(true),
        Ok(false) => Refusal { kind: "exists".to_owned(), message: "the address is in use".to_owned() },
        Err(error) => error.downcast::<Refusal>()?,
    };
    target.check_alias(alias).await?;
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
