//! Rights and limits on each path of delivery.

mod customers;

mod crashes;
mod devices;
mod final_recipients;
mod forwarding;
mod groups;
mod hourly_limit;
mod limits;
mod rule_actions;
mod rules;
mod scripts;
mod senders;
mod worst_cases;
