//! Creates, changes and deletes aliases.

use sterna_node_api::IMPORTED_ALIAS_TARGETS;
use sterna_storage_directory::{Alias, Precondition, check_targets};
use sterna_storage_types::{Address, Error, boxed};

use super::actor::Actor;
use super::error::{AdminError, AdminResult, InField as _};
use super::services::Administration;

#[boxed]
impl Administration {
    /// Creates an alias.
    pub async fn create_alias(&self, actor: Actor<'_>, alias: &Alias) -> AdminResult<()> {
        self.check_domain(actor, alias.address.domain()).await.in_field("address")?;
        self.check_targets(actor, &alias.targets, &[]).await.in_field("targets")?;
        check_targets(&alias.address, &alias.targets).in_field("targets")?;
        let created = self.directory.create_alias(alias).await;
        let field = match &created {
            _ if alias.targets.is_empty() => "targets",
            Err(Error::Invalid(_)) if alias.send_as.as_ref().is_some_and(|named| !named.is_empty()) => {
                "send_as"
            }
            _ => "address",
        };
        created.in_field(field)?;
        tracing::info!(alias = %alias.address, "alias created");
        Ok(())
    }

    /// Creates aliases in one transaction, and returns a result for each.
    pub async fn import_aliases(
        &self,
        actor: Actor<'_>,
        aliases: Vec<Alias>,
    ) -> AdminResult<Vec<AdminResult<()>>> {
        let targets: usize = aliases.iter().map(|alias| alias.targets.len().max(1)).sum();
        if aliases.len() > 1 && targets > IMPORTED_ALIAS_TARGETS {
            let text = format!("{targets} targets at once, at most {IMPORTED_ALIAS_TARGETS}");
            return Err(Error::TooLarge(text.into()).into());
        }
        let mut outcomes = Vec::with_capacity(aliases.len());
        let mut places = Vec::new();
        let mut allowed = Vec::new();
        for alias in aliases {
            let checked = self.check_entry(actor, &alias.address, &alias.targets).await;
            if checked.is_ok() {
                places.push(outcomes.len());
                allowed.push(alias);
            }
            outcomes.push(checked);
        }
        let created = self.directory.create_aliases(&allowed).await?;
        for ((place, alias), created) in places.into_iter().zip(allowed).zip(created) {
            if created.is_ok() {
                tracing::info!(alias = %alias.address, "alias created");
            }
            outcomes[place] = created.map_err(AdminError::from);
        }
        Ok(outcomes)
    }

    /// Replaces the targets of an alias.
    pub async fn change_alias(
        &self,
        actor: Actor<'_>,
        address: &Address,
        targets: &[Address],
        precondition: Precondition,
    ) -> AdminResult<Alias> {
        self.check_domain(actor, address.domain()).await?;
        let before = self.directory.alias(address).await?.map_or(Vec::new(), |alias| alias.targets);
        self.check_targets(actor, targets, &before).await?;
        let update = |alias: &mut Alias| alias.set_targets(targets.to_vec());
        let alias = self.directory.only_if(precondition).update_alias(address, &update).await?;
        tracing::info!(alias = %address, "alias changed");
        Ok(alias)
    }

    /// Names the targets that may send as an alias.
    pub async fn set_alias_senders(
        &self,
        actor: Actor<'_>,
        address: &Address,
        senders: &[Address],
        precondition: Precondition,
    ) -> AdminResult<Alias> {
        self.check_domain(actor, address.domain()).await?;
        let update = |alias: &mut Alias| alias.send_as = Some(senders.to_vec());
        let alias = self.directory.only_if(precondition).update_alias(address, &update).await?;
        tracing::info!(alias = %address, "senders of an alias changed");
        Ok(alias)
    }

    /// Deletes an alias.
    pub async fn delete_alias(
        &self,
        actor: Actor<'_>,
        address: &Address,
        precondition: Precondition,
    ) -> AdminResult<()> {
        self.check_domain(actor, address.domain()).await?;
        self.directory.only_if(precondition).delete_alias(address).await?;
        tracing::info!(alias = %address, "alias deleted");
        Ok(())
    }
}
