//! Test support: an engine with a hook before each call, an engine with seeded faults, and a way to set the
//! store clock ahead.

#[cfg(any(test, feature = "faults"))]
mod advance_clock;
#[cfg(any(test, feature = "testing"))]
pub mod faulty;
#[cfg(any(test, feature = "faults"))]
pub mod intercepted;
