// The address books and groups of all accounts that the user can read. They are loaded at the first use, and follow push.

import { signal } from "@preact/signals";

import { Batch, CAPABILITY, accountsWith, onPush, t } from "../core";
import type { Id } from "../core";
import { SUMMARY, nameOf } from "./card";
import type { AddressBook, Card, Located, Summary } from "./card";

export interface Book extends AddressBook {
  accountId: Id;
  /** The name of the account that shares it. */
  owner: string | undefined;
  isCompany: boolean;
}

export type Group = Located<Summary & Pick<Card, "members">>;

export interface Shelf {
  books: Book[];
  groups: Group[];
}

const TYPES = ["AddressBook", "ContactCard"];
const changes = signal(0);
/** The states that `loaded` has, by account and type. */
const states = new Map<string, string>();
let loaded: { version: string; shelf: Promise<Shelf> } | undefined;
let latest: Shelf | undefined;
let stopPush: (() => void) | undefined;

/** Returns a text that changes with each change of a book or a card. It is reactive. */
export function contactsVersion(): string {
  return [changes.value, ...accountsWith(CAPABILITY.contacts).map(({ id }) => id)].join();
}

/** Makes all views load again. */
export function noteChange(): void {
  changes.value++;
}

async function fetchBooks(): Promise<Book[]> {
  const batch = new Batch();
  const asked = accountsWith(CAPABILITY.contacts).map((account) => ({
    account,
    books: batch.add("AddressBook/get", { accountId: account.id, ids: null }),
    cards: batch.add("ContactCard/get", { accountId: account.id, ids: [] }),
  }));
  await batch.send();
  return asked.flatMap(({ account, books, cards }) => {
    // A share may have ended since the session was read.
    if (!account.isPersonal && (books.error || cards.error)) return [];
    states.set(`${account.id} AddressBook`, books.result.state).set(`${account.id} ContactCard`, cards.result.state);
    const owner = account.isPersonal ? undefined : account.name;
    const shown = books.result.list.filter((book) => account.isPersonal || book.isSubscribed);
    return shown.map((book) => ({ ...book, accountId: account.id, owner, isCompany: account.isPersonal && !book.myRights.mayWrite }));
  });
}

async function fetchShelf(): Promise<Shelf> {
  const books = await fetchBooks();
  const groups = await Promise.all(books.filter(({ isCompany }) => !isCompany).map(async ({ accountId, id }) => {
    const batch = new Batch();
    const query = batch.add("ContactCard/query", { accountId, filter: { inAddressBook: id, kind: "group" }, limit: 1000 });
    const found = batch.add("ContactCard/get", { accountId, ids: query.ref("/ids"), properties: [...SUMMARY, "members"] });
    await batch.send();
    return found.error ? [] : found.result.list.map((card) => ({ accountId, card }));
  }));
  return { books, groups: groups.flat().sort((one, other) => nameOf(one.card).localeCompare(nameOf(other.card))) };
}

export function loadShelf(): Promise<Shelf> {
  stopPush ??= onPush(TYPES, ({ accountId, type, state }) => {
    if (states.get(`${accountId} ${type}`) !== state) noteChange();
  });
  const version = contactsVersion();
  if (loaded?.version !== version) {
    const attempt = { version, shelf: fetchShelf() };
    attempt.shelf.then((shelf) => loaded === attempt && (latest = shelf), () => (attempt.version = ""));
    loaded = attempt;
  }
  return loaded.shelf;
}

/** Returns the shelf that was loaded last. It can lack the latest change. */
export const knownShelf = (): Shelf | undefined => latest;

export function bookName({ name, isCompany, isDefault, owner }: Book): string {
  if (isCompany) return t("Company");
  const title = isDefault && name === "Contacts" ? t("Personal") : name;
  return owner ? `${name === "Contacts" ? t("Contacts") : name} (${owner})` : title;
}

/** Returns what stands for a book or a card in a route. */
export function placeOf(accountId: Id, id: Id): string {
  return `${accountId}~${id}`;
}

export function bookOf({ books }: Shelf, { accountId, card }: Located<Pick<Card, "addressBookIds">>): Book | undefined {
  return books.find((book) => book.accountId === accountId && card.addressBookIds[book.id]);
}

/** Returns the book for a new card. */
export function defaultBook({ books }: Shelf): Book | undefined {
  const writable = books.filter(({ myRights }) => myRights.mayWrite);
  return writable.find(({ isDefault, owner }) => isDefault && !owner) ?? writable[0];
}
