//! Disables core dumps, because they would contain keys, passwords and mail.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Prevents core dumps of this process. The hard limit is left unchanged, so that `prlimit` can allow a core
/// dump again for debugging.
pub(super) fn prevent() {
    let maximum = getrlimit(Resource::Core).maximum;
    if let Err(error) = setrlimit(Resource::Core, Rlimit { current: Some(0), maximum }) {
        // Meaning: a core dump could contain keys and mail.
        // Remedy: switch core dumps off in the service.
        tracing::warn!(%error, "cannot prevent core dumps");
    }
}
