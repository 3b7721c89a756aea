//! What administrators and users reach through the admin API.

mod customers;

mod account_changes;
mod audited_acts;
mod jobs;
mod limited_roles;
mod logs;
mod mail_access;
mod no_mail_access;
mod password_links;
mod queue;
mod references;
mod searches;
mod subdomains;
mod targets;
mod unattended;
mod worst_cases;
