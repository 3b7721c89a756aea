//! What the admin API and webhooks show of the message trace and the audit log.
//!
//! Reading order: [`scope`] (whose affairs a caller may see), [`audit_entry`], [`trace_scope`] and
//! [`trace_content`] (what is hidden), [`trace_outcome`], [`trace_view`].

pub mod audit_entry;
pub mod scope;
pub mod trace_content;
pub mod trace_outcome;
pub mod trace_scope;
pub mod trace_view;
