//! Creates, changes and deletes aliases.

use sterna_storage_directory::{Alias, Precondition, check_targets};
use sterna_storage_types::{Address, boxed};

use super::actor::Actor;
use super::error::{AdminResult, InField as _};
use super::services::Administration;

#[boxed]
impl Administration {
    /// Creates an alias.
    pub async fn create_alias(&self, actor: Actor<'_>, alias: &Alias) -> AdminResult<()> {
        self.check_domain(actor, alias.address.domain()).await.in_field("address")?;
        self.check_targets(actor, &alias.targets, &[]).await.in_field("targets")?;
        check_targets(&alias.address, &alias.targets).in_field("targets")?;
        let field = if alias.targets.is_empty() { "targets" } else { "address" };
        self.directory.create_alias(alias).await.in_field(field)?;
        tracing::info!(alias = %alias.address, "alias created");
        Ok(())
    }

    /// Replaces the targets of an alias.
    pub async fn change_alias(
        &self,
        actor: Actor<'_>,
        alias: &Alias,
        precondition: Precondition,
    ) -> AdminResult<()> {
        self.check_domain(actor, alias.address.domain()).await?;
        let before = self.directory.alias(&alias.address).await?.map_or(Vec::new(), |alias| alias.targets);
        self.check_targets(actor, &alias.targets, &before).await?;
        self.directory.only_if(precondition).update_alias(alias).await?;
        tracing::info!(alias = %alias.address, "alias changed");
        Ok(())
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
