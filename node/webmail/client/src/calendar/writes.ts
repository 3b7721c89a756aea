// Writes events. Each write can be repeated without harm, and returns the function that takes it back.

import { type Id, type Patch, call, checkSet } from "../core";
import { type Owner, revision } from "./calendars";
import { changesOf, isSame } from "./draft";
import { type Opened, isOccurrence } from "./entries";
import { inviteeOf } from "./people";
import { type Edit, type Scope, copyOf, editedRest, endBefore, keyOf, seriesChanges } from "./series";
import type { Answer, CalendarEvent, Changes, EventData } from "./types";

export interface Written {
  /** The event that has resulted. */
  id: Id;
  undo: () => Promise<unknown>;
}

interface Operations {
  create?: Record<string, EventData>;
  update?: Record<Id, Patch>;
  destroy?: Id[];
  undelete?: boolean;
  undeleteEtag?: string;
}

async function set({ accountId }: Owner, operations: Operations, sendSchedulingMessages = true) {
  try {
    return await call("CalendarEvent/set", { accountId, ...operations, sendSchedulingMessages, withEtags: true }, { idempotent: true });
  } finally {
    revision.value++;
  }
}

/** Returns the ETag that the event had. */
async function destroy(owner: Owner, id: Id): Promise<string | undefined> {
  const result = await set(owner, { destroy: [id] });
  if (result.notDestroyed?.[id]?.type !== "notFound") checkSet(result);
  return result.oldEtags?.[id];
}

/** Creates an event. If one has its UID already, that is returned unchanged. */
export async function createEvent(owner: Owner, event: EventData, sends = true): Promise<Written> {
  const result = await set(owner, { create: { event } }, sends);
  const id = result.notCreated?.event?.existingId ?? checkSet(result).created?.event?.id ?? "";
  return { id, undo: () => destroy(owner, id) };
}

/** Brings a deleted event back, with the lines that JSON cannot express. */
async function undelete(owner: Owner, event: CalendarEvent, undeleteEtag?: string): Promise<void> {
  const result = await set(owner, { create: { event: copyOf(event) }, undelete: true, undeleteEtag }, false);
  if (!result.notCreated?.event?.existingId) checkSet(result);
}

/** Names participants one by one, so that an answer that has just arrived stays. */
function patchOf(event: EventData, { participants, ...others }: Changes): Patch {
  const old = event.participants;
  if (!participants || !old) return participants === undefined ? others : { ...others, participants };
  const ids = Object.keys({ ...old, ...participants }).filter((id) => !isSame(old[id], participants[id]));
  return { ...others, ...Object.fromEntries(ids.map((id) => [`participants/${id}`, participants[id] ?? null])) };
}

/** Returns the ETag that the event had. Given such a tag, occurrences that return get the lines that they had then. */
async function update(owner: Owner, id: Id, patch: Patch, undeleteEtag?: string): Promise<string | undefined> {
  if (Object.keys(patch).length === 0) return undefined;
  return checkSet(await set(owner, { update: { [id]: patch }, undelete: undeleteEtag !== undefined, undeleteEtag })).oldEtags?.[id];
}

async function changeEvent(owner: Owner, event: CalendarEvent, changes: Changes): Promise<Written> {
  const etag = await update(owner, event.id, patchOf(event, changes));
  const old: Patch = { ...event };
  const reverse = Object.fromEntries(Object.keys(changes).map((name) => [name, old[name] ?? null]));
  return { id: event.id, undo: () => update(owner, event.id, reverse, etag) };
}

/** Returns what gives an occurrence the override that it has now. */
function restoring({ event, series, calendar }: Opened, etag?: string): Written {
  const key = keyOf(event, series);
  const patch = { [`recurrenceOverrides/${key}`]: series.recurrenceOverrides?.[key] ?? null };
  return { id: event.id, undo: () => update(calendar.owner, series.id, patch, etag) };
}

async function splitSeries({ series, calendar: { owner } }: Opened, edit: Edit): Promise<Written> {
  const rest = editedRest(series, edit, owner);
  // The old series ends first, because a room would decline the new one while it is booked.
  const ended = await changeEvent(owner, series, endBefore(series, edit.key));
  const created = await createEvent(owner, rest).catch(async (error: unknown) => {
    await ended.undo();
    throw error;
  });
  return { id: created.id, undo: () => ended.undo().then(created.undo) };
}

/** Stores the user's edit of an event, or of an occurrence and those in its scope. */
export async function writeEdit(opened: Opened, edit: Edit, scope: Scope): Promise<Written> {
  const { event, series, calendar } = opened;
  const { owner } = calendar;
  if (scope === "following") return splitSeries(opened, edit);
  if (scope === "all") return changeEvent(owner, series, seriesChanges(series, edit, owner));
  const written = await changeEvent(owner, event, changesOf(event, edit.before, edit.after, owner));
  return isOccurrence(opened) ? restoring(opened) : written;
}

/** Deletes an event, or an occurrence and those in its scope. */
export async function writeDeletion(opened: Opened, scope: Scope): Promise<Written> {
  const { event, series, calendar } = opened;
  if (scope === "following") return changeEvent(calendar.owner, series, endBefore(series, keyOf(event, series)));
  if (scope === "this" && isOccurrence(opened)) return destroy(calendar.owner, event.id).then((etag) => restoring(opened, etag));
  const etag = await destroy(calendar.owner, series.id);
  return { id: series.id, undo: () => undelete(calendar.owner, series, etag) };
}

/** Lets the server apply a message that it could not verify, or move a meeting to the time that a guest proposes. */
export async function applyMessage({ accountId }: Owner, blobId: Id, attendee?: string) {
  try {
    return (await call("CalendarEvent/applyMessage", { accountId, blobId, attendee }, { idempotent: true })).outcome;
  } finally {
    revision.value++;
  }
}

/** Answers an invitation to an event, a series or an occurrence. */
export async function writeAnswer(owner: Owner, event: CalendarEvent, answer: Answer): Promise<void> {
  const [id] = inviteeOf(event, owner.emails) ?? [];
  if (id) await update(owner, event.id, { [`participants/${id}/participationStatus`]: answer });
}
