//! Measures what an answer, a query by UID and an invitation cost as meetings and calendars grow (invariant I10).
//!
//! `cargo bench --bench meetings [-- answers | queries | invitations]`; `docs/develop/performance.md#meetings` has the
//! method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod keys;
#[allow(dead_code, reason = "the benchmark of JMAP uses the rest")]
#[path = "../jmap/meter.rs"]
mod meter;
mod server;
mod texts;

use server::Cost;

fn main() {
    let parts: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect();
    let is_wanted = |name: &str| parts.is_empty() || parts.iter().any(|part| part == name);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    println!("| step | processor | written | keys read | wall time |");
    println!("| --- | --- | --- | --- | --- |");
    if is_wanted("answers") {
        print(server::answers(), runtime.block_on(keys::answers()));
    }
    if is_wanted("queries") {
        print(server::queries(), runtime.block_on(keys::queries()));
    }
    if is_wanted("invitations") {
        let (keys, growths) = runtime.block_on(keys::invitations());
        print(server::invitations(), keys);
        println!("\n| step | meeting | stored |\n| --- | --- | --- |\n{}", growths.join("\n"));
    }
}

fn print(costs: Vec<(String, Cost)>, keys: Vec<u64>) {
    for ((step, Cost { processor_ms, written_octets, wall_ms }), keys) in costs.into_iter().zip(keys) {
        println!(
            "| {step} | {processor_ms:.1} ms | {} kB | {keys} | {wall_ms:.1} ms |",
            written_octets / 1_000
        );
    }
}
