// Reads events: the occurrences in a period, the results of a search, and one event with its series.

import { Batch, type Id, call, limits, t } from "../core";
import { type OwnedCalendar, actsAsOwner } from "./calendars";
import { inviteeOf } from "./people";
import { DAY, type Span, spanOf, toLocal, userZone } from "./time";
import type { CalendarEvent, EventData } from "./types";

/** Occurrences of one account that a view reads. A rule can repeat each hour, and the grid slows down. */
const SHOWN_OCCURRENCES = 3000;
/** Results of a search, for each account. */
const FOUND_EVENTS = 200;

const PROPERTIES = [
  "uid",
  "baseEventId",
  "calendarIds",
  "isOrigin",
  "title",
  "start",
  "duration",
  "timeZone",
  "showWithoutTime",
  "recurrenceId",
  "recurrenceIdTimeZone",
  "recurrenceRule",
  "locations",
  "mainLocationId",
  "participants",
  "organizerCalendarAddress",
  "alerts",
  "status",
  "freeBusyStatus",
  "privacy",
] as const;

/** An event or an occurrence as lists show it. Of its participants it has only the organizer and the owner. */
export interface Entry extends Span {
  key: string;
  event: CalendarEvent;
  calendar: OwnedCalendar;
}

export interface Entries {
  list: Entry[];
  isComplete: boolean;
}

/** A whole event. `series` is the stored object of which `event` is an occurrence, or else `event` itself. */
export interface Opened {
  event: CalendarEvent;
  series: CalendarEvent;
  calendar: OwnedCalendar;
}

interface Query {
  span?: Span;
  text?: string;
  uid?: string;
  limit?: number;
}

async function readAccount(own: OwnedCalendar[], accountId: Id, query: Query, signal?: AbortSignal): Promise<Entries> {
  const { span, limit = SHOWN_OCCURRENCES, ...filter } = query;
  const period = span && { after: toLocal(span.start), before: toLocal(span.end) };
  const list: Entry[] = [];
  for (let position = 0; position < limit; ) {
    const batch = new Batch();
    const wanted = Math.min(limit - position, limits().maxObjectsInGet);
    const found = batch.add("CalendarEvent/query", {
      accountId,
      filter: { ...filter, ...period },
      sort: [{ property: "start", isAscending: Boolean(span) }],
      expandRecurrences: Boolean(span),
      timeZone: userZone(),
      position,
      limit: wanted,
    });
    const ids = found.ref("/ids");
    const events = batch.add("CalendarEvent/get", { accountId, ids, properties: PROPERTIES, reduceParticipants: true });
    await batch.send({ signal });
    if (found.error?.type === "accountNotFound") break;
    position += found.result.ids.length;
    for (const event of events.result.list) {
      const calendar = own.find(({ id }) => event.calendarIds?.[id]);
      if (calendar) list.push({ key: `${accountId}/${event.id}`, event, calendar, ...spanOf(event) });
    }
    if (position >= limit) return { list, isComplete: false };
    if (found.result.ids.length < wanted) break;
  }
  return { list, isComplete: true };
}

const byStart = (one: Entry, other: Entry): number => one.start - other.start || other.end - one.end;

/** Returns the matching entries of some calendars, by their start. With a period, these are occurrences. */
export async function readEntries(shown: readonly OwnedCalendar[], query: Query, signal?: AbortSignal): Promise<Entries> {
  const accounts = [...new Set(shown.map(({ owner }) => owner.accountId))];
  const parts = await Promise.all(
    accounts.map((id) => readAccount(shown.filter(({ owner }) => owner.accountId === id), id, query, signal)),
  );
  const unique = new Map(parts.flatMap((part) => part.list).map((entry) => [entry.key, entry]));
  return { list: [...unique.values()].sort(byStart), isComplete: parts.every((part) => part.isComplete) };
}

