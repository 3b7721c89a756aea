//! Runs whole installations of the real server on simulated time, network and disks, and checks the invariants.
//! `docs/develop/testing.md#simulation` says how to use it.
//!
//! Reading order: `scenario`, then `plan`, `world`, `installation`, `load`, `faults` and `audit`, and last
//! `administration`.

mod administration;
mod audit;
mod clients;
mod command;
mod faults;
mod installation;
mod load;
mod plan;
mod scenario;
mod services;
mod world;

fn main() -> std::process::ExitCode {
    command::main()
}
