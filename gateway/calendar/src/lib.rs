//! iCalendar: time zones, recurrence and scheduling.

pub mod content;
