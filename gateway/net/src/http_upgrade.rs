//! Lets a handler switch a connection from HTTP to another protocol. That protocol runs in the connection's
//! task, so the listener's limits and shutdown still apply to the connection.

use std::sync::Arc;

use futures::future::BoxFuture;
use hyper::Request;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use sterna_storage_types::boxed;

/// Holds the future that takes over a connection after HTTP. Each request carries a clone as an extension.
#[derive(Clone, Default)]
pub struct Upgrade(Arc<Mutex<Option<BoxFuture<'static, ()>>>>);

#[boxed]
impl Upgrade {
    /// Runs `serve` with the connection once the response `101` to this request is sent.
    pub fn serve_with<B, F>(
        &self,
        request: Request<B>,
        serve: impl FnOnce(TokioIo<Upgraded>) -> F + Send + 'static,
    ) where
        F: Future<Output = ()> + Send,
    {
        let upgraded = hyper::upgrade::on(request);
        *self.0.lock() = Some(Box::pin(async move {
            if let Ok(stream) = upgraded.await {
                serve(TokioIo::new(stream)).await;
            }
        }));
    }

    /// Runs the future that a handler has registered with `serve_with`, if there is one.
    pub async fn run(self) {
        let next = self.0.lock().take();
        if let Some(next) = next {
            next.await;
        }
    }
}
