// The operators of a search, and the conditions of RFC 8621 §4.4.1 that they stand for.

import { type EmailCondition, fromWall, isolate, parseDay, t, toInstant, toLocal, wall } from "../core";

/** A mistake in a search. Its message is a sentence for the user. */
export class SearchError extends Error {}

export interface SearchContext {
  now: Date;
  /** The user's address, for which `me` stands. */
  address: string;
  /** Returns the id of the folder with this name. */
  findFolder: (name: string) => string | undefined;
}

type TextField = "text" | "from" | "to" | "cc" | "bcc" | "subject" | "body" | "fileName";
type Operator = (value: string, context: SearchContext) => EmailCondition;

const STATES = new Map<string, EmailCondition>([
  ["unread", { notKeyword: "$seen" }],
  ["read", { hasKeyword: "$seen" }],
  ["flagged", { hasKeyword: "$flagged" }],
  ["starred", { hasKeyword: "$flagged" }],
  ["unflagged", { notKeyword: "$flagged" }],
  ["answered", { hasKeyword: "$answered" }],
  ["muted", { hasKeyword: "$muted" }],
  ["draft", { hasKeyword: "$draft" }],
]);

/** The server splits a text at spaces and reads quotes in it, so such a text is sent as a phrase. */
export function textCondition(field: TextField, text: string): EmailCondition {
  return { [field]: /[\s"']/u.test(text) ? `"${text.replace(/["\\]/gu, "\\$&")}"` : text };
}

const person = (field: TextField): Operator => (value, { address }) => textCondition(field, value === "me" ? address : value);
const utc = (date: Date): string => date.toISOString().replace(/\.\d+Z$/u, "Z");

/** Returns the beginning of a day in the user's time zone. */
function dayOf(value: string): string {
  const parts = /^([1-9]\d{3})(?:[-/.年](?:(\d\d?)(?:[-/.月](?:(\d\d?)日?)?)?)?)?$/u.exec(value.normalize("NFKC"));
  const day = parts ? parseDay(`${parts[1]}-${parts[2] ?? 1}-${parts[3] ?? 1}`) : /\d{4}\.?$/u.test(value) && parseDay(value);
  if (day) return utc(new Date(toInstant(day)));
  throw new SearchError(t("“{value}” is not a date. Write it as year-month-day, such as 2025-03-31.", { value: isolate(value) }));
}

function timeAgo(value: string, now: Date): string {
  const parts = /^(\d{1,4})([hdwmy])$/u.exec(value.normalize("NFKC").toLowerCase());
  if (!parts) throw new SearchError(t("“{value}” is not a period. Write 12h, 3d, 2w, 6m or 1y.", { value: isolate(value) }));
  const count = Number(parts[1]);
  const unit = parts[2];
  if (unit === "h") return utc(new Date(Math.max(0, now.getTime() - count * 3_600_000)));
  // Its fields in UTC are what the user's clock and calendar show.
  const date = new Date(wall(toLocal(now.getTime())));
  const day = date.getUTCDate();
  if (unit === "d" || unit === "w") date.setUTCDate(day - count * (unit === "w" ? 7 : 1));
  else {
    date.setUTCMonth(date.getUTCMonth() - count * (unit === "y" ? 12 : 1));
    // That month is too short for today's day, so the date has run into the next.
    if (date.getUTCDate() !== day) date.setUTCDate(0);
  }
  return utc(new Date(date.getTime() > 0 ? Math.max(0, toInstant(fromWall(date.getTime()))) : 0));
}

function octetsOf(value: string): number {
  const parts = /^(\d{1,6}(?:\.\d+)?|\d{7,12}(?=b?$))([kmg]?)b?$/u.exec(value.normalize("NFKC").toLowerCase());
  if (!parts) throw new SearchError(t("“{value}” is not a size. Write 500K or 10M.", { value: isolate(value) }));
  return Math.round(Number(parts[1]) * 1024 ** ["", "k", "m", "g"].indexOf(parts[2] ?? ""));
}

function inFolder(value: string, { findFolder }: SearchContext): EmailCondition {
  const inMailbox = findFolder(value);
  if (inMailbox !== undefined) return { inMailbox };
  if (["anywhere", "all"].includes(value.toLowerCase())) return {};
  throw new SearchError(t("There is no folder “{name}”.", { name: isolate(value) }));
}

function state(value: string): EmailCondition {
  const condition = STATES.get(value.toLowerCase());
  if (condition) return condition;
  throw new SearchError(t("After “is:”, write unread, read, flagged, unflagged, answered or draft."));
}

function content(value: string): EmailCondition {
  if (/^(attachments?|附件)$/iu.test(value)) return { hasAttachment: true };
  throw new SearchError(t("After “has:”, write attachment."));
}

const OPERATORS = new Map<string, Operator>([
  ["from", person("from")],
  ["to", person("to")],
  ["cc", person("cc")],
  ["bcc", person("bcc")],
  ["subject", (value) => textCondition("subject", value)],
  ["body", (value) => textCondition("body", value)],
  ["filename", (value) => textCondition("fileName", value)],
  ["has", content],
  ["is", state],
  ["in", inFolder],
  ["before", (value) => ({ before: dayOf(value) })],
  ["after", (value) => ({ after: dayOf(value) })],
  ["older_than", (value, { now }) => ({ before: timeAgo(value, now) })],
  ["newer_than", (value, { now }) => ({ after: timeAgo(value, now) })],
  ["larger", (value) => ({ minSize: octetsOf(value) + 1 })],
  ["smaller", (value) => ({ maxSize: octetsOf(value) })],
]);

const SYNONYMS = new Map([
  ["folder", "in"],
  ["label", "in"],
  ["发件人", "from"],
  ["收件人", "to"],
  ["抄送", "cc"],
  ["主题", "subject"],
  ["正文", "body"],
  ["文件夹", "in"],
]);

export function isOperator(name: string): boolean {
  return OPERATORS.has(name) || SYNONYMS.has(name);
}

/** Returns the condition of an operator for which `isOperator` holds. */
export function conditionOf(name: string, value: string, context: SearchContext): EmailCondition {
  return OPERATORS.get(SYNONYMS.get(name) ?? name)?.(value, context) ?? {};
}
