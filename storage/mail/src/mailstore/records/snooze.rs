//! The stored form of snoozed mail (`docs/develop/decisions.md#snooze`): keywords that state when a message
//! returns, and the timers that are derived from them.

use std::time::Duration;

use sterna_storage_kv::mark::Token;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::calendar::Day;
use sterna_storage_types::{Flags, Keyword, MailboxKey, Timestamp};

tables! {
    /// A time of the wall clock at which a mailbox is searched for snoozed messages that are due.
    pub(in crate::mailstore) SNOOZE_TIMERS: Token {
        key: [b"Z\0", at: Timestamp, mailbox: MailboxKey],
        database: Mail, stripe: Kind, owner: Account,
        ..presets::TASK
    }
}

/// Returns whether a keyword states a field of the time.
pub(in crate::mailstore) fn is_time_keyword(keyword: &Keyword) -> bool {
    keyword.snooze_field().is_some()
}

/// Returns the time, in UTC, that the keywords state. Only the second is optional.
pub(in crate::mailstore) fn return_time(flags: &Flags) -> Option<Timestamp> {
    let field = |name: &str, most: u16| {
        flags.keywords.iter().find_map(|keyword| {
            let (found, number) = keyword.snooze_field()?.split_once('-')?;
            number.parse::<u16>().ok().filter(|number| *number <= most && found.eq_ignore_ascii_case(name))
        })
    };
    let day = Day::new(field("year", 9999)?.into(), field("month", 12)? as u8, field("day", 31)? as u8)?;
    let minutes = u64::from(field("hour", 23)? * 60 + field("minute", 59)?);
    Some(day.start().plus(Duration::from_secs(minutes * 60 + u64::from(field("second", 59).unwrap_or(0)))))
}

/// Has a mailbox searched at once, which also sets its next timer. Earlier releases do not read the key.
pub(in crate::mailstore) fn schedule_review(tx: &mut Transaction, mailbox: MailboxKey) {
    SNOOZE_TIMERS.at(Timestamp::from_millis(0), mailbox).mark(tx);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time_of(fields: &str) -> Option<i64> {
        let keywords = fields.split(' ').map(|field| format!("$Snooze-{field}").parse().expect("an atom"));
        return_time(&Flags { keywords: keywords.collect(), ..Flags::default() }).map(Timestamp::as_secs)
    }

    #[test]
    fn only_complete_valid_keywords_state_time() {
        assert_eq!(time_of("year-2027 month-01 day-15 hour-08 minute-00"), Some(1_800_000_000));
        assert_eq!(time_of("year-2027 month-1 DAY-15 hour-8 minute-1 second-5"), Some(1_800_000_065));
        for wrong in [
            "year-2027 month-01 day-15 hour-08",
            "year-2027 month-02 day-30 hour-08 minute-00",
            "year-2027 month-01 day-15 hour-24 minute-00",
            "year-99999 month-01 day-15 hour-08 minute-00",
            "year month- day--1 -",
        ] {
            assert_eq!(time_of(wrong), None, "{wrong}");
        }
    }
}
