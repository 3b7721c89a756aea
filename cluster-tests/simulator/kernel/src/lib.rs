//! Answers the system calls of a simulated process, which loads this library by `LD_PRELOAD`. The program is the real,
//! unchanged one. Its threads take turns on one thread of Linux, in an order that follows the seed. Time, randomness and
//! sockets come from the simulator. Files are real, below the working folder, which the process sees as `/`.
//!
//! Reading order: `entry` (how calls arrive), `run` (how they wait), `dispatch`, then `threads`, `descriptors`,
//! `sockets`, `polling` and `files`. `processor` and `call` contain most of the `unsafe` code.
#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

mod call;
mod clock;
mod descriptors;
mod dispatch;
mod entry;
mod files;
mod kernel;
mod link;
mod polling;
mod processor;
mod run;
mod sockets;
mod threads;
