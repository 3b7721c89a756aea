// What the user does to an event: asks what must be asked, writes, and reports the result.

import { signal } from "@preact/signals";
import { isolate, t } from "../core";
import { choose, confirm, toast, toastError } from "../ui";
import { type OwnedCalendar, updateCalendar } from "./calendars";
import { type Draft, type DraftTimes, draftOf, eventOf, hasNewTimes, invitedBy, isSame, lengthOf, timesOf } from "./draft";
import { type Entry, type Opened, isOccurrence, openEntry } from "./entries";
import { asksNothing, foresee } from "./foreseen";
import { titleOf } from "./format";
import { inviteesOf } from "./people";
import { settleRoom, watchRoom } from "./rooms";
import { type Scope, deleteScopes, editScopes, editedEvent, keyOf } from "./series";
import { type Written, createEvent, writeDeletion, writeEdit } from "./writes";

/** The parts of a draft whose change is sent to the guests. */
const SHARED = ["title", "place", "description", "repeat", "guests", "optionalGuests", "room"] as const;

const hasGuests = (draft: Draft): boolean => invitedBy(draft).length > 0;

/** The changes that are being stored. */
export const pendingChanges = signal(0);

let lastReport: ReturnType<typeof toast> | undefined;

function counted<T>(work: Promise<T>): Promise<T> {
  lastReport?.close();
  pendingChanges.value++;
  return work.finally(() => pendingChanges.value--);
}

/** Waits for a write, and says that it is done. Only the last change can be undone, unless it has sent mail. */
async function report(text: string, writing: Promise<Written>, hasSent: boolean): Promise<Written> {
  const written = await counted(writing);
  const undo = () => void written.undo().catch((error: unknown) => toastError(error));
  lastReport = toast(text, hasSent ? {} : { undo });
  return written;
}

function chooseScope(title: string, text: string | undefined, scopes: Scope[]): Promise<Scope | undefined> {
  const labels = { this: t("This event"), following: t("This and following"), all: t("All events") };
  return choose({ title, text, choices: scopes.map((value) => ({ value, label: labels[value] })) });
}

/** Stores a new event. Returns false if the user has gone back. */
export async function saveNew(calendar: OwnedCalendar, wanted: Draft, uid: string): Promise<boolean> {
  const draft = await settleRoom(wanted, eventOf(uid, wanted, calendar.owner), uid);
  if (!draft) return false;
  const writing = createEvent(calendar.owner, eventOf(uid, draft, calendar.owner));
  const written = await report(hasGuests(draft) ? t("Invitations sent") : t("Event saved"), writing, hasGuests(draft));
  if (draft.room) watchRoom(calendar.owner, written.id);
  if (!calendar.isVisible) await updateCalendar(calendar, { isVisible: true }).catch(toastError);
  return true;
}

/** Stores an edit. Returns false if the user has gone back. With `confirms`, it asks before it sends anything. */
export async function saveEdit(opened: Opened, before: Draft, after: Draft, confirms = false): Promise<boolean> {
  if (isSame(before, after)) return true;
  const { event, series, calendar } = opened;
  const edit = { key: keyOf(event, series), before, after };
  const isMeeting = series.isOrigin !== false && (hasGuests(before) || hasGuests(after));
  const isShared = hasNewTimes(before, after) || SHARED.some((name) => !isSame(before[name], after[name]));
  const notice = isMeeting && isShared ? t("The guests will be told.") : undefined;
  let scope: Scope | undefined = series.recurrenceRule ? "all" : "this";
  if (isOccurrence(opened)) {
    // Only the organizer can split a meeting, and does so only for a change that concerns the guests.
    const maySplit = !series.organizerCalendarAddress || notice !== undefined;
    const scopes = editScopes(series, edit).filter((one) => one !== "following" || maySplit);
    if (scopes.length === 0) throw new Error(t("Save the new date and the other changes one after the other."));
    scope = await chooseScope(t("Change a repeating event"), notice, scopes);
  } else if (confirms && notice && !(await confirm({ title: t("Move the meeting?"), text: notice, action: t("Move") }))) {
    return false;
  }
  if (!scope) return false;
  const books = after.room && notice && (hasNewTimes(before, after) || !isSame([before.room, before.repeat], [after.room, after.repeat]));
  const settled = books ? await settleRoom(after, editedEvent(opened, edit, scope), series.uid) : after;
  if (!settled) return false;
  const text = notice ? t("Saved, and sent to the guests") : t("Event saved");
  const written = await report(text, writeEdit(opened, { ...edit, after: settled }, scope), notice !== undefined);
  if (settled.room && notice) watchRoom(calendar.owner, written.id);
  return true;
}

let moves: Promise<unknown> = Promise.resolve();

/** Gives an entry other times, after the moves that were asked for before. Returns whether it has. */
export function moveEntry(entry: Entry, move: (times: DraftTimes) => DraftTimes): Promise<boolean> {
  const run = async () => {
    const opened = await openEntry(entry);
    const before = draftOf(opened.event, opened.series);
    return saveEdit(opened, before, { ...before, ...move(before) }, true);
  };
  const moved = moves.then(run).catch((error: unknown) => {
    toastError(error, t("The event was not moved"));
    return false;
  });
  moves = moved;
  if (asksNothing(entry)) {
    const times = move(timesOf(entry.event));
    foresee(entry.key, { start: times.start, duration: lengthOf(times) }, counted(moved));
  }
  return moved;
}

async function deleteOpened(opened: Opened, reread: () => Promise<Opened> | undefined): Promise<void> {
  const { event, series } = opened;
  const isOrganizer = series.isOrigin !== false;
  const isMeeting = inviteesOf(event).length > 0 && event.status !== "cancelled";
  const told = isOrganizer ? t("The guests will be told that it is cancelled.") : t("Deleting an invitation declines it.");
  const text = isMeeting ? told : undefined;
  let scope: Scope | undefined = "all";
  if (isOccurrence(opened)) {
    const scopes = deleteScopes(series, keyOf(event, series)).filter((one) => one !== "following" || isOrganizer);
    scope = await chooseScope(t("Delete a repeating event"), text, scopes);
  } else if (isMeeting) {
    const title = t("Delete “{title}”?", { title: isolate(titleOf(opened)) });
    if (!(await confirm({ title, text, action: t("Delete"), danger: true }))) return;
  }
  if (scope) await report(t("Event deleted"), writeDeletion((await reread()) ?? opened, scope), Boolean(series.organizerCalendarAddress));
}

/** `opened` is the whole event, if the page has it. */
export async function deleteEntry(entry: Pick<Entry, "event" | "calendar"> & { key?: string }, opened?: Opened): Promise<void> {
  const run = async () => {
    // The question needs no newer version, but the write does.
    await deleteOpened(opened ?? (await openEntry(entry)), () => (opened ? openEntry(entry) : undefined));
    return true;
  };
  const deleted = run().catch((error: unknown) => {
    toastError(error, t("The event was not deleted"));
    return false;
  });
  if (entry.key && asksNothing(entry)) foresee(entry.key, null, counted(deleted));
  await deleted;
}
