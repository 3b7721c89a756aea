//! REPORT (RFC 3253 §3.6). `dispatch` chooses among the others.

pub(crate) mod dispatch;
mod expand;
mod objects;
mod principals;
mod sync;
