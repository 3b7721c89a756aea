// Gathers the suggestions for a recipient field while the user types.

import { useEffect, useMemo, useState } from "preact/hooks";

import { loadShelf, placeOf } from "./books";
import { nameOf, recipientsOf } from "./card";
import { correspondents, loadRecent, searchOlder } from "./history";
import { addressesOf, listRooms, membersOf, searchCards } from "./lookup";
import { candidateOf, rank } from "./ranking";
import type { Candidate } from "./ranking";
import type { Recipient } from "./recipients";

export type Rooms = "only" | "also" | undefined;

/** The pause in typing after which the server is asked. */
const PAUSE_MS = 120;
/** Older mail is searched for a text of this length that has fewer matches than this. */
const OLDER_CHARACTERS = 3;
const OLDER_MATCHES = 3;

/** Returns the matching groups with their members, so that choosing one needs no request. */
async function findGroups(text: string, signal: AbortSignal): Promise<Candidate[]> {
  const { groups } = await loadShelf();
  const found = groups.flatMap((group) => {
    const name = nameOf(group.card);
    const candidate = candidateOf({ name, email: "" }, { key: placeOf(group.accountId, group.card.id), kind: "group" });
    return rank([candidate], text, []).map(async (one) => ({ ...one, recipients: addressesOf(await membersOf(group, signal)) }));
  });
  return Promise.all(found);
}

async function findCards(text: string, signal: AbortSignal): Promise<Candidate[]> {
  const cards = (await searchCards(text, signal)).map(({ card }) => card).filter(({ kind }) => kind !== "group");
  return cards.flatMap((card) => {
    const aliases = [...Object.values(card.nicknames ?? {}), ...Object.values(card.organizations ?? {})].map(({ name }) => name).join(" ");
    return recipientsOf(card).map((one) => candidateOf(one, { kind: card.kind === "location" ? "room" : "person", aliases }));
  });
}

async function find(text: string, rooms: Rooms, signal: AbortSignal): Promise<Candidate[]> {
  if (rooms === "only") return (await listRooms()).map((one) => candidateOf(one, { kind: "room" }));
  const found = (await Promise.all([findCards(text, signal), findGroups(text, signal)])).flat();
  return found.filter(({ kind }) => rooms === "also" || kind !== "room");
}

/** Begins to load what the first suggestions need. */
export function prepareSuggestions(): void {
  void loadRecent();
  loadShelf().catch(() => undefined);
}

/** Returns the suggestions for a text. Until the server has answered, they come from its last answer. */
export function useSuggestions(typed: string, chosen: Recipient[], rooms: Rooms): Candidate[] {
  const text = typed.trim();
  const [found, setFound] = useState<Candidate[]>([]);
  useEffect(() => {
    if (!text) return undefined;
    const controller = new AbortController();
    const { signal } = controller;
    const search = async () => {
      // The user can still type the address if the search fails.
      const candidates = await find(text, rooms, signal).catch(() => []);
      const show = () => signal.aborted || setFound([...candidates]);
      show();
      if (rooms === "only") return;
      await loadRecent();
      show();
      if (text.length < OLDER_CHARACTERS || rank([...candidates, ...correspondents()], text, []).length >= OLDER_MATCHES) return;
      await searchOlder(text, signal).then(show, () => undefined);
    };
    const timer = setTimeout(() => void search(), PAUSE_MS);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [text, rooms]);
  return useMemo(() => rank([...found, ...(rooms === "only" ? [] : correspondents())], text, chosen), [found, text, chosen, rooms]);
}
