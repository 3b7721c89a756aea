//! Measures the processor time of JMAP calls in accounts of several sizes, and what the index of Emails adds to
//! a delivery (invariant I10).
//!
//! `cargo bench --bench jmap [-- calls | delivery]`; `docs/develop/performance.md#running-the-benchmarks` has the
//! method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod calls;
mod delivery;
mod meter;

fn main() {
    let parts: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect();
    let is_wanted = |name: &str| parts.is_empty() || parts.iter().any(|part| part == name);
    if is_wanted("calls") {
        calls::run();
    }
    if is_wanted("delivery") {
        delivery::run();
    }
}
