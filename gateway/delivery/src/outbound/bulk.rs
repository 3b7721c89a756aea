//! Lets personal mail overtake bulk mail. Bulk mail is mail from mailing lists, and mail from a sender that
//! has many deliveries in progress at once.
//!
//! All mail needs a delivery permit. Bulk mail must first get a separate bulk permit. Both kinds of permits
//! have the same limits, so bulk mail can use all connections while there is no other mail. Bulk mail beyond
//! these limits waits for a bulk permit, not for a delivery permit. It therefore does not queue in front of
//! other mail.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use parking_lot::Mutex;

use super::concurrency::{Busy, Concurrency, ConcurrencyLimits, DeliveryPermit};
use super::sender_key::SenderKey;

/// Number of concurrent deliveries per sender that a node treats as personal mail. Further deliveries count
/// as bulk mail, which yields to other mail.
pub(super) const BULK_SENDER_DELIVERIES: usize = 20;

/// Recognizes bulk mail, and makes it wait.
pub(super) struct BulkMail {
    deliveries: Concurrency,
    /// Number of running and waiting deliveries of each sender. Entries are removed at zero.
    in_progress: Mutex<HashMap<SenderKey, usize>>,
}

/// Counts one delivery towards its sender's total, until the permit is dropped.
pub(super) struct SenderPermit<'b> {
    bulk: &'b BulkMail,
    sender: SenderKey,
    bulk_permit: Option<DeliveryPermit>,
}

impl SenderPermit<'_> {
    pub(super) fn is_bulk(&self) -> bool {
        self.bulk_permit.is_some()
    }
}

impl Drop for SenderPermit<'_> {
    fn drop(&mut self) {
        if let Entry::Occupied(mut count) = self.bulk.in_progress.lock().entry(self.sender) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}

impl BulkMail {
    pub(super) fn new(limits: ConcurrencyLimits) -> Self {
        Self { deliveries: Concurrency::new(limits), in_progress: Mutex::default() }
    }

    /// Returns whether a further delivery of this sender would count as bulk mail.
    pub(super) fn is_bulk_sender(&self, sender: SenderKey) -> bool {
        self.in_progress.lock().get(&sender).is_some_and(|count| *count >= BULK_SENDER_DELIVERIES)
    }

    /// Waits for a bulk permit if the delivery is bulk mail. That is the case if `is_bulk` is set, or if the
    /// sender has many other deliveries in progress.
    pub(super) async fn permit(
        &self,
        destination: &str,
        sender: SenderKey,
        is_bulk: bool,
    ) -> Result<SenderPermit<'_>, Busy> {
        let count = *self.in_progress.lock().entry(sender).and_modify(|count| *count += 1).or_insert(1);
        let mut permit = SenderPermit { bulk: self, sender, bulk_permit: None };
        if is_bulk || count > BULK_SENDER_DELIVERIES {
            permit.bulk_permit = Some(self.deliveries.permit(destination).await?);
        }
        Ok(permit)
    }
}
