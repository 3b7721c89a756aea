// The keywords of snoozed and muted mail (docs/reference/protocols.md#snooze-and-mute).

import { type Message, flagsOf } from "./message";

export const MUTED = "$muted";
/** The server gives it to a conversation's newest message when that returns from a snooze. */
export const RETURNED = "$new";

/** Each keyword has one field of the time, in UTC. */
const PREFIX = "$snooze-";
const FIELDS = ["year", "month", "day", "hour", "minute"];

/** Returns the keywords that make a message return at this minute. */
export function keywordsFor(time: Date): string[] {
  const numbers = time.toISOString().split(/\D/u);
  return FIELDS.map((field, at) => `${PREFIX}${field}-${numbers[at] ?? ""}`);
}

/** Returns the time that a message's keywords state. It counts only in the folder for snoozed mail. */
export function returnTime({ keywords }: Message): Date | undefined {
  const all = Object.keys(keywords);
  const [year = NaN, month = NaN, day, hour, minute] = FIELDS.map((field) => Number(all.find((one) => one.startsWith(`${PREFIX}${field}-`))?.split("-")[2]));
  const time = new Date(Date.UTC(year, month - 1, day, hour, minute));
  return Number.isNaN(time.getTime()) ? undefined : time;
}

/** Returns the change of keywords that removes all traces of a snooze. */
export function withoutSnooze({ keywords }: Message) {
  return flagsOf(Object.keys(keywords).filter((one) => one === RETURNED || one.startsWith(PREFIX)), false);
}
