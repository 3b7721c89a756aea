//! Tells the operator what refers to the address of an account that was just created or deleted.

use sterna_node_api::ReferenceView;
use sterna_storage_types::Address;

use super::api_commands::ApiCommands;

impl ApiCommands {
    /// Warns of everything that already leads to a new account.
    pub(super) fn warn_of_references(
        &self,
        address: &Address,
        references: &[ReferenceView],
    ) -> anyhow::Result<()> {
        for reference in references {
            self.output.warn(format!("Warning: {address} is already {}.", reference.phrase()))?;
        }
        Ok(())
    }

    /// Names what referred to a deleted account.
    pub(super) fn name_former_references(
        &self,
        address: &Address,
        references: &[ReferenceView],
    ) -> anyhow::Result<()> {
        for reference in references {
            self.output.warn(match reference.is_in_group() {
                true => format!("{address} is no longer {}.", reference.phrase()),
                false => {
                    format!("Warning: {address} was {}. Name another address there.", reference.phrase())
                }
            })?;
        }
        Ok(())
    }
}
