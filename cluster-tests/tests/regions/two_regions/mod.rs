//! Two regions, of which the primary one is destroyed.
//!
//! Reading order: `failover` (three nodes in each region, and another mail server that finds them by their MX
//! records) with `installation`, `region`, `faults` and `mail_program`; `destruction` (many destructions
//! after random faults) with `plan` and `small_installation`; `own_bodies`; `takeover` (failover by a witness)
//! with `triangle` and `history`; `gap` (random changes that the standby misses, and their merge) with `gap_steps`
//! and `export`. `seeds` runs the random tests.

mod destruction;
mod export;
mod failover;
mod faults;
mod gap;
mod gap_steps;
mod history;
mod installation;
mod mail_program;
mod own_bodies;
mod plan;
mod region;
mod seeds;
mod small_installation;
mod takeover;
mod triangle;
