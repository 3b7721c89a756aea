//! One type for all handlers of the admin API. axum's service adapters are compiled once for each handler
//! type, and each handler function has its own type. Without boxing, the adapters would therefore be compiled
//! once for each route.

use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use futures::future::BoxFuture;

/// What axum returns when it calls a function as a handler.
pub(super) type ResponseFuture = BoxFuture<'static, Response>;

/// A handler behind a trait object. `S` is the state of the router.
#[derive(Clone)]
pub(super) struct BoxedHandler<S>(Arc<dyn Fn(Request, S) -> ResponseFuture + Send + Sync>);

impl<S> BoxedHandler<S> {
    pub(super) fn new<T>(handler: impl Handler<T, S, Future = ResponseFuture>) -> Self {
        Self(Arc::new(move |request, state| handler.clone().call(request, state)))
    }
}

impl<S: Clone + Send + Sync + 'static> Handler<(), S> for BoxedHandler<S> {
    type Future = ResponseFuture;

    fn call(self, request: Request, state: S) -> ResponseFuture {
        self.0(request, state)
    }
}
