// Finds the lines at the end of a reply that repeat an earlier message. Marks and headers show only where a quote may
// begin: an answer within it, or a forwarded text, looks the same. So each line is compared with the earlier message.

const MARKS = ["struck", "highlighted", "coloured"] as const;
export type Mark = (typeof MARKS)[number];

export interface Marked {
  mark: Mark;
  text: string;
}

export interface Line {
  text: string;
  marked?: Marked[];
  /** Whether it is within a `blockquote`, or behind `>`. */
  isQuoted: boolean;
}

/** An earlier message of the conversation. */
export interface Known {
  /** The result of `essenceOf`. */
  essence: string;
  pictures: number;
  marked?: Marked[];
}

/** Returns the earlier messages, the latest first. It is called only if there is a quote. */
export type Earlier = () => Iterable<Known>;

/** So many quotes in a message are compared with the earlier messages. */
const QUOTES = 10;
const HEADER_LINES = 14;
/** A quote may leave out text if so many letters follow that the earlier message has in a row. */
const RUN_LETTERS = 24;
/** A text below the quote that has so many letters is a footer. It stays visible. */
const FOOTER_LETTERS = 120;
/** So many texts with each mark are compared. */
const MARKED_TEXTS = 200;
/** Some programs colour or shade a whole quote, except for its links. */
const COLOURED_SHARE = 0.9;

const FROM = "from|von|de|da|van|från|fra|frá|od|от|від|lähettäjä|feladó|kimden|de la|από|מאת|من|发件人|寄件者|寄件人|差出人|送信者|보낸 ?사람|dari|từ|จาก";
const FIRST_FIELD = new RegExp(`^\\*?(${FROM}|date|sent|subject|datum|betreff)\\*? ?[:：]`, "iu");
const FIELD = /^\*?[\p{L}\p{M}][\p{L}\p{M} .-]{0,24}[:：](?!\/\/)/u;
const SEPARATOR = /^-{2,} ?[^-].{0,200}?-{2,}$/;
const WROTE = /wrote|writes|schrieb|a écrit|escribió|escreveu|ha scritto|schreef|skrev|kirjoitti|napisał|pisze|napsal|írta|yazdı|пишет|писал|写道|寫道|작성|כתב|كتب/i;
const DATE = /(?<!\d)(19|20)\d\d(?!\d)|\d[./-]\d\d?[./-]\d\d/;
const FORWARD = /forward|weitergeleit|transféré|réexpédié|reenviad|encaminhad|inoltrat|doorgestuurd|vidarebefordr|пересылаем|переадресован|转发|轉寄|転送/i;
/** A gateway has put this above the text of the earlier message. */
const BANNER = /^\W*(caution|warning|achtung|attention|extern)\b.*\b(extern|outside|außerhalb)|^\W*external( e-?mail| sender)?\W*$|often get e-?mail from/i;
/** What programs add where they write HTML as text. */
const DECORATION = /<(https?:|mailto:|tel:|file:)[^<>]{0,2000}>|\[(cid:|image:|mailto:|https?:)[^[\]]{0,2000}\]|^\d{1,3}[.)] /gi;

function tidy(text: string): string {
  return text.replace(/\s+/g, " ").trim();
}

/** Returns what is left of a line in each program's quote of it. */
function lettersOf(line: string): string {
  return line.replace(DECORATION, "").replace(/[^\p{L}\p{N}\p{So}?!]+/gu, "").toLowerCase();
}

/** Returns how many lines from `at` on are fields, such as From and Sent. */
function fieldLines(lines: string[], at: number): number {
  if (!FIRST_FIELD.test(lines[at] ?? "")) return 0;
  const next = lines.slice(at, at + HEADER_LINES);
  let count = 0;
  let fields = 0;
  for (const [index, line] of next.entries()) {
    const before = next[index - 1] ?? "";
    const endsField = !next[index + 1] || FIELD.test(next[index + 1] ?? "") || line.includes("@");
    if (FIELD.test(line)) fields += 1;
    else if (line === "" || before.length < 60 || before.length > 80 || !endsField) break;
    count += 1;
  }
  return fields >= 3 ? count : 0;
}

/** Returns for each line whether a mail program has written it above a quote. */
function findHeaders(lines: string[]): boolean[] {
  const marks = lines.map(() => false);
  for (const [at, line] of lines.entries()) {
    if (marks[at] || line.length > 400) continue;
    marks.fill(true, at, at + fieldLines(lines, at));
    const isAttribution = /[:：]$/.test(line) && (WROTE.test(line) || (DATE.test(line) && /@|\d:\d\d/.test(line)));
    if (isAttribution || SEPARATOR.test(line)) marks[at] = true;
    const before = lines[at - 1] ?? "";
    if (isAttribution && !DATE.test(line) && /^(On|Am|Le|El|Il|Op|Em|Den|在) /.test(before) && DATE.test(before)) marks[at - 1] = true;
  }
  return marks;
}

