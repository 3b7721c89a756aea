// Compares the calendar part of a message with the event that the calendar has under its UID (RFC 5546).
// Anybody can write such a part, so it changes a stored event only if the server knows its sender, or the user confirms it.

import { randomId } from "../core";
import { isSame, reminderOf } from "./draft";
import { placeOf } from "./location";
import { type Person, emailOf, inviteeOf, inviteesOf, participantsOf } from "./people";
import { copyOf } from "./series";
import { spanOf } from "./time";
import type { Answer, EventData, Participant } from "./types";

export type Standing =
  /** The calendar does not have the event. */
  | "absent"
  | "current"
  /** The calendar has a later version. */
  | "outdated"
  /** The calendar has an earlier version, and the server has not applied the message. */
  | "unapplied"
  | "cancelled"
  /** The calendar has an event of another organizer under this UID. */
  | "foreign";

/** Returns the event that a message is about: of several occurrences without their series, the first. */
export function subjectOf(sent: EventData): EventData {
  const first = sent.recurrenceRule ? undefined : sent.recurrenceOverrides?.[sent.start];
  if (!first) return sent;
  const start = typeof first.start === "string" ? first.start : sent.start;
  return { ...sent, start, recurrenceId: sent.start, recurrenceIdTimeZone: sent.timeZone };
}

/** `stored` is the event, or the occurrence that `sent` names. */
export function standingOf(sent: EventData, stored: EventData | undefined): Standing {
  const isCancellation = sent.method === "cancel" || sent.status === "cancelled";
  if (!stored) return isCancellation ? "cancelled" : "absent";
  if (emailOf(stored.organizerCalendarAddress) !== emailOf(sent.organizerCalendarAddress)) return "foreign";
  if (stored.status === "cancelled") return "cancelled";
  const lead = (sent.sequence ?? 0) - (stored.sequence ?? 0);
  if (lead < 0) return "outdated";
  return isCancellation || lead > 0 || !isSame(spanOf(sent), spanOf(stored)) || hasNewerTexts(sent, stored) ? "unapplied" : "current";
}

/** An organizer need not raise the sequence for a new title, place or description, so the stamps show which version is later. */
function hasNewerTexts(sent: EventData, stored: EventData): boolean {
  const textsOf = (event: EventData) => [event.title ?? "", placeOf(event)[1], (event.description ?? "").replace(/\s/g, "")];
  return sent.method === "request" && (sent.updated ?? "") > (stored.updated ?? "") && !isSame(textsOf(sent), textsOf(stored));
}

/** Returns the guest that an answer or a proposal is about: its sender, or else the only one that has answered. */
export function answererOf(sent: EventData, from: string): Participant | undefined {
  const sender = participantsOf(sent).find(({ calendarAddress }) => emailOf(calendarAddress) === emailOf(from));
  const guests = inviteesOf(sent);
  const answered = guests.length > 1 ? guests.filter(({ participationStatus: status }) => status && status !== "needs-action") : guests;
  return sender ?? (answered.length === 1 ? answered[0] : undefined);
}

/** Returns the alerts for an invitation: the default ones, or else the distance that the organizer suggests. */
export function invitationAlerts(sent: EventData, defaults: EventData["alerts"]): EventData["alerts"] {
  const offset = reminderOf(sent)?.[1].trigger?.offset;
  const suggested = offset ? { [randomId()]: { action: "display", trigger: { "@type": "OffsetTrigger", offset } } } : null;
  return defaults ?? suggested;
}

/** Returns what to store for an event in a message, with the user's answer if there is one. */
export function ownCopy(sent: EventData, user: Person & { emails: string[] }, answer?: Answer): EventData {
  const copy = { ...copyOf(sent), alerts: sent.method === "request" ? null : sent.alerts };
  const withOverrides = (drops: (path: string) => boolean): EventData => {
    const kept = Object.entries(sent.recurrenceOverrides ?? {}).map(([key, override]) => {
      return [key, Object.fromEntries(Object.entries(override).filter(([path]) => !drops(path)))] as const;
    });
    return { ...copy, recurrenceOverrides: kept.length > 0 ? Object.fromEntries(kept) : null };
  };
  if (!sent.organizerCalendarAddress || user.emails.includes(emailOf(sent.organizerCalendarAddress))) {
    // Otherwise the next edit would invite, in the user's name, the people that the file lists.
    const plain = withOverrides((path) => path.startsWith("participants"));
    return { ...plain, participants: null, organizerCalendarAddress: null };
  }
  if (!answer) return copy;
  const [id, invitee] = inviteeOf(sent, user.emails) ?? [randomId(), { calendarAddress: `mailto:${user.email}` }];
  const answered = withOverrides((path) => path === "participants" || path.startsWith(`participants/${id}`));
  return { ...answered, participants: { ...sent.participants, [id]: { ...invitee, participationStatus: answer } } };
}
