//! Tells the operator what refers to the address of an account that was just created or deleted.

use sterna_node_api::client::Reply;
use sterna_node_api::{AccountView, Empty, WithPropagation, WithReferences, field};
use sterna_storage_types::Address;

use super::api_commands::ApiCommands;

type ReplyWithReferences<T> = Reply<WithPropagation<WithReferences<T>>>;

impl ApiCommands {
    /// Warns of everything that already leads to a new account. `reply` is the reply to its creation.
    pub(super) fn warn_of_references(
        &self,
        address: &Address,
        reply: &ReplyWithReferences<AccountView>,
    ) -> anyhow::Result<()> {
        for reference in field!(reply, what.references).or_default() {
            self.output.warn(format!("Warning: {address} is already {}.", reference.phrase()))?;
        }
        Ok(())
    }

    /// Names what referred to a deleted account. `reply` is the reply to its deletion.
    pub(super) fn name_former_references(
        &self,
        address: &Address,
        reply: &ReplyWithReferences<Empty>,
    ) -> anyhow::Result<()> {
        for reference in field!(reply, what.references).or_default() {
            self.output.warn(match reference.is_in_group() {
                true => format!("{address} is no longer {}.", reference.phrase()),
                false => format!("Warning: {address} is still {}.", reference.phrase()),
            })?;
        }
        Ok(())
    }
}
