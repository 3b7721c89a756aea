//! FoundationDB's network thread. It is started once per process, when the first engine opens, and is stopped
//! at exit.

use std::error::Error as _;
use std::ffi::c_int;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Once, PoisonError};

use foundationdb::FdbError;
use foundationdb::api::{FdbApiBuilder, NetworkAutoStop};
use foundationdb::options::NetworkOption;

use crate::ffi::LoadedLibrary;

/// File name of the client library.
const LIBRARY: &str = if cfg!(target_os = "macos") { "libfdb_c.dylib" } else { "libfdb_c.so" };
/// API version of FoundationDB 7.3.
const API_VERSION: i32 = foundationdb_sys::FDB_API_VERSION as i32;

/// Why FoundationDB's client cannot be used. The texts are for operators.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The library is missing or is not FoundationDB's.
    #[error(
        "FoundationDB's client library cannot be loaded: {reason}. Looked for: {looked_for}. Install the \
         package foundationdb-clients, version 7.3 or later (its file is {LIBRARY}), or configure its path"
    )]
    Missing {
        /// Path of the file, or the name under which the system searched for the library.
        looked_for: String,
        /// The system's error text.
        reason: String,
    },
    /// The library does not support the API of version 7.3.
    #[error(
        "FoundationDB's client library {library} is too old: it has API version {offered}, {API_VERSION} \
         is required. Install the package foundationdb-clients, version 7.3 or later"
    )]
    TooOld {
        /// Path or name of the library.
        library: String,
        /// Newest API version that the library supports.
        offered: i32,
    },
    /// Another library is loaded already; a process can load only one.
    #[error("FoundationDB's client library {loaded} is loaded already, {asked} cannot be loaded as well")]
    OtherLibraryLoaded {
        /// Library that the first engine loaded.
        loaded: String,
        /// Library that this engine needs.
        asked: String,
    },
    /// The library returned an error, or its network thread was stopped. That thread can be started only once
    /// per process.
    #[error("FoundationDB's client failed to start: {0}")]
    Refused(String),
}

static STATE: Mutex<State> = Mutex::new(State::Unloaded);

enum State {
    Unloaded,
    Running { library: PathBuf, _network: NetworkAutoStop },
    // The network cannot be started again. Contains the reason.
    Stopped(String),
}

/// Loads the client library and starts its network thread, unless an earlier call has done so. `None` selects
/// the system's library. `folder` has libraries of other versions. [`stop`] ends the thread.
pub fn start(library: Option<&Path>, folder: Option<&Path>) -> Result<(), StartError> {
    let library = library.unwrap_or(Path::new(LIBRARY));
    let mut state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
    match &*state {
        State::Running { library: loaded, .. } if loaded == library => return Ok(()),
        State::Running { library: loaded, .. } => {
            let loaded = loaded.display().to_string();
            let asked = library.display().to_string();
            return Err(StartError::OtherLibraryLoaded { loaded, asked });
        }
        State::Stopped(reason) => return Err(StartError::Refused(reason.clone())),
        State::Unloaded => {}
    }
    let loaded = LoadedLibrary::open(library).map_err(|error| missing(library, &error))?;
    let offered = loaded.api_version();
    if offered < API_VERSION {
        return Err(StartError::TooOld { library: library.display().to_string(), offered });
    }
    loaded.install();
    match boot(folder) {
        Ok(network) => *state = State::Running { library: library.to_owned(), _network: network },
        Err(error) => {
            let reason = format!("{error} ({})", error.code());
            *state = State::Stopped(reason.clone());
            return Err(StartError::Refused(reason));
        }
    }
    Ok(())
}

fn missing(library: &Path, error: &libloading::Error) -> StartError {
    let is_name = library.components().count() == 1;
    let place = if is_name { " where the system keeps libraries" } else { "" };
    let looked_for = format!("{}{place}", library.display());
    let cause = error.source().map_or_else(String::new, |cause| format!(": {cause}"));
    StartError::Missing { looked_for, reason: format!("{error}{cause}") }
}

fn boot(folder: Option<&Path>) -> Result<NetworkAutoStop, FdbError> {
    let mut network = FdbApiBuilder::default().set_runtime_version(API_VERSION).build()?;
    if let Some(folder) = folder {
        network = network.set_option(NetworkOption::ExternalClientDirectory(folder.display().to_string()))?;
    }
    // SAFETY: the network must be stopped before the process exits. The exit handler `stop_at_exit` stops the
    // network if it is still running. That handler is registered before the network thread starts.
    unsafe {
        if atexit(stop_at_exit) != 0 {
            return Err(FdbError::from_code(1500));
        }
        network.boot()
    }
}

/// Stops the network thread and waits until it has ended. It cannot be started again. Call this before the
/// process exits, because the exit destroys library objects that the thread is still using.
pub fn stop() {
    let mut state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
    if matches!(*state, State::Running { .. }) {
        *state = State::Stopped("the process is shutting down".into());
    }
}

/// Registers an exit handler that stops the network before the library's own handlers run. It is meant for
/// processes that do not call [`stop`]. Call this function only after the FoundationDB cluster has answered a
/// request. Until then the library keeps registering exit handlers of its own. Handlers run in reverse order
/// of registration, so this handler must be registered last.
pub fn stop_before_exit_functions_of_library() {
    static REGISTERED: Once = Once::new();
    REGISTERED.call_once(|| {
        // SAFETY: `stop_at_exit` does not unwind. If this registration fails, the handler that `boot`
        // registered still runs.
        let _ = unsafe { atexit(stop_at_exit) };
    });
}

// SAFETY: this is the declaration in the C standard.
unsafe extern "C" {
    /// Registers a function to be called at exit. Returns 0 on success.
    fn atexit(function: extern "C" fn()) -> c_int;
}

extern "C" fn stop_at_exit() {
    stop();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_client_library_error_names_package() {
        let folder = tempfile::tempdir().expect("a folder");
        let nowhere = folder.path().join("libfdb_c.so");
        let said = start(Some(&nowhere), None).expect_err("the file does not exist").to_string();
        for word in [nowhere.to_str().expect("a name"), "foundationdb-clients", "7.3", "cannot open"] {
            assert!(said.contains(word), "{word} is not in: {said}");
        }
        std::fs::write(&nowhere, "no library").expect("written");
        let said = start(Some(&nowhere), None).expect_err("the file is not a library").to_string();
        assert!(said.contains("foundationdb-clients"), "{said}");
        let said = missing(Path::new(LIBRARY), &libloading::Error::DlOpenUnknown).to_string();
        assert!(said.contains("libfdb_c.so where the system keeps libraries"), "{said}");
    }
}
