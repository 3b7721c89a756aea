//! A helpdesk, which is an administrator without `mail_access`, uses all that the API allows it.

mod effects;
mod free_routes;
