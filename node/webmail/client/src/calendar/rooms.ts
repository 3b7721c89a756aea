// Warns of a room that is taken, before a meeting is stored and after the room has declined it.

import { call, isolate, onPush, route, t } from "../core";
import { choose, toast } from "../ui";
import { readAvailability } from "./availability";
import type { Owner } from "./calendars";
import { clashesOf, comparedFrom, periodOf, spansIn } from "./clashes";
import type { Draft } from "./draft";
import { datesText } from "./format";
import { type Person, emailOf, inviteesOf, isRoom, nameOf, personOf } from "./people";
import { type Span, spanOf } from "./time";
import type { EventData } from "./types";

/** Returns the times of a meeting at which a room is known to be taken. A room looks two years ahead. */
async function takenTimes(room: Person, event: EventData, withoutUid: string): Promise<Span[]> {
  const email = emailOf(room.email);
  const first = comparedFrom(Math.max(Date.now(), spanOf(event).start));
  const years = event.recurrenceRule ? [first, comparedFrom(first.end)].map((year) => spansIn(event, year) ?? []) : [[spanOf(event)]];
  const taken = async (spans: Span[]) => {
    const busy = await readAvailability([email], { ...periodOf(spans), withoutUid });
    return clashesOf(spans, busy.get(email) ?? []);
  };
  // The room's own answer follows in any case.
  return Promise.all(years.filter((spans) => spans.length > 0).map(taken)).then((parts) => parts.flat(), () => []);
}

/** Asks what to do if the room of `draft` is taken at a time of `event`. Returns what to store, if anything. */
export async function settleRoom(draft: Draft, event: EventData, uid: string): Promise<Draft | undefined> {
  const { room, place } = draft;
  const taken = room ? await takenTimes(room, event, uid) : [];
  if (!room || taken.length === 0) return draft;
  const values = { room: isolate(nameOf(room)), dates: datesText(taken) };
  const choice = await choose({
    title: t("{room} is not free", values),
    text: event.recurrenceRule ? t("It is taken on {dates}, and will decline the whole series.", values) : t("It is taken at that time, and will decline."),
    choices: [{ value: "keep", label: t("Save anyway") }, { value: "drop", label: t("Save without the room") }],
  });
  if (choice === "drop") return { ...draft, room: null, place: place === nameOf(room) ? "" : place };
  return choice ? draft : undefined;
}

async function reportRefusal(room: Person, event: EventData): Promise<void> {
  const taken = event.recurrenceRule ? await takenTimes(room, event, event.uid) : [];
  const values = { room: isolate(nameOf(room)), dates: datesText(taken) };
  const text = taken.length > 0 ? t("{room} declined: it is taken on {dates}.", values) : t("{room} declined: it is not free at that time.", values);
  const { close } = toast(text, { tone: "bad", durationMs: Infinity });
  // It stays until the user goes elsewhere.
  const here = route.peek();
  const stop = route.subscribe((now) => {
    if (now === here) return;
    close();
    stop();
  });
}

/** For each meeting whose room has not answered, what ends the wait. */
const roomWatches = new Map<string, () => void>();

/** Tells the user if a room declines. It answers a moment after the meeting is stored. */
export function watchRoom({ accountId }: Owner, id: string): void {
  const key = `${accountId}/${id}`;
  const check = async () => {
    const { list } = await call("CalendarEvent/get", { accountId, ids: [id] });
    const [event] = list;
    const room = list.flatMap(inviteesOf).find(isRoom);
    if (roomWatches.get(key) !== stop || room?.participationStatus === "needs-action") return;
    stop();
    roomWatches.delete(key);
    if (event && room?.participationStatus === "declined") await reportRefusal(personOf(room), event);
  };
  // The event's details show the answer too.
  const checkQuietly = () => void check().catch(() => undefined);
  const stop = onPush("CalendarEvent", checkQuietly);
  roomWatches.get(key)?.();
  roomWatches.set(key, stop);
  checkQuietly();
}
