//! Lets personal mail overtake bulk mail: that of mailing lists, and that of a sender with many messages at once.
//!
//! Bulk mail needs a permit of its own before the one that all mail needs, with the same limits. So it uses all
//! connections while there is no other mail, but it waits here, and never in front of other mail.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use parking_lot::Mutex;

use super::concurrency::{Busy, Concurrency, ConcurrencyLimits, DeliveryPermit};
use super::sender_key::SenderKey;
use crate::limits;

/// Recognizes bulk mail, and makes it wait.
pub(super) struct BulkMail {
    deliveries: Concurrency,
    /// Deliveries that run or wait, by sender. Has no zeros.
    in_progress: Mutex<HashMap<SenderKey, usize>>,
}

/// Counts a delivery for its sender until it is dropped.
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

    /// Waits for the turn of a delivery if it is bulk mail: if `is_bulk` says so, or if its sender has many others in
    /// progress.
    pub(super) async fn permit(
        &self,
        destination: &str,
        sender: SenderKey,
        is_bulk: bool,
    ) -> Result<SenderPermit<'_>, Busy> {
        let count = *self.in_progress.lock().entry(sender).and_modify(|count| *count += 1).or_insert(1);
        let mut permit = SenderPermit { bulk: self, sender, bulk_permit: None };
        if is_bulk || count > limits::BULK_SENDER_DELIVERIES {
            permit.bulk_permit = Some(self.deliveries.permit(destination).await?);
        }
        Ok(permit)
    }
}
