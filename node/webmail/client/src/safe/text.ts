// Reads plain text: quote levels, format=flowed (RFC 3676) and links.

import { findQuoted, type Earlier, type Line } from "./quoted";
import { linkTarget } from "./urls";

/** Deeper quotes are shown at this level, so that their text keeps some width. */
const QUOTE_LEVELS = 6;
/** The blocks of a text share so many links. Further addresses stay text. */
export const TEXT_LINKS = 10_000;
/** The lines after so many blocks stay as they are, with their quote marks. */
const BLOCKS = 2000;

/** Consecutive lines with one quote level. */
export interface Block {
  level: number;
  lines: string[];
}

export interface Flowed {
  /** Whether the space at a soft line break is no part of the text (DelSp=yes). */
  deletesSpace: boolean;
}

/** A piece of text, which is a link if it has a target. */
export interface Piece {
  text: string;
  target?: string;
}

/** Returns how a part with this Content-Type is flowed, if it is. */
export function flowedOf(contentType: string): Flowed | undefined {
  return /;\s*format\s*=\s*"?flowed\b/i.test(contentType) ? { deletesSpace: /;\s*delsp\s*=\s*"?yes\b/i.test(contentType) } : undefined;
}

/** Returns flowed text as fixed text, with a line for each paragraph. */
export function unflow(text: string, flowed: Flowed): string {
  // A space keeps a line's own ">" from becoming a quote mark.
  const write = (level: number, line: string) => (level > 0 ? `${">".repeat(level)}${line && " "}${line}` : line.replace(/^>/, " >"));
  return parseBlocks(text, flowed, Infinity).flatMap(({ level, lines }) => lines.map((line) => write(level, line))).join("\n");
}

/** Splits text into blocks. If it is flowed, soft line breaks are removed. */
export function parseBlocks(text: string, flowed?: Flowed, levels = QUOTE_LEVELS): Block[] {
  const blocks: Block[] = [];
  /** The quote depth of the line before, if that ends with a soft line break. */
  let softDepth: number | undefined;
  for (const raw of text.split(/\r?\n/)) {
    const marks = blocks.length >= BLOCKS ? "" : (flowed ? /^>* ?/ : /^(?:>(?: (?=>))?){1,99} ?/).exec(raw)?.[0] ?? "";
    const depth = marks.split(">").length - 1;
    const level = Math.min(depth, levels);
    let line = raw.slice(marks.length);
    const isSoft = flowed !== undefined && line.endsWith(" ") && line !== "-- ";
    if (isSoft && flowed.deletesSpace) line = line.slice(0, -1);
    const last = blocks.at(-1);
    if (last?.level !== level) blocks.push({ level, lines: [line] });
    else last.lines.push(softDepth === depth && raw.slice(marks.length) !== "-- " ? (last.lines.pop() ?? "") + line : line);
    softDepth = isSoft ? depth : undefined;
  }
  return blocks;
}

/** Joins lines that a mail program has broken within a sentence, which a narrow window would break once more. */
export function unwrap({ level, lines }: Block): Block {
  const joined: string[] = [];
  for (const [at, line] of lines.entries()) {
    const before = lines[at - 1] ?? "";
    const continues = before.length >= 55 && before.length <= 90 && /[\p{L},] ?$/u.test(before) && /^ {0,4}\p{Ll}+[ ,.']/u.test(line);
    joined.push(continues ? `${joined.pop() ?? ""}${before.endsWith(" ") ? "" : " "}${line.trimStart()}` : line);
  }
  return { level, lines: joined };
}

export function linesOfBlocks(blocks: Block[]): Line[] {
  return blocks.flatMap(({ level, lines }) => lines.map((text) => ({ text, isQuoted: level > 0 })));
}

/** Splits off the quoted history, with the lines that introduce it, and the footer below it. */
export function splitHistory(blocks: Block[], earlier: Earlier): { own: Block[]; history: Block[]; footer: Block[] } {
  const lines = linesOfBlocks(blocks);
  const found = findQuoted(lines, earlier);
  const hasText = ({ text }: Line) => /[^\s_-]/.test(text);
  const ownLines = lines.slice(0, found?.start).map(hasText).lastIndexOf(true) + 1;
  if (!found || ownLines === 0) return { own: blocks, history: [], footer: [] };
  return { own: slice(blocks, 0, ownLines), history: slice(blocks, found.start, found.end), footer: slice(blocks, found.end, Infinity) };
}

/** Returns the blocks with only the lines from `start` up to `end`. */
function slice(blocks: Block[], start: number, end: number): Block[] {
  let first = 0;
  return blocks.flatMap(({ level, lines }) => {
    const kept = lines.slice(Math.max(0, start - first), Math.max(0, end - first));
    first += lines.length;
    return kept.length > 0 ? { level, lines: kept } : [];
  });
}

const ADDRESS = /\b(?:https?:\/\/|www\.|mailto:)[^\s<>"\u3000-\u303f\uff00-\uffef]{1,2000}|\b[\w.+-]{1,64}@[\w-]{1,63}(?:\.[\w-]{1,63}){1,8}/gi;

/** Splits text at web and mail addresses. */
export function findLinks(text: string, limit = TEXT_LINKS): Piece[] {
  const pieces: Piece[] = [];
  let end = 0;
  for (const match of text.matchAll(ADDRESS)) {
    const found = withoutPunctuation(match[0]);
    const target = linkTarget(/^(https?:|www\.|mailto:)/i.test(found) ? found : `mailto:${found}`);
    if (target === null) continue;
    pieces.push({ text: text.slice(end, match.index) }, { text: found, target });
    end = match.index + found.length;
    if (pieces.length >= 2 * limit) break;
  }
  return [...pieces, { text: text.slice(end) }].filter((piece) => piece.text !== "");
}

/** Removes what belongs to the sentence around an address. */
function withoutPunctuation(address: string): string {
  const closers = address.includes("(") ? ".,;:!?'*]" : ".,;:!?'*])";
  let end = address.length;
  while (end > 0 && closers.includes(address.charAt(end - 1))) end -= 1;
  return address.slice(0, end);
}
