//! What a request of an account takes from the account's share of the budget. Each route has a [`Cost`], and
//! `metering` charges it.

use std::sync::{Arc, OnceLock};

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use sterna_gateway_net::budget::{JobSlot, Reservation};

/// What is reserved before a handler runs, besides the memory of the request's body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cost {
    /// The memory for one page of a list. This is the default, for every method.
    Page,
    /// A page and one of the account's slots for jobs, until the work ends. This is the default for a handler
    /// that reports progress.
    Job,
    /// Nothing: the handler reserves what its input needs, and limits the work that outlasts the request. This
    /// is the default for other handlers that read the body themselves.
    Own,
    /// Nothing: the handler changes a few records to take access away, which must work while the budget is
    /// exhausted.
    Urgent,
}

/// What a job holds until it ends.
pub(super) struct JobCharge {
    pub(super) _slot: JobSlot,
    pub(super) _memory: Reservation,
}

/// The place in which a running job holds its charge. The job's response carries a clone as an extension.
#[derive(Clone, Default)]
pub(super) struct RunningJob(Arc<OnceLock<Arc<JobCharge>>>);

/// Hands the charge of a request to the job that its handler has started. This must be the innermost layer: a
/// client that disconnects cancels the layers at their next `await`, but not the job.
pub(super) async fn hand_to_job(request: Request, next: Next) -> Response {
    let charge = request.extensions().get::<Arc<JobCharge>>().cloned();
    let mut response = next.run(request).await;
    if let (Some(charge), Some(job)) = (charge, response.extensions_mut().remove::<RunningJob>()) {
        job.0.get_or_init(|| charge);
    }
    response
}