/** Gives the meetings that have a place all their participants, so that a room's refusal can be shown. */
export async function withRooms(entries: Entries, signal: AbortSignal): Promise<Entries> {
  const placed = entries.list.filter(({ event }) => event.organizerCalendarAddress && event.locations).slice(0, limits().maxObjectsInGet);
  const read = async (accountId: Id) => {
    const ids = placed.filter(({ calendar }) => calendar.owner.accountId === accountId).map(({ event }) => event.id);
    const { list } = await call("CalendarEvent/get", { accountId, ids, properties: ["participants"] }, { signal });
    return list.map(({ id, participants }) => [`${accountId}/${id}`, participants] as const);
  };
  const accounts = [...new Set(placed.map(({ calendar }) => calendar.owner.accountId))];
  // The view is of use without them, too.
  const all = new Map<string, EventData["participants"]>((await Promise.all(accounts.map(read)).catch(() => [])).flat());
  const completed = (entry: Entry) => ({ ...entry, event: { ...entry.event, participants: all.get(entry.key) ?? entry.event.participants } });
  return { ...entries, list: entries.list.map(completed) };
}

/** Returns the year that begins at an instant. The server expands little more at once. */
export const yearFrom = (start: number): Span => ({ start, end: start + 366 * DAY });

/** Returns each event with the words of `text` once: a series as its next occurrence, if it has one. */
export async function searchEntries(shown: readonly OwnedCalendar[], text: string, signal: AbortSignal): Promise<Entries> {
  const [events, next] = await Promise.all([
    readEntries(shown, { text, limit: FOUND_EVENTS }, signal),
    readEntries(shown, { text, span: yearFrom(Date.now()), limit: 5 * FOUND_EVENTS }, signal),
  ]);
  const upcoming = (entry: Entry) =>
    next.list.find(({ event, calendar }) => calendar === entry.calendar && event.baseEventId === entry.event.id);
  return { ...events, list: events.list.map((entry) => upcoming(entry) ?? entry).sort(byStart) };
}

/** Reads the present state of an entry, with all its properties. */
export async function openEntry({ event: listed, calendar }: Pick<Entry, "event" | "calendar">): Promise<Opened> {
  const baseId = listed.baseEventId ?? listed.id;
  const ids = [...new Set([listed.id, baseId])];
  const { list } = await call("CalendarEvent/get", { accountId: calendar.owner.accountId, ids });
  const event = list.find(({ id }) => id === listed.id);
  const series = list.find(({ id }) => id === baseId);
  if (!event || !series) throw new Error(t("This event no longer exists."));
  // An invitation to a single occurrence is stored without a series.
  return { event: series.recurrenceId ? series : event, series, calendar };
}

export const isOccurrence = ({ event, series }: Opened): boolean => event !== series;

type Placed = Pick<Entry, "calendar"> & { event: EventData };

/** Returns whether the server shows only the times of an event. */
export const isMasked = ({ event, calendar }: Placed): boolean =>
  !actsAsOwner(calendar) && (event.privacy === "private" || event.privacy === "secret");

/** Returns whether the user may delete an event, or change what is personal about it. */
export const mayWrite = (placed: Placed): boolean =>
  placed.calendar.myRights.mayWriteAll &&
  !isMasked(placed) &&
  (!placed.event.organizerCalendarAddress || actsAsOwner(placed.calendar));

/** Returns whether the user may change time and title of an event. */
export const mayEdit = (placed: Placed): boolean =>
  mayWrite(placed) && placed.event.isOrigin !== false && !placed.event.isShortened;

/** Returns the answer of the calendar's owner, if it is invited. */
export function answerOf({ event, calendar }: Placed): string | undefined {
  const [, invitee] = inviteeOf(event, calendar.owner.emails) ?? [];
  const known = ["accepted", "tentative", "declined", "delegated"].find((one) => one === invitee?.participationStatus);
  return invitee && (known ?? "needs-action");
}

/** Returns whether the calendar's owner is expected at an event. */
export const isAttended = (placed: Placed): boolean =>
  placed.event.status !== "cancelled" && answerOf(placed) !== "declined";
