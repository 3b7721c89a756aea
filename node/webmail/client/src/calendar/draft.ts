// An event as the editor holds it, and the changes between two such drafts.

import { randomId } from "../core";
import { placeOf } from "./location";
import { type Person, emailOf, inviteesOf, isOptional, isOrganizer, isRoom, personOf } from "./people";
import { type Repeat, firstDayOf, repeatOf, ruleOf } from "./repeat";
import { DAY, MINUTE, type Span, type Times, at, daysBetween, durationText, parseDuration } from "./time";
import { spanOf, timeOf, toInstant, toLocal } from "./time";
import type { Alert, Changes, EventData, Participant } from "./types";

export interface DraftTimes {
  isAllDay: boolean;
  /** Local times in `zone`. An event of whole days ends at the midnight after its last day. */
  start: string;
  end: string;
  /** Null for an event that has the same local time everywhere. */
  zone: string | null;
}

export interface Draft extends DraftTimes {
  title: string;
  place: string;
  description: string;
  calendarId: string;
  /** Minutes before the start. */
  reminder: number | null;
  isFree: boolean;
  isPrivate: boolean;
  /** "kept" stands for a rule that the editor cannot express. */
  repeat: Repeat | "kept" | null;
  guests: Person[];
  optionalGuests: Person[];
  room: Person | null;
}

export const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

/** Returns the alert that the editor shows. */
export const reminderOf = (event: Pick<EventData, "alerts">): [string, Alert] | undefined =>
  Object.entries(event.alerts ?? {}).find(
    ([, { action, trigger }]) => trigger?.offset && trigger.relativeTo !== "end" && action !== "email",
  );

/** Returns the minutes from the alert that the editor shows to the start. */
export function reminderMinutes(alerts: EventData["alerts"]): number | null {
  const [, alert] = reminderOf({ alerts }) ?? [];
  const offset = parseDuration(alert?.trigger?.offset);
  return alert ? 0 - (offset.days * DAY + offset.ms) / MINUTE : null;
}

export function timesOf(event: Times): DraftTimes {
  const isAllDay = event.showWithoutTime === true;
  const zone = isAllDay ? null : (event.timeZone ?? null);
  const end = toLocal(spanOf(event).end, zone);
  return { isAllDay, zone, start: isAllDay ? at(event.start) : event.start, end: isAllDay ? at(end) : end };
}

export const spanOfDraft = ({ start, end, zone }: DraftTimes): Span => ({
  start: toInstant(start, zone),
  end: toInstant(end, zone),
});

/** Returns the draft of an event, or of an occurrence of `series`. */
export function draftOf(event: EventData, series: EventData = event): Draft {
  const invitees = inviteesOf(event);
  const room = invitees.find(isRoom);
  return {
    ...timesOf(event),
    title: event.title ?? "",
    place: placeOf(event)[1],
    description: event.description ?? "",
    calendarId: Object.keys(event.calendarIds ?? {})[0] ?? "",
    reminder: reminderMinutes(event.alerts),
    isFree: event.freeBusyStatus === "free",
    isPrivate: event.privacy === "private" || event.privacy === "secret",
    repeat: series.recurrenceRule ? (repeatOf(series.recurrenceRule, series.start) ?? "kept") : null,
    guests: invitees.filter((one) => one !== room && !isOptional(one)).map(personOf),
    optionalGuests: invitees.filter((one) => one !== room && isOptional(one)).map(personOf),
    room: room ? personOf(room) : null,
  };
}

export const lengthOf = (times: DraftTimes): string =>
  times.isAllDay
    ? `P${daysBetween(times.start, times.end)}D`
    : durationText(toInstant(times.end, times.zone) - toInstant(times.start, times.zone));

/** Returns the times with another start. The length stays. */
export function withStart(times: DraftTimes, start: string): DraftTimes {
  return timesOf({ start, duration: lengthOf(times), timeZone: times.zone, showWithoutTime: times.isAllDay });
}

/** Returns what gives an event other times. It names no property that can stay as it is. */
export function timeChanges(event: Times & Pick<EventData, "endTimeZone">, after: DraftTimes): Changes {
  const before = timesOf(event);
  const changes: Changes = {};
  if (after.start !== before.start) changes.start = after.start;
  if (after.isAllDay !== before.isAllDay) changes.showWithoutTime = after.isAllDay || null;
  if (after.zone !== before.zone) changes.timeZone = after.zone;
  if (event.endTimeZone && after.zone === null) changes.endTimeZone = null;
  if (after.isAllDay !== before.isAllDay || timesOf({ ...event, ...changes }).end !== after.end) {
    changes.duration = lengthOf(after);
  }
  return changes;
}

/** Returns a map with one entry set or removed, or null if it is then empty. */
function withEntry<T>(map: Record<string, T> | null | undefined, id: string, entry?: T): Record<string, T> | null {
  const entries = Object.entries(map ?? {}).filter(([key]) => key !== id);
  if (entry) entries.push([id, entry]);
  return entries.length > 0 ? Object.fromEntries(entries) : null;
}

