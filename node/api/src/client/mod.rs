//! The client of the admin API, which the command line uses.
//!
//! Reading order: [`requests`] (one function for each route), [`Request`], [`Client`] (sends requests),
//! [`Reply`] (reads responses), [`Progress`] and [`MessageStream`] (streamed responses), [`Temporary`] and
//! [`Refusal`] (errors).

mod connection;
mod failure;
mod reply;
mod request;
pub mod requests;
mod streams;

pub use connection::Client;
pub use failure::{Refusal, Temporary};
pub use reply::Reply;
pub use request::Request;
pub use streams::{MessageStream, Progress};
