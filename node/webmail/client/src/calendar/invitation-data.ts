// Reads the calendar part of a message, and what the user's calendar has to do with it.

import { type Id, call, download, limits, start, upload } from "../core";
import { readAvailability } from "./availability";
import { type OwnedCalendar, knownCalendars } from "./calendars";
import { clashesOf, comparedFrom, periodOf, spansIn } from "./clashes";
import { type Entry, type Opened, isAttended, openEntry, readEntries, yearFrom } from "./entries";
import { type Standing, standingOf, subjectOf } from "./itip";
import { keyOf } from "./series";
import { DAY, type Span, dayOf, spanOf, spanOfDays, toLocal } from "./time";
import type { EventData } from "./types";

export interface Parsed {
  /** The part as a file of the user's own account. */
  blobId: Id;
  events: EventData[];
}

/** Returns the events in a part of a message. */
export async function parseEvents(accountId: Id, partId: Id, signal: AbortSignal): Promise<Parsed> {
  // An account that shares only its mail has no methods for calendars.
  const copy = async () => {
    const part = await download(accountId, partId, { signal });
    // The server takes the files of an invitation from its message. The id of a part begins with that of the message.
    const [messageId = partId, ...path] = /:cid:/i.test(await part.text()) ? partId.split("_") : [];
    const message = path.length > 0 ? await download(accountId, messageId, { signal }) : undefined;
    if (!message || message.size > limits().maxSizeUpload) return (await upload(start.accountId, part, { signal })).blobId;
    return [(await upload(start.accountId, message, { signal })).blobId, ...path].join("_");
  };
  const blobId = accountId === start.accountId ? partId : await copy();
  const { parsed } = await call("CalendarEvent/parse", { accountId: start.accountId, blobIds: [blobId] }, { signal });
  return { blobId, events: parsed?.[blobId] ?? [] };
}

export interface Comparison {
  own: OwnedCalendar[];
  standing: Standing;
  /** What the calendar has. Its `event` is an occurrence if the message is about one. */
  stored?: Opened;
  /** The calendar's version if it has one, and of a series its next occurrence. */
  shown: EventData;
  day: string;
  /** The user's other events on that day. */
  others: Entry[];
  /** The later occurrences at which the user is busy. Undefined if that is not known. */
  later?: Span[];
}

/** Returns the occurrence that `sent` names, or undefined if the series does not have it. */
async function occurrenceOf({ series, calendar }: Opened, sent: EventData, signal: AbortSignal) {
  const key = keyOf(sent, series);
  const moved = series.recurrenceOverrides?.[key]?.start;
  const around = spanOf({ ...series, start: typeof moved === "string" ? moved : key }).start;
  const span = { start: around - DAY, end: around + DAY };
  const { list } = await readEntries([calendar], { uid: sent.uid, span }, signal);
  const entry = list.find(({ event }) => keyOf(event, series) === key);
  return entry && openEntry(entry);
}

async function storedOf(whole: Opened | undefined, sent: EventData, signal: AbortSignal) {
  if (!whole || !sent.recurrenceId) return { stored: whole, standing: standingOf(sent, whole?.event) };
  const stored = await occurrenceOf(whole, sent, signal);
  if (stored) return { stored, standing: standingOf(sent, stored.event) };
  const standing = standingOf(sent, undefined);
  // An occurrence that the stored series lacks cannot be added beside it.
  const lacking: Standing = standingOf(sent, whole.event) === "outdated" ? "outdated" : "unapplied";
  return { stored: undefined, standing: standing === "absent" ? lacking : standing };
}

async function laterClashes(series: EventData, day: string, own: OwnedCalendar[], signal: AbortSignal): Promise<Span[] | undefined> {
  const email = own[0]?.owner.email;
  const spans = spansIn(series, comparedFrom(Math.max(Date.now(), spanOfDays(day).end)));
  if (!email || !spans?.length) return spans;
  const busy = (await readAvailability([email], { ...periodOf(spans), withoutUid: series.uid }, signal)).get(email);
  return busy && clashesOf(spans, busy);
}

/** Returns null if neither the message nor the calendar has a time for the event. An answer need not have one. */
export async function compareWithCalendar(message: EventData, signal: AbortSignal): Promise<Comparison | null> {
  const own = (await knownCalendars()).filter(({ owner }) => owner.isUser);
  const [entry] = (await readEntries(own, { uid: message.uid }, signal)).list;
  const whole = entry && (await openEntry(entry));
  const sent = subjectOf({ ...message, start: message.start || (whole?.event.start ?? "") });
  if (!sent.start) return null;
  const found = await storedOf(whole, sent, signal);
  const stored = found.standing === "foreign" && !["reply", "counter"].includes(sent.method ?? "") ? undefined : found.stored;
  let shown = stored?.event ?? sent;
  if (stored?.event.recurrenceRule && spanOf(shown).end < Date.now()) {
    const [next] = (await readEntries(own, { uid: sent.uid, span: yearFrom(Date.now()), limit: 1 }, signal)).list;
    if (next) shown = { ...shown, start: next.event.start, duration: next.event.duration };
  }
  const day = dayOf(toLocal(spanOf(shown).start));
  const [{ list }, later] = await Promise.all([
    readEntries(own, { span: spanOfDays(day) }, signal),
    sent.recurrenceId ? [] : laterClashes(stored?.series ?? sent, day, own, signal),
  ]);
  const others = list.filter((entry) => (!stored || entry.event.uid !== sent.uid) && isAttended(entry));
  return { own, standing: found.standing, stored, shown, day, others, later };
}
