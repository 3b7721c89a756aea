//! iCalendar, without I/O except for the system's time zones. Read in this order: `content` (the syntax), `time`,
//! `rule` (recurrence), `zone`, and `object`, on which `query`, `busy` and `file` build.

pub mod allowance;
pub mod busy;
pub mod content;
pub mod file;
pub mod file_encoding;
pub mod itip;
pub mod json;
pub mod library;
mod object;
pub mod query;
mod rule;
mod steps;
#[cfg(test)]
mod test_samples;
pub mod time;
pub mod zone;

pub use object::{
    Context, Invalid, Kind, MAX_ATTENDEES, MAX_OBJECT_OCTETS, MAX_OCCURRENCES, MAX_REQUEST_STEPS,
    MAX_YEARLY_OCCURRENCES, Object, Occurrence, new_calendar,
};
pub use steps::{MAX_OBJECT_STEPS, TooComplex};
