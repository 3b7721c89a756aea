//! Test support: engines with a hook before each call, with seeded faults, and with counted round trips, calls
//! or keys, and a way to set the store clock ahead. `tables` checks declarations, and `damaged_files` damages a
//! stopped store.

#[cfg(any(test, feature = "faults"))]
mod advance_clock;
#[cfg(any(test, feature = "faults"))]
pub mod counting;
#[cfg(any(test, feature = "faults"))]
pub mod damaged_files;
#[cfg(any(test, feature = "faults"))]
pub mod distant;
#[cfg(any(test, feature = "testing"))]
pub mod faulty;
#[cfg(any(test, feature = "faults"))]
pub mod intercepted;
#[cfg(any(test, feature = "testing"))]
pub mod tables;
#[cfg(any(test, feature = "faults"))]
pub mod voter;