/** Returns the letters of a message's lines, without the headers of its quotes. */
export function essenceOf(lines: Line[]): string {
  const texts = lines.map(({ text }) => tidy(text));
  const headers = findHeaders(texts);
  return texts.map((text, at) => (headers[at] ? "" : lettersOf(text))).join("");
}

/** Returns the first line from `from` on that does not go on as the earlier message does. */
function endOfMatch(letters: string[], from: number, essence: string): number {
  let position = -1;
  for (let at = from; at < letters.length; at += 1) {
    const line = letters[at] ?? "";
    if (line === "") continue;
    if (position < 0 || !essence.startsWith(line, position)) {
      let run = "";
      for (let next = at; next < letters.length && run.length < RUN_LETTERS; next += 1) run += letters[next] ?? "";
      const found = position < 0 && essence.startsWith(line) ? 0 : essence.indexOf(run.slice(0, 4 * RUN_LETTERS), position);
      if (found < 0 || (position >= 0 && run.length < RUN_LETTERS) || !essence.startsWith(line, found)) return at;
      position = found;
    }
    position += line.length;
  }
  return letters.length;
}

export interface History {
  /** The first line, and the one after the last. */
  start: number;
  end: number;
  known: Known;
}

/** Returns the history of a reply. There is none if the sender answers within or below it, or forwards it. */
export function findQuoted(lines: Line[], earlier: Earlier): History | undefined {
  const texts = lines.map(({ text }) => tidy(text));
  const headers = findHeaders(texts);
  const letters = texts.map((text, at) => (headers[at] ? "" : lettersOf(text)));
  for (const [start, first] of quotesIn(lines, headers, letters).slice(0, QUOTES)) {
    if (texts.slice(Math.max(0, start - 2), first).some((text) => FORWARD.test(text) && (SEPARATOR.test(text) || /^.{0,50}[:：]$/.test(text)))) return undefined;
    let isKnown = false;
    for (const known of earlier()) {
      let from = first;
      while (from < first + 6 && (letters[from] === "" || BANNER.test(texts[from]?.slice(0, 400) ?? ""))) from += 1;
      const end = endOfMatch(letters, from, known.essence);
      if (letters.slice(from, end).join("") === "") continue;
      isKnown = true;
      const quote = letters.slice(from, end).join("");
      if (!isFooter(lines.slice(end), letters.slice(end), texts[end - 1], quote, known)) continue;
      const marked = lines.slice(from, end).flatMap((line, at) => (letters[from + at] ? (line.marked ?? []) : []));
      if (!hasNewMarks(marked, quote, known)) return { start, end, known };
    }
    if (isKnown) return undefined;
  }
  return undefined;
}

/** Returns whether the sender has struck out, highlighted or coloured words of the quote. */
function hasNewMarks(marked: Marked[], quote: string, known: Known): boolean {
  return MARKS.some((mark) => {
    const lettersIn = (all: Marked[]) => all.flatMap((one) => (one.mark === mark ? lettersOf(one.text) : []));
    const texts = lettersIn(marked);
    if (texts.length === 0 || (mark !== "struck" && texts.join("").length >= COLOURED_SHARE * quote.length)) return false;
    const before = lettersIn(known.marked ?? []).join("");
    return texts.slice(0, MARKED_TEXTS).some((text) => !before.includes(text));
  });
}

/** Returns where each quote begins: with its header, and with its text. */
function quotesIn(lines: Line[], headers: boolean[], letters: string[]): [number, number][] {
  const quotes: [number, number][] = [];
  let header: number | undefined;
  let wasQuoted = false;
  for (const [at, { isQuoted }] of lines.entries()) {
    if (headers[at]) header ??= at;
    if (letters[at] === "") continue;
    if (header !== undefined || (isQuoted && !wasQuoted)) quotes.push([header ?? at, at]);
    header = undefined;
    wasQuoted = isQuoted;
  }
  return quotes;
}

/** Returns whether the lines below a quote are none, a signature, or the footer of a list or a company. */
function isFooter(lines: Line[], letters: string[], above: string | undefined, quote: string, known: Known): boolean {
  if (lines.length === 0) return true;
  if (lines.some(({ isQuoted }, at) => isQuoted && letters[at] !== "")) return false;
  return /^(--|_{8,})$/.test(above ?? "") || (known.essence.endsWith(quote) && letters.join("").length >= FOOTER_LETTERS);
}
