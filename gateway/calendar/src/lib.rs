//! iCalendar: time zones, recurrence and scheduling.
