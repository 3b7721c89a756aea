//! Attacks on the real binary. An ordinary client must be served throughout each attack.
//! The comment of each limit names the test that exceeds it.

mod connections;
mod descriptors;
mod guessing;
mod http;
pub(crate) mod malformed_input;
mod networks;
mod readers;
mod requests;
mod slow_peers;
mod support;
mod writers;
