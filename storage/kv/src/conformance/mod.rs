//! Conformance suite of the engine interface, which every engine must pass. A failed check panics and states
//! the expected result. A failure in a generated history also names the seed.

mod checks;
mod conflict_blind;
pub mod history;
mod local_replica;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

use super::Database;
use super::engine::{Engine, TRANSACTION_LIFETIME};

pub use conflict_blind::ConflictBlindEngine;

/// Creates an empty engine. The argument is the lifetime of the engine's read versions. An engine that cannot
/// configure this lifetime ignores the argument.
pub type MakeEngine<'m> = dyn Fn(Duration) -> BoxFuture<'static, Arc<dyn Engine>> + Sync + 'm;

/// Runs every check, each on a new empty engine.
pub async fn run_all(make: &MakeEngine<'_>) {
    let life = TRANSACTION_LIFETIME;
    for (name, check) in checks::ALL {
        let database = Database::new(make(life).await);
        check(database.clone()).await;
        database.close().await;
        tracing::debug!(name, "check passed");
    }
    let engine = make(checks::SHORT_LIFE).await;
    let short_life = engine.transaction_lifetime();
    let database = Database::new(engine);
    checks::old_transactions_are_refused(database.clone(), short_life).await;
    database.close().await;
    for seed in 0..4 {
        let engine = make(life).await;
        if let Err(violation) = history::check(engine.clone(), seed).await {
            panic!("seed {seed}: {violation}");
        }
        engine.close().await;
    }
}
