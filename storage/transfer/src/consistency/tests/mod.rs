//! Tests of the check and the repair.

mod cases;
mod coverage;
mod installation;
mod model;
mod workload;
