//! Measures what grows with the nodes, and with the messages.
//!
//! `cargo bench --bench scale [-- nodes | messages]`; `docs/develop/performance.md#scale` has the method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod messages;
mod nodes;

fn main() {
    let names: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect();
    let is_wanted = |row: &str| names.is_empty() || names.iter().any(|name| name == row);
    if is_wanted("nodes") {
        nodes::measure();
    }
    if is_wanted("messages") {
        messages::measure();
    }
}
