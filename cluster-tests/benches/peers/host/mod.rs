//! Measurements of the machine: disk, CPU load, memory limits, and the processes of a server.

pub(crate) mod cgroup;
pub(crate) mod disk;
pub(crate) mod meter;
pub(crate) mod process;
