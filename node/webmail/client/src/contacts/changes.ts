// Creates, changes and deletes cards and address books. A request that is repeated has no second effect.

import { signal } from "@preact/signals";

import { call, checkSet, isolate, randomId, start, t } from "../core";
import type { Id, Patch } from "../core";
import { confirm, prompt, toast, toastError } from "../ui";
import { bookName, noteChange, placeOf } from "./books";
import type { Book, Group } from "./books";
import { nameOf } from "./card";
import type { Card, Located } from "./card";
import { mapPatch } from "./form";

/** The places of the cards that this page has deleted, or is deleting. Undo gives a card a new id. */
export const deletedCards = signal<string[]>([]);

/** Returns a random UUID (RFC 9562 §5.4). */
export function newUid(): string {
  return randomId().replace(/^(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
}

/** Creates a card and returns its id. If the UID exists, an earlier attempt has created it, perhaps with other values. */
export async function createCard(accountId: Id, card: Patch & { uid: string }): Promise<Id> {
  const result = await call("ContactCard/set", { accountId, create: { card } }, { idempotent: true }).finally(noteChange);
  const existingId = result.notCreated?.card?.existingId;
  if (!existingId) return checkSet(result).created?.card?.id ?? "";
  await updateCard(accountId, existingId, card);
  return existingId;
}

export async function updateCard(accountId: Id, id: Id, patch: Patch): Promise<void> {
  if (Object.keys(patch).length === 0) return;
  checkSet(await call("ContactCard/set", { accountId, update: { [id]: patch } }, { idempotent: true }).finally(noteChange));
}

/** Returns a card as it is now. Fails if it is gone. */
export async function currentCard(accountId: Id, id: Id): Promise<Card> {
  const [card] = (await call("ContactCard/get", { accountId, ids: [id] })).list;
  if (!card) throw new Error(t("This contact no longer exists."));
  return card;
}

/** Creates a deleted card again, with the lines that JSON cannot express. */
async function undelete(accountId: Id, card: Patch, undeleteEtag?: string): Promise<void> {
  const result = await call("ContactCard/set", { accountId, create: { card }, undelete: true, undeleteEtag }, { idempotent: true }).finally(noteChange);
  if (!result.notCreated?.card?.existingId) checkSet(result);
}

/** Deletes a card. Undo creates it again with its UID, so that it is in its groups again. */
export async function deleteCard({ accountId, card }: Located): Promise<void> {
  const { id, ...content } = card;
  const place = placeOf(accountId, id);
  deletedCards.value = [...deletedCards.value, place];
  try {
    const result = await call("ContactCard/set", { accountId, destroy: [id], withEtags: true }, { idempotent: true }).finally(noteChange);
    if (result.notDestroyed?.[id]?.type !== "notFound") checkSet(result);
    toast(card.kind === "group" ? t("Group deleted") : t("Contact deleted"), { undo: () => void undelete(accountId, content, result.oldEtags?.[id]).catch(toastError) });
  } catch (error) {
    deletedCards.value = deletedCards.value.filter((other) => other !== place);
    toastError(error);
  }
}

/** Adds members to a group (true) and removes others (null). */
export async function changeMembers({ accountId, card: { id } }: Group, members: Record<string, true | null>, more: Patch = {}): Promise<void> {
  await updateCard(accountId, id, { ...mapPatch("members", (await currentCard(accountId, id)).members, members), ...more });
}

/** Returns what a group calls a card, if that is a member. */
export function memberKey(group: Group, { uid }: Pick<Card, "uid">): string | undefined {
  const bare = uid.replace(/^urn:uuid:/, "");
  return [bare, `urn:uuid:${bare}`].find((key) => group.card.members?.[key]);
}

export function toggleMember(group: Group, card: Card): void {
  const key = memberKey(group, card);
  const values = { group: isolate(nameOf(group.card)) };
  const done = key ? t("Removed from {group}", values) : t("Added to {group}", values);
  changeMembers(group, key ? { [key]: null } : { [card.uid]: true }).then(() => toast(done), toastError);
}

/** Asks for a name, and creates an address book or renames one. */
export async function nameBook(book?: Book): Promise<void> {
  const title = book ? t("Rename address book") : t("New address book");
  const name = (await prompt({ title, label: t("Name"), value: book && bookName(book), action: book ? t("Rename") : t("Create") }))?.trim();
  if (!name) return;
  const change = book ? { update: { [book.id]: { name } } } : { create: { book: { name } } };
  await call("AddressBook/set", { accountId: start.accountId, ...change }).finally(noteChange).then(checkSet).catch(toastError);
}

export async function deleteBook(book: Book): Promise<void> {
  const title = t("Delete {name}?", { name: isolate(book.name) });
  const text = t("Its contacts are deleted too. You can restore it in My account.");
  if (!(await confirm({ title, text, action: t("Delete"), danger: true }))) return;
  const change = { accountId: book.accountId, destroy: [book.id], onDestroyRemoveContents: true };
  await call("AddressBook/set", change).finally(noteChange).then(checkSet).catch(toastError);
}
