//! `Principal/getAvailability`: when a colleague or a room is busy, without the events.

use serde::Deserialize;
use serde_json::{Value, json};
use sterna_gateway_calendar::busy::{Period, Status};
use sterna_gateway_calendar::json::{parse_utc, utc_text};
use sterna_gateway_calendar::time::{DAY, Range};
use sterna_node_groupware::{Error, Scope};
use sterna_storage_mail::mailstore::Grantee;
use sterna_storage_types::Error as StorageError;

use super::calendar::KIND;
use super::query::JMAP_EXPANDED_DAYS;
use crate::methods::principal_ids::PrincipalIds;
use crate::methods::share_with::visible_account;
use crate::objects::object_of;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::json_size::SMALL_OBJECT_OCTETS;
use crate::request::{Request, arguments};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    id: String,
    utc_start: String,
    utc_end: String,
    /// Sterna's own: leaves out the meeting that is being edited.
    without_uid: Option<String>,
}

/// Cuts the firm periods out of the tentative ones. Periods of one status are sorted, and do not overlap.
fn without_overlaps(periods: Vec<Period>) -> Vec<Period> {
    let (mut result, tentative): (Vec<_>, Vec<_>) =
        periods.into_iter().partition(|it| it.status == Status::Busy);
    let firm: Vec<Range> = result.iter().map(|period| period.range).collect();
    for Period { status, range } in tentative {
        let first = firm.partition_point(|other| other.end <= range.start);
        let mut start = range.start;
        let inside = firm[first..].iter().copied().take_while(|other| other.start < range.end);
        for other in inside.chain([Range { start: range.end, end: range.end }]) {
            result.extend(
                (start < other.start).then_some(Period { status, range: Range { start, end: other.start } }),
            );
            start = other.end;
        }
    }
    result.sort_unstable_by_key(|period| period.range);
    result
}

pub(crate) async fn get(request: &Request<'_>, given: Value) -> MethodResult {
    let given: Arguments = arguments(given)?;
    let range = parse_utc(&given.utc_start).zip(parse_utc(&given.utc_end)).filter(|(start, end)| start < end);
    let (start, end) = range.ok_or_else(|| MethodError::invalid("utcStart and utcEnd are no period"))?;
    if end - start > JMAP_EXPANDED_DAYS * DAY {
        return Err(MethodError::new(ErrorType::TooLarge));
    }
    let user = &request.user;
    let owner = match PrincipalIds::of(request.context, user.id).await?.grantee(user, &given.id) {
        Some(Grantee::Account(id)) => visible_account(request, user, id).await?,
        Some(_) => return Err(MethodError::described(ErrorType::Forbidden, "a group has no calendar")),
        None => None,
    };
    let owner = owner.ok_or_else(|| MethodError::new(ErrorType::NotFound))?;
    let (scope, uid) = (Scope::Account(owner.id, KIND), given.without_uid.as_deref());
    let periods = request.groupware().busy_periods_without(user.id, scope, Range { start, end }, uid).await;
    let periods = match periods {
        Err(error) if error.is_not_found() => return Err(MethodError::new(ErrorType::Forbidden)),
        Err(Error::Storage(StorageError::TooLarge(why))) => {
            return Err(MethodError::described(ErrorType::TooLarge, why.to_string()));
        }
        periods => without_overlaps(periods?),
    };
    let output = request.budget.output();
    output.add(periods.len() * SMALL_OBJECT_OCTETS).await?;
    let object = |Period { status, range }: Period| {
        let status = if status == Status::Busy { "confirmed" } else { "tentative" };
        json!({
            "utcStart": utc_text(range.start), "utcEnd": utc_text(range.end), "busyStatus": status,
            "event": null, "accountId": null,
        })
    };
    Ok(object_of([("list", periods.into_iter().map(object).collect())]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn firm_periods_split_tentative_ones() {
        let period = |(status, start, end)| Period { status, range: Range { start, end } };
        let given =
            [(Status::Busy, 0, 2), (Status::Tentative, 1, 9), (Status::Busy, 4, 5), (Status::Busy, 8, 12)];
        let ranges =
            without_overlaps(given.map(period).into()).into_iter().map(|it| (it.range.start, it.range.end));
        assert_eq!(Vec::from_iter(ranges), [(0, 2), (2, 4), (4, 5), (5, 8), (8, 12)]);
    }
}
