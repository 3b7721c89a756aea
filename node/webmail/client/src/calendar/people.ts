// Reads the participants of a meeting.

import type { EventData, Participant } from "./types";

/** A name with a mail address. */
export interface Person {
  name: string | null;
  email: string;
}

/** Returns the mail address in a calendar address, in the spelling by which it is compared. */
export const emailOf = (address?: string | null): string => (address ?? "").toLowerCase().replace(/^mailto:/, "");

export const personOf = (participant: Participant): Person => ({
  name: participant.name ?? null,
  email: emailOf(participant.calendarAddress),
});

export const nameOf = (person: Person): string => person.name || person.email;
export const isRoom = (participant: Participant): boolean => participant.kind === "location";
export const isOptional = (participant?: Participant): boolean => participant?.roles?.optional === true;
export const participantsOf = (event: EventData): Participant[] => Object.values(event.participants ?? {});

export const isOrganizer = (event: EventData, participant: Participant): boolean =>
  emailOf(participant.calendarAddress) === emailOf(event.organizerCalendarAddress);

/** Returns all participants but the organizer. */
export const inviteesOf = (event: EventData): Participant[] =>
  participantsOf(event).filter((participant) => !isOrganizer(event, participant));

export function organizerOf(event: EventData): Person | undefined {
  const email = emailOf(event.organizerCalendarAddress);
  const name = participantsOf(event).find((participant) => isOrganizer(event, participant))?.name ?? null;
  return email ? { name, email } : undefined;
}

/** Returns the id and the entry under which one of `emails` is invited, the earlier addresses first. */
export function inviteeOf(event: EventData, emails: readonly string[]): [string, Participant] | undefined {
  if (emails.includes(emailOf(event.organizerCalendarAddress))) return undefined;
  const all = Object.entries(event.participants ?? {});
  return emails.flatMap((email) => all.filter(([, one]) => emailOf(one.calendarAddress) === email))[0];
}
