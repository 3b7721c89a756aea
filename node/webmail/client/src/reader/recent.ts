// Keeps the messages that were read last in memory, so that they open again without the server.

import type { Content, Summary } from "./message";

const MESSAGES = 300;
const CHARACTERS = 8 << 20;

/** The oldest is first. */
const kept = new Map<string, { summary: Summary; content: Content; characters: number }>();

export function recall(accountId: string, id: string): { summary: Summary; content: Content } | undefined {
  return kept.get(`${accountId} ${id}`);
}

export function remember(accountId: string, summary: Summary | undefined, content: Content): void {
  if (!summary) return;
  const key = `${accountId} ${summary.id}`;
  kept.delete(key);
  kept.set(key, { summary, content, characters: Object.values(content.bodyValues).reduce((sum, { value }) => sum + value.length, 0) });
  let characters = [...kept.values()].reduce((sum, one) => sum + one.characters, 0);
  for (const [oldest, one] of kept) {
    if (kept.size <= MESSAGES && characters <= CHARACTERS) break;
    kept.delete(oldest);
    characters -= one.characters;
  }
}
