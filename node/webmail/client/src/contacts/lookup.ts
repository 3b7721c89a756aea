// Finds cards on the server: by a text, by an address, and as the members of a group.

import { Batch, call, getAll, start } from "../core";
import type { Filter, Id } from "../core";
import { loadShelf } from "./books";
import type { Book, Group } from "./books";
import { SUMMARY, recipientsOf } from "./card";
import type { CardCondition, Located, Summary } from "./card";
import { keyOf, withoutDuplicates } from "./recipients";
import type { Recipient } from "./recipients";

/** Cards that a search takes from each source. The server ranks only those of the company. */
const FOUND_CARDS = 50;
/** The server accepts 200 conditions in a filter, and 64 words. */
const UIDS_IN_FILTER = 150;
const SEARCHED_WORDS = 16;
const SEARCHED_CHARACTERS = 300;

export interface Source {
  accountId: Id;
  filter: Filter<CardCondition>;
}

/** Returns a query for each account with some of these books, and one for the company's book, which is the last. */
export function sourcesOf(books: Book[], condition?: CardCondition): Source[] {
  const others = books.filter(({ isCompany }) => !isCompany);
  const byAccount = [...new Set(others.map(({ accountId }) => accountId))].map((id) => others.filter(({ accountId }) => accountId === id));
  return [...byAccount, books.filter(({ isCompany }) => isCompany)].flatMap(([first, ...more]): Source[] => {
    if (!first) return [];
    const conditions = [first, ...more].map(({ id }) => ({ inAddressBook: id }));
    const filter: Filter<CardCondition> = more.length === 0
      ? { inAddressBook: first.id, ...condition }
      : { operator: "AND", conditions: [{ operator: "OR", conditions }, ...(condition ? [condition] : [])] };
    return [{ accountId: first.accountId, filter }];
  });
}

/** Returns the condition for a typed text. Without quotes, the server needs to parse no card of the company. */
export function textCondition(text: string): CardCondition {
  return { text: text.slice(0, SEARCHED_CHARACTERS).split(/\s+|"|(?:^|\s)'/).filter(Boolean).slice(0, SEARCHED_WORDS).join(" ") };
}

/** Returns the cards that each query finds. */
async function fetchCards(sources: Source[], limit: number, signal?: AbortSignal): Promise<Located<Summary>[][]> {
  const batch = new Batch();
  // The calls come in pairs, and the server's limit of calls is even, so no reference spans two requests.
  const asked = sources.map(({ accountId, filter }) => {
    const query = batch.add("ContactCard/query", { accountId, filter, limit });
    return { accountId, query, found: batch.add("ContactCard/get", { accountId, ids: query.ref("/ids"), properties: SUMMARY }) };
  });
  await batch.send({ signal });
  return asked.map(({ accountId, query, found }) => {
    if (query.error?.type === "accountNotFound") return [];
    return found.result.list.map((card) => ({ accountId, card }));
  });
}

export async function searchCards(text: string, signal?: AbortSignal): Promise<Located<Summary>[]> {
  const { books } = await loadShelf();
  return (await fetchCards(sourcesOf(books, textCondition(text)), FOUND_CARDS, signal)).flat();
}

function hasAddress({ card }: Located<Summary>, email: string): boolean {
  return recipientsOf(card).some((one) => keyOf(one) === keyOf({ email }));
}

/** Returns the cards with an address, the user's own first. */
export async function cardsWith(email: string): Promise<Located<Summary>[]> {
  return (await searchCards(email)).filter((found) => hasAddress(found, email));
}

export async function isKnownSender(email: string): Promise<boolean> {
  return (await cardsWith(email)).some(({ accountId }) => accountId === start.accountId);
}

/** Returns what a group of this account calls each recipient: the UID of its card, or else a `mailto:` URI. */
export async function memberIdsOf(accountId: Id, recipients: Recipient[]): Promise<string[]> {
  const found = await fetchCards(recipients.map(({ email }) => ({ accountId, filter: textCondition(email) })), FOUND_CARDS);
  return recipients.map(({ email }, at) => {
    const card = found[at]?.find((one) => recipientsOf(one.card).slice(0, 1).some((first) => keyOf(first) === keyOf({ email })))?.card;
    return card?.uid ?? `mailto:${email}`;
  });
}

/** A member of a group. A card may have no address, and an address no card. */
export interface Member {
  uid: string;
  card?: Summary;
  recipient?: Recipient;
}

/** Returns the members of a group that still exist. */
export async function membersOf({ accountId, card }: Group, signal?: AbortSignal): Promise<Member[]> {
  const uids = Object.keys(card.members ?? {});
  const bare = (uid: string) => uid.replace(/^urn:uuid:/, "");
  // Programs differ in whether the UID of a member has this prefix.
  const spellings = uids.filter((uid) => !uid.startsWith("mailto:")).flatMap((uid) => [bare(uid), `urn:uuid:${bare(uid)}`]);
  const sources: Source[] = [];
  while (spellings.length > 0) {
    sources.push({ accountId, filter: { operator: "OR", conditions: spellings.splice(0, UIDS_IN_FILTER).map((uid) => ({ uid })) } });
  }
  const cards = new Map((await fetchCards(sources, UIDS_IN_FILTER, signal)).flat().map((found) => [bare(found.card.uid), found.card]));
  return uids.flatMap((uid): Member[] => {
    const member = cards.get(bare(uid));
    if (member) return [{ uid, card: member, recipient: recipientsOf(member)[0] }];
    return uid.startsWith("mailto:") ? [{ uid, recipient: { name: null, email: uid.slice("mailto:".length) } }] : [];
  });
}

export function addressesOf(members: Member[]): Recipient[] {
  return withoutDuplicates(members.flatMap(({ recipient }) => recipient ?? []));
}

/** Returns the company's rooms, by name. */
export async function listRooms(): Promise<Recipient[]> {
  const { accountId } = start;
  const { ids } = await call("Principal/query", { accountId, filter: { type: "location" } });
  const { list } = await getAll("Principal/get", { accountId, ids, properties: ["name", "email"] });
  return list.flatMap(({ name, email }) => (email ? [{ name, email }] : [])).sort((one, other) => one.name.localeCompare(other.name));
}
