// Reads plain text: quote levels, format=flowed (RFC 3676) and links.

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

/** Splits text into blocks. If it is flowed, soft line breaks are removed. */
export function parseBlocks(text: string, flowed?: Flowed): Block[] {
  const blocks: Block[] = [];
  let continues = false;
  for (const raw of text.split(/\r?\n/)) {
    const marks = blocks.length >= BLOCKS ? "" : (flowed ? /^>* ?/ : /^(?:>(?: (?=>))?){1,99} ?/).exec(raw)?.[0] ?? "";
    const level = Math.min(marks.split(">").length - 1, QUOTE_LEVELS);
    let line = raw.slice(marks.length);
    const isSoft = flowed !== undefined && line.endsWith(" ") && line !== "-- ";
    if (isSoft && flowed.deletesSpace) line = line.slice(0, -1);
    const last = blocks.at(-1);
    if (last?.level !== level) blocks.push({ level, lines: [line] });
    else last.lines.push(continues && line !== "-- " ? (last.lines.pop() ?? "") + line : line);
    continues = isSoft;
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

/** Splits off the quoted history at the end, with the line that introduces it. Answers between quotes stay. */
export function splitHistory(blocks: Block[]): { own: Block[]; history: Block[] } {
  const hasText = (block: Block) => block.lines.some((line) => line.trim() !== "");
  const at = blocks.findIndex((block) => block.level > 0 || block.lines.some(isOriginalMark));
  const first = blocks[at];
  if (!first) return { own: blocks, history: [] };
  const whole = { own: blocks, history: [] };
  if (first.level === 0) {
    const line = first.lines.findIndex(isOriginalMark);
    const own = [...blocks.slice(0, at), { level: 0, lines: first.lines.slice(0, line) }];
    const history = [{ level: 0, lines: first.lines.slice(line) }, ...blocks.slice(at + 1)];
    return own.some(hasText) ? { own, history } : whole;
  }
  const rest = blocks.slice(at);
  const lines = (blocks[at - 1]?.lines ?? []).join("\n").trimEnd().split("\n");
  const introduction = /[:：]$/.test(lines.at(-1) ?? "") ? lines.splice(-1) : [];
  const own = { level: 0, lines };
  if (!hasText(own) || rest.some((block) => block.level === 0 && hasText(block))) return whole;
  return { own: [own], history: [{ level: 0, lines: introduction }, ...rest] };
}

function isOriginalMark(line: string): boolean {
  return /^-{3,20} ?(Original Message|原始邮件) ?-{3,20}\s*$/i.test(line);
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