function placeChanges(event: EventData, place: string): Changes {
  const [id = randomId()] = placeOf(event);
  // The coordinates of the old place would contradict the new name.
  const locations = withEntry(event.locations, id, place ? { name: place } : undefined);
  return { locations, mainLocationId: place ? id : null };
}

export function alertChanges(event: Pick<EventData, "alerts">, minutes: number | null): Changes {
  const [id = randomId()] = reminderOf(event) ?? [];
  const trigger = { "@type": "OffsetTrigger", offset: durationText(-(minutes ?? 0) * MINUTE) };
  return { alerts: withEntry(event.alerts, id, minutes === null ? undefined : { action: "display", trigger }) };
}

export const invitedBy = ({ guests, optionalGuests, room }: Draft): Person[] => [...guests, ...optionalGuests, ...(room ? [room] : [])];

function participantChanges(event: EventData, before: Draft, after: Draft, owner: Person): Changes {
  const lists = (draft: Draft, address: string) =>
    invitedBy(draft).some(({ email }) => emailOf(email) === emailOf(address));
  const old = Object.entries(event.participants ?? {});
  const roleIn = (draft: Draft, address: string) => (draft.optionalGuests.some(({ email }) => emailOf(email) === emailOf(address)) ? "optional" : "required");
  const kept = old
    .filter(([, one]) => lists(after, one.calendarAddress) || !lists(before, one.calendarAddress))
    .map(([id, one]): [string, Participant] => {
      const role = roleIn(after, one.calendarAddress);
      return [id, role === roleIn(before, one.calendarAddress) || isOrganizer(event, one) ? one : { ...one, roles: { [role]: true } }];
    });
  const add = ({ name, email }: Person, more: Partial<Participant>) => {
    if (kept.some(([, one]) => emailOf(one.calendarAddress) === emailOf(email))) return;
    kept.push([randomId(), { calendarAddress: `mailto:${emailOf(email)}`, ...(name ? { name } : {}), ...more }]);
  };
  const organizer = event.organizerCalendarAddress ?? `mailto:${owner.email}`;
  const meeting = { ...event, organizerCalendarAddress: organizer };
  add({ ...owner, email: organizer }, { roles: { owner: true, chair: true }, participationStatus: "accepted" });
  for (const person of invitedBy(after).filter(({ email }) => !lists(before, email))) {
    const kind = person === after.room ? { kind: "location" } : {};
    add(person, { ...kind, roles: { [roleIn(after, person.email)]: true }, participationStatus: "needs-action", expectReply: true });
  }
  if (kept.every(([, one]) => isOrganizer(meeting, one))) return old.length > 0 ? { participants: null } : {};
  const participants = Object.fromEntries(kept);
  return event.organizerCalendarAddress ? { participants } : { participants, organizerCalendarAddress: organizer };
}

/**
 * Returns what applies the user's edits, except for times and recurrence, to `event`. That may be newer than the
 * draft, or be the series of the edited occurrence. `owner` organizes a new meeting.
 */
export function detailChanges(event: EventData, before: Draft, after: Draft, owner: Person): Changes {
  const differs = (name: keyof Draft) => !isSame(before[name], after[name]);
  return {
    ...(differs("title") && { title: after.title.trim() || null }),
    ...(differs("description") && { description: after.description || null, descriptionContentType: null }),
    ...(differs("description") && event.htmlDescription && { htmlDescription: null }),
    ...(differs("place") && placeChanges(event, after.place.trim())),
    ...(differs("calendarId") && { calendarIds: { [after.calendarId]: true } }),
    ...(differs("reminder") && alertChanges(event, after.reminder)),
    ...(differs("isFree") && { freeBusyStatus: after.isFree ? "free" : "busy" }),
    ...(differs("isPrivate") && { privacy: after.isPrivate ? "private" : "public" }),
    ...((differs("guests") || differs("optionalGuests") || differs("room")) && participantChanges(event, before, after, owner)),
  };
}

export const hasNewTimes = (before: DraftTimes, after: DraftTimes): boolean =>
  (["isAllDay", "start", "end", "zone"] as const).some((name) => before[name] !== after[name]);

/** Returns what applies the user's edits to an event that does not repeat, or to one occurrence. */
export function changesOf(event: EventData, before: Draft, after: Draft, owner: Person): Changes {
  const details = detailChanges(event, before, after, owner);
  const { repeat } = after;
  if (before.repeat || !repeat || repeat === "kept") {
    return hasNewTimes(before, after) ? { ...details, ...timeChanges(event, after) } : details;
  }
  // The start counts as an occurrence, also if the rule does not produce it.
  const first = withStart(after, at(firstDayOf(repeat, after.start, after.start), timeOf(after.start)));
  return { ...details, ...timeChanges(event, first), recurrenceRule: ruleOf(repeat, first.start) };
}

/** Returns the event for the draft of a new one. */
export function eventOf(uid: string, draft: Draft, owner: Person): EventData {
  const blank = { uid, start: draft.start };
  return { ...blank, ...changesOf(blank, draftOf(blank), draft, owner) };
}
