//! Reserves the memory that a command holds while it waits, from the budget of its account.

use std::time::Duration;

use sterna_gateway_net::budget::{Budget, Reservation};

use crate::response::{CommandResult, StatusResponse};

/// How long an APPEND waits for memory from the node's budget.
pub(crate) const IMAP_BUDGET_TIMEOUT: Duration = Duration::from_secs(20);

/// A buffer of up to this many octets needs no reservation. Ordinary commands therefore never wait for memory,
/// and a command holds only a few such buffers.
pub(crate) const UNRESERVED_OCTETS: usize = 128 * 1024;

/// Reserves `octets`, an upper estimate, or fails with the response for the client.
pub(crate) async fn hold(budget: &Budget, octets: usize) -> CommandResult<Reservation> {
    let mut held = budget.empty_reservation();
    grow(&mut held, octets.min(budget.max_reservation_octets())).await?;
    Ok(held)
}

/// Enlarges a reservation, or fails with the response for the client.
pub(crate) async fn grow(held: &mut Reservation, octets: usize) -> CommandResult<()> {
    if octets > UNRESERVED_OCTETS {
        held.grow_to(octets, IMAP_BUDGET_TIMEOUT).await.map_err(|_| StatusResponse::short_of_memory())?;
    }
    Ok(())
}
