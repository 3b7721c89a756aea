// Reads and writes lists of recipients, as people type them and as other programs copy them.

/** JMAP's EmailAddress. */
export interface Recipient {
  name: string | null;
  email: string;
}

/** RFC 5321 §4.5.3.1.3, without the angle brackets. */
const ADDRESS_CHARACTERS = 254;
const ATOM = "[\\p{L}\\p{M}\\p{N}!#$%&'*+/=?^_`{|}~-]+";
const LABEL = "[\\p{L}\\p{N}](?:[\\p{L}\\p{M}\\p{N}-]*[\\p{L}\\p{M}\\p{N}])?";
const ADDRESS = new RegExp(`^${ATOM}(?:\\.${ATOM})*@(?:${LABEL}\\.)+${LABEL}$`, "u");

/** A quoted text, a text in brackets, a separator, a word, or a quote or bracket that is never closed. */
const TOKEN = /["“]((?:[^"”\\]|\\.)*)["”]|[<＜(（[]([^<>＜＞()（）[\]]*)[>＞)）\]]|([,;，；、\t])|[^\s,;，；、"“<＜(（[]+|\S/gu;
const INVISIBLE = /[\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/gu;

interface Token {
  kind: "quoted" | "bracketed" | "word";
  text: string;
  source: string;
}

/** The tokens between two separators, and the separator that follows. */
interface Cell {
  tokens: Token[];
  end: string;
}

/** Returns whether mail can be sent to this text. Quoted local parts and address literals count as invalid. */
export function isValidAddress(email: string): boolean {
  return email.length <= ADDRESS_CHARACTERS && ADDRESS.test(email);
}

/** Returns a recipient as a header field has it. `parseRecipients` reads that again. */
export function formatRecipient({ name, email }: Recipient): string {
  if (!name) return email;
  const isPlain = /^[\p{L}\p{M}\p{N} -]+$/u.test(name);
  return `${isPlain ? name : `"${name.replace(/["”\\]/g, "\\$&")}"`} <${email}>`;
}

/** Returns what two recipients with the same address have in common. */
export function keyOf({ email }: { email: string }): string {
  return email.toLowerCase();
}

/** Returns the list with the first recipient of each address. */
export function withoutDuplicates(list: Recipient[]): Recipient[] {
  const seen = new Set<string>();
  return list.filter((one) => !seen.has(keyOf(one)) && seen.add(keyOf(one)));
}

function cellsOf(line: string): Cell[] {
  let cell: Cell = { tokens: [], end: "" };
  const cells = [cell];
  for (const [source, quoted, bracketed, separator] of line.matchAll(TOKEN)) {
    if (separator) {
      cell.end = separator;
      cell = { tokens: [], end: "" };
      cells.push(cell);
    } else if (quoted !== undefined) {
      cell.tokens.push({ kind: "quoted", text: quoted.replace(/\\(.)/g, "$1"), source });
    } else {
      cell.tokens.push({ kind: bracketed === undefined ? "word" : "bracketed", text: bracketed ?? source, source });
    }
  }
  return cells.filter(({ tokens }) => tokens.length > 0);
}

function addressOf({ kind, text }: Token): string | undefined {
  const address = text.trim().replace(/^mailto:|^'(?=.*'$)|(?<=@.*)['.。]$/giu, "").replace("＠", "@");
  const isAddress = kind === "quoted" ? isValidAddress(address) : address.includes("@") && !/\s/.test(address);
  return isAddress ? address : undefined;
}

function nameOf(tokens: Token[]): string | null {
  // A word with a colon is the name of a header field or of a group.
  const start = tokens.findLastIndex(({ kind, text }) => kind === "word" && /[:：]$/.test(text)) + 1;
  const words = tokens.slice(start).map(({ kind, text, source }) => (kind === "quoted" ? text : source));
  return words.join(" ").replace(/^'(.*)'$/, "$1").trim() || null;
}

/** Returns the recipients of a cell, which has several if only spaces separate them. */
function recipientsOf({ tokens }: Cell): Recipient[] {
  const found: Recipient[] = [];
  let words: Token[] = [];
  tokens.forEach((token, at) => {
    const next = tokens[at + 1];
    const isName = token.kind !== "bracketed" && next?.kind === "bracketed" && addressOf(next) !== undefined;
    const email = isName ? undefined : addressOf(token);
    const last = found.at(-1);
    if (email !== undefined) {
      const name = nameOf(words);
      found.push({ name: name === email ? null : name, email });
      words = [];
    } else if (token.kind === "bracketed" && last?.name === null && words.length === 0) {
      last.name = token.text.trim() || null;
    } else {
      words.push(token);
    }
  });
  const last = found.at(-1);
  if (last) last.name ??= nameOf(words);
  return found;
}

function sourceOf({ tokens }: Cell): string {
  return tokens.map(({ source }) => source).join(" ");
}

/** Reads a row of a spreadsheet. The name is in the two cells before the address, or else in the one after it. */
function parseRow(cells: Cell[], found: Recipient[][]): Recipient[] {
  const at = found.findIndex((list) => list.length > 0);
  const isText = (cell: Cell) => /\p{L}/u.test(sourceOf(cell));
  const before = cells.slice(0, at).filter(isText).slice(0, 2);
  const after = cells.filter((cell, place) => place > at && found[place]?.length === 0 && isText(cell)).slice(0, 1);
  const name = nameOf((before.length > 0 ? before : after).flatMap(({ tokens }) => tokens));
  return found.flat().map((one, place) => ({ ...one, name: one.name ?? (place === 0 ? name : null) }));
}

function parseLine(line: string): Recipient[] {
  const cells = cellsOf(line);
  const found = cells.map(recipientsOf);
  if (line.includes("\t") && found.some((list) => list.length > 0)) {
    return parseRow(cells, found);
  }
  return cells.flatMap((cell, at) => {
    if (found[at]?.length) return found[at];
    // Outlook copies `Doe, John <john@example.org>` without quotes.
    const next = found[at + 1]?.[0];
    if (cell.end !== "," || !next?.name || cells[at + 1]?.tokens[0]?.kind !== "word") {
      return [{ name: null, email: sourceOf(cell) }];
    }
    next.name = `${sourceOf(cell)}, ${next.name}`;
    return [];
  });
}

/** Returns the recipients in a text. What has no address becomes a recipient that `isValidAddress` refuses. */
export function parseRecipients(text: string): Recipient[] {
  return withoutDuplicates(text.replace(INVISIBLE, "").split(/[\r\n]+/).flatMap(parseLine));
}

/** Returns whether the last typed character completes a recipient. */
export function isComplete(text: string): boolean {
  const open = text.replace(/["“](?:[^"”\\]|\\.)*["”]|[<＜][^>＞]*[>＞]/gu, "");
  if (/["“<＜]/u.test(open)) return false;
  return /[,;，；、]$/u.test(text) || (text.endsWith(" ") && isValidAddress(text.trim()));
}
