//! The driver that POP3 and ManageSieve share: socket I/O, timeouts, STARTTLS, logins, and the end of a
//! session whose login is no longer valid.
//!
//! Reading order: [`DriverContext`] (settings and services), [`ConnectionInfo`] and [`LoginRefusal`] (what a
//! session learns from its driver), [`Driver`] (one connection), [`run`] (the loop over the commands of a
//! [`Handler`]).
//!
//! JMAP and DAV share [`http_login`] and [`Permits`]. JMAP, the webmail and the admin API share [`browser`].

pub mod browser;
mod command_loop;
mod connection;
mod connection_info;
mod context;
pub mod http_login;
mod permits;
mod refusal;

pub use command_loop::{Flow, Handler, run};
pub use connection::{CloseReason, Driver, OUTPUT_OCTETS};
pub use connection_info::ConnectionInfo;
pub use context::{DriverConfig, DriverContext};
pub use permits::Permits;
pub use refusal::LoginRefusal;
