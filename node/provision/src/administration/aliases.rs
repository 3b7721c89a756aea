//! Creates, changes and deletes aliases.

use sterna_storage_directory::{Alias, Precondition, check_targets};
use sterna_storage_types::{Address, Error, boxed};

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
