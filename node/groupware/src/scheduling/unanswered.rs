//! The allowance for invitations that strangers have put into a calendar, and that its user has not touched. The user
//! may never see them, so they must not fill the quota. The meetings of colleagues that send no mail, because they
//! are over, have such an allowance of their own.

use serde::{Deserialize, Serialize};
use sterna_gateway_calendar::itip::Origin;
use sterna_storage_groupware::{ETag, HomeEdit, Memory, Object, ObjectId};
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::{Result, Timestamp, boxed};

/// Size of an account's unanswered invitations from other domains; at most a twentieth of its quota. One organizer
/// may use half of it.
///
/// Past the limit: further invitations arrive only as mail, from which the user can add them.
const UNANSWERED_OCTETS: u64 = 16 << 20;
const QUOTA_SHARES: u64 = 20;
/// Number of an account's unanswered invitations from other domains. One organizer may use half of it.
///
/// Past the limit: further invitations arrive only as mail, from which the user can add them.
const UNANSWERED_INVITATIONS: usize = 500;
/// Days for which an unanswered invitation counts after its last message. Some users never answer.
///
/// Past the limit: it stays in the calendar, and leaves its share of the allowance to others.
const UNANSWERED_DAYS: u32 = 90;
/// The names of the notes. No UID begins with NUL.
const SILENT_NOTE: &str = "\0silent";
const NOTE: &str = "\0unanswered";

/// Returns the allowance in octets.
pub(super) fn allowance_octets(quota: Quota) -> usize {
    let limits = [quota.account_octets, quota.domain_octets].into_iter().flatten();
    limits.map(|octets| octets / QUOTA_SHARES).fold(UNANSWERED_OCTETS, u64::min) as usize
}

fn short_hash(text: &str) -> u32 {
    let [one, two, three, four, ..] = ETag::of(text.as_bytes()).0;
    u32::from_be_bytes([one, two, three, four])
}

/// Each write of the user gives a copy another schedule tag.
fn tag_of(object: &Object) -> u32 {
    short_hash(object.attributes.schedule_tag.as_deref().unwrap_or_default())
}

#[derive(Serialize, Deserialize)]
struct Entry {
    object: ObjectId,
    tag: u32,
    organizer: u32,
    octets: usize,
    day: u32,
}

/// The copies that count. Those that the user has changed or deleted since are dropped only when room is needed.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Unanswered {
    entries: Vec<Entry>,
    #[serde(skip)]
    note: &'static str,
}

impl Record for Unanswered {
    const VERSION: u8 = 1;
}

#[boxed]
impl Unanswered {
    /// Reads the list, without the copy that is about to be replaced.
    pub(super) async fn read(
        home: &mut HomeEdit<'_>,
        origin: Origin,
        replaced: Option<ObjectId>,
    ) -> Result<Self> {
        let note = if origin == Origin::Mail { NOTE } else { SILENT_NOTE };
        let stored = home.memory(note).await?.unwrap_or_default();
        let mut list = Self { note, ..Self::decode(&stored.details).unwrap_or_default() };
        let today = Timestamp::now().day();
        list.entries
            .retain(|entry| Some(entry.object) != replaced && entry.day.abs_diff(today) < UNANSWERED_DAYS);
        Ok(list)
    }

    /// Returns whether a copy of this size fits.
    pub(super) async fn make_room(
        &mut self,
        home: &mut HomeEdit<'_>,
        organizer: &str,
        octets: usize,
        quota: Quota,
    ) -> Result<bool> {
        if self.fits(organizer, octets, quota) {
            return Ok(true);
        }
        let ids: Vec<ObjectId> = self.entries.iter().map(|entry| entry.object).collect();
        let tags: Vec<_> =
            home.objects(&ids).await?.iter().map(|object| (object.id, tag_of(object))).collect();
        self.entries.retain(|entry| tags.contains(&(entry.object, entry.tag)));
        Ok(self.fits(organizer, octets, quota))
    }

    fn fits(&self, organizer: &str, octets: usize, quota: Quota) -> bool {
        let fits = |only: Option<u32>, shares: usize| {
            let entries =
                || self.entries.iter().filter(|entry| only.is_none_or(|only| entry.organizer == only));
            entries().count() < UNANSWERED_INVITATIONS / shares
                && entries().map(|entry| entry.octets).sum::<usize>() + octets
                    <= allowance_octets(quota) / shares
        };
        fits(None, 1) && fits(Some(short_hash(organizer)), 2)
    }

    /// Stores the list with a further copy.
    pub(super) async fn add(mut self, home: &mut HomeEdit<'_>, organizer: &str, copy: &Object) -> Result<()> {
        // A copy that does not grow is stored without room.
        self.entries.truncate(2 * UNANSWERED_INVITATIONS);
        self.entries.push(Entry {
            object: copy.id,
            tag: tag_of(copy),
            organizer: short_hash(organizer),
            octets: copy.size_octets,
            day: Timestamp::now().day(),
        });
        home.remember(self.note, &Memory { details: self.encode().to_vec(), ..Memory::default() }).await
    }
}
