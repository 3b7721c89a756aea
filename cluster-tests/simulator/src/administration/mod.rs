//! Runs a seed with `--administration`: administrators and users act one after the other, a model follows who owns which
//! message, and the audit compares after all deadlines (I16).
//!
//! Reading order: `model`, `operator`, `steps`, then one file for each subject, `erasure` and `verdict`.

mod directory;
mod erasure;
mod mail;
mod model;
mod moves;
mod operator;
mod steps;
mod storage;
mod verdict;

pub(crate) use steps::administer;
