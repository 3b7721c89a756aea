//! Two regions with three nodes each. Every node has its own virtual host, and the link between the regions
//! is slow. Another mail server finds the regions by their MX records.

mod failover;
mod faults;
mod installation;
mod mail_program;
mod region;
