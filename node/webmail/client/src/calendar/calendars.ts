// The calendars that the user may read, in all accounts, and the changes to them.

import { signal } from "@preact/signals";
import { Batch, CAPABILITY, type Id, type Patch, accountsWith, call, checkSet, limits } from "../core";
import { type Person, emailOf, nameOf } from "./people";
import type { Calendar } from "./types";

/** An account with calendars. */
export interface Owner extends Person {
  accountId: Id;
  isUser: boolean;
  /** The addresses under which it can be invited. */
  emails: string[];
}

export interface OwnedCalendar extends Calendar {
  owner: Owner;
  color: string;
}

export const COLORS = ["#0f9488", "#3b7ddd", "#8b5cf6", "#d9468f", "#dc4a3d", "#e08a1e", "#4d9a3a", "#6b7b85"] as const;

/** Undefined until they are loaded. */
export const calendars = signal<OwnedCalendar[] | undefined>(undefined);

/** Rises when the user has changed events, so that views need not wait for the push. */
export const revision = signal(0);

/** Splits a list into parts whose items need `calls` method calls each, and fit into one request. */
export function perRequest<T>(items: readonly T[], calls: number): T[][] {
  const size = Math.floor(limits().maxCallsInRequest / calls);
  return Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size));
}

async function readCalendars(accounts: ReturnType<typeof accountsWith>): Promise<OwnedCalendar[]> {
  const batch = new Batch();
  const asked = accounts.map((account) => ({
    account,
    list: batch.add("Calendar/get", { accountId: account.id, ids: null }),
    identities: batch.add("ParticipantIdentity/get", { accountId: account.id, ids: null }),
  }));
  await batch.send();
  return asked.flatMap(({ account, list, identities }) => {
    // A share can have ended since the session was read.
    if (!account.isPersonal && (list.error ?? identities.error)) return [];
    const emails = identities.result.list.map((identity) => emailOf(identity.calendarAddress));
    const name = identities.result.list[0]?.name || null;
    const owner = { accountId: account.id, isUser: account.isPersonal, name, email: emails[0] ?? account.name, emails };
    return list.result.list
      .filter((calendar) => calendar.myRights.mayReadItems && (owner.isUser || calendar.isSubscribed))
      .sort((one, other) => Number(other.isDefault) - Number(one.isDefault) || one.sortOrder - other.sortOrder)
      .map((calendar) => ({ ...calendar, owner, color: calendar.color ?? "" }));
  });
}

let loads = 0;

/** Reads the calendars again, and returns them. */
export async function loadCalendars(): Promise<OwnedCalendar[]> {
  const load = ++loads;
  const parts = await Promise.all(perRequest(accountsWith(CAPABILITY.calendars), 2).map(readCalendars));
  const all = parts.flat().map((calendar, place) => ({
    ...calendar,
    color: CSS.supports("color", calendar.color) ? calendar.color : (COLORS[place % COLORS.length] ?? COLORS[0]),
  }));
  if (load === loads || !calendars.peek()) calendars.value = all;
  return all;
}

export const knownCalendars = async (): Promise<OwnedCalendar[]> => calendars.peek() ?? loadCalendars();

export const calendarKey = (calendar: OwnedCalendar): string => `${calendar.owner.accountId}/${calendar.id}`;

/** Returns whose a calendar is, unless it is the user's, or its name says so, as that of a shared one does at first. */
export function ownerNote({ name, owner }: OwnedCalendar): string | undefined {
  return owner.isUser || name.includes(nameOf(owner)) ? undefined : nameOf(owner);
}

/** Returns the calendar for a new event. */
export function defaultCalendar(all: readonly OwnedCalendar[]): OwnedCalendar | undefined {
  const writable = all.filter((calendar) => calendar.myRights.mayWriteAll);
  return writable.find((calendar) => calendar.owner.isUser && calendar.isVisible) ?? writable[0];
}

/** Returns whether the user sees private events in a calendar, and may invite and answer for its owner. */
export const actsAsOwner = ({ owner, myRights }: OwnedCalendar): boolean => owner.isUser || myRights.mayActAsOwner;

/** Changes a calendar. The change shows at once, and is taken back if it fails. */
export async function updateCalendar(
  calendar: OwnedCalendar,
  changes: Patch & Partial<Pick<OwnedCalendar, "name" | "color" | "isVisible">>,
): Promise<void> {
  const show = (shown: OwnedCalendar) => {
    loads++;
    calendars.value = calendars.peek()?.map((one) => (calendarKey(one) === calendarKey(calendar) ? shown : one));
  };
  show({ ...calendar, ...changes });
  try {
    const update = { [calendar.id]: changes };
    checkSet(await call("Calendar/set", { accountId: calendar.owner.accountId, update }, { idempotent: true }));
  } catch (error) {
    show(calendar);
    throw error;
  }
}

export async function createCalendar(accountId: Id, name: string, color: string): Promise<void> {
  checkSet(await call("Calendar/set", { accountId, create: { calendar: { name, color } } }));
  await loadCalendars();
}

export async function destroyCalendar({ id, owner }: OwnedCalendar): Promise<void> {
  checkSet(await call("Calendar/set", { accountId: owner.accountId, destroy: [id], onDestroyRemoveEvents: true }));
  await loadCalendars();
}
