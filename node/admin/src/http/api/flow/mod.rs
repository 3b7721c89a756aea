//! Mail on its way, and the records of it: queue, quarantine, recall, trace, audit log and webhooks.

pub(crate) mod audit;
pub(crate) mod limit_notices;
pub(in crate::http::api) mod mail_owners;
pub(crate) mod own_quarantine;
pub(crate) mod quarantine;
pub(crate) mod quarantine_list;
pub(crate) mod queue;
pub(crate) mod queue_filter;
pub(in crate::http::api) mod queue_of_account;
pub(in crate::http::api) mod queue_scope;
pub(crate) mod recall;
pub(in crate::http::api) mod recall_finder;
pub(in crate::http::api) mod recall_preview;
pub(in crate::http::api) mod recall_queue;
pub(in crate::http::api) mod recall_search;
pub(crate) mod trace;
pub(in crate::http::api) mod trace_origin;
pub(in crate::http::api) mod trace_subject;
pub(crate) mod webhook;
pub(in crate::http::api) mod withheld;
pub(in crate::http::api) mod withheld_list;
