// Reads the cards of a file, and adds them to the user's contacts.

import { CAPABILITY, accountsWith, call, checkSet, start, t, upload } from "../core";
import type { Id } from "../core";
import { defaultBook, loadShelf, noteChange } from "./books";
import { nameOf, recipientsOf } from "./card";
import type { Card } from "./card";
import { cardsWith } from "./lookup";

export type ParsedCard = Omit<Card, "id" | "addressBookIds">;

declare module "../core/jmap/methods" {
  interface Methods {
    "ContactCard/parse": { args: { accountId: Id; blobIds: Id[] }; result: { parsed: Record<Id, (ParsedCard | null)[]> | null } };
  }
}

/** Returns a parsed card as one that is in no address book. */
export function unstored(card: ParsedCard): Card {
  return { ...card, id: "", addressBookIds: {} };
}

/** Returns the cards of a file, with null for each broken one. Returns undefined if it has none, or contacts are off. */
export async function parseCards(file: Blob, signal: AbortSignal): Promise<(ParsedCard | null)[] | undefined> {
  const { accountId } = start;
  if (!accountsWith(CAPABILITY.contacts).some(({ id }) => id === accountId)) return undefined;
  // An account that shares only its mail has no methods for contacts, so the file goes to the user's own.
  const { blobId } = await upload(accountId, file, { signal });
  return (await call("ContactCard/parse", { accountId, blobIds: [blobId] }, { signal })).parsed?.[blobId];
}

/**
 * Adds a card, unless the user has one with its UID, or with its name and its first address. A stored card is never
 * changed, because the sender chooses the UID. Returns whether the card is new.
 */
export async function addCard(card: ParsedCard): Promise<boolean> {
  const shelf = await loadShelf();
  const book = defaultBook(shelf);
  if (!book) throw new Error(t("Calendars and contacts are not turned on for this server."));
  const [first] = recipientsOf(unstored(card));
  const isOwn = (ids: Record<Id, boolean>) => shelf.books.some(({ id, owner, isCompany }) => ids[id] && !owner && !isCompany);
  const same = first ? await cardsWith(first.email) : [];
  if (same.some((found) => isOwn(found.card.addressBookIds) && nameOf(found.card) === nameOf(unstored(card)))) return false;
  const create = { card: { ...card, addressBookIds: { [book.id]: true } } };
  const result = await call("ContactCard/set", { accountId: book.accountId, create }, { idempotent: true }).finally(noteChange);
  if (result.notCreated?.card?.existingId) return false;
  checkSet(result);
  return true;
}
