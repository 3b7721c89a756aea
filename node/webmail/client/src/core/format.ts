// Dates, times and sizes. Names are in the language of the texts. The clock and the order of dates follow the user's
// settings, or else the browser's region. All times are in the user's zone.

import { locale } from "./i18n";
import { choicePreference } from "./preferences";
import { formatNumber, region } from "./region";
import { today, userZone } from "./zone";

type Moment = Date | string | number;
export type DateOrder = "dmy" | "mdy" | "ymd";

export const chosenClock = choicePreference("clock", ["auto", "12", "24"], "auto");
export const chosenDateOrder = choicePreference("dateOrder", ["auto", "dmy", "mdy", "ymd"], "auto");
/** 0 is Sunday. */
export const chosenWeekStart = choicePreference("weekStart", ["auto", 1, 6, 0], "auto");

/** Locales that write a date in digits in each order. */
const WITH_ORDER = { dmy: "en-GB", mdy: "en-US", ymd: "en-CA" } as const;
const DIGITS = { year: "numeric", month: "2-digit", day: "2-digit" } as const;

/** Creating a formatter costs far more than using it, and a list formats a date in each row. */
const formats = new Map<string, Intl.DateTimeFormat>();
const orders = new Map<string, DateOrder>();
const clocks = new Map<string, boolean>();

function cached<T>(cache: Map<string, T>, key: string, create: () => T): T {
  const value = cache.get(key) ?? create();
  cache.set(key, value);
  return value;
}

const formatIn = (tag: string, options: Intl.DateTimeFormatOptions) =>
  cached(formats, tag + JSON.stringify(options), () => new Intl.DateTimeFormat(tag, options));

function orderIn(tag: string, options: Intl.DateTimeFormatOptions): DateOrder {
  return cached(orders, tag + JSON.stringify(options), () => {
    const first = formatIn(tag, options).formatToParts(0).find(({ type }) => type in DIGITS)?.type;
    if (first === "year") return "ymd";
    return first === "month" ? "mdy" : "dmy";
  });
}

export const regionalDateOrder = (): DateOrder => orderIn(region().toString(), DIGITS);
export const dateOrder = (): DateOrder => (chosenDateOrder.value === "auto" ? regionalDateOrder() : chosenDateOrder.value);

export function isRegionalClock12(): boolean {
  const tag = region().toString();
  return cached(clocks, tag, () => formatIn(tag, { hour: "numeric" }).resolvedOptions().hour12 === true);
}

export const isClock12 = (): boolean => (chosenClock.value === "auto" ? isRegionalClock12() : chosenClock.value === "12");

interface WeekInfo {
  firstDay: number;
}

/** Some browsers have no data on weeks. */
const SUNDAY_FIRST = /^(US|CA|MX|BR|CO|PE|JP|KR|TW|HK|IN|ID|PH|SG|TH|IL|SA|ZA|PT)$/;

export function regionalWeekStart(): number {
  const place: Intl.Locale & { getWeekInfo?: () => WeekInfo; weekInfo?: WeekInfo } = region();
  const info = place.getWeekInfo?.() ?? place.weekInfo;
  return info ? info.firstDay % 7 : Number(!SUNDAY_FIRST.test(place.region ?? ""));
}

/** Returns the day on which the week begins; 0 for Sunday. */
export const firstWeekday = (): number => (chosenWeekStart.value === "auto" ? regionalWeekStart() : chosenWeekStart.value);

/** Returns the variant of the texts' language that puts day and month in the user's order, if its grammar has one. */
function localeOfNames(): string {
  const isDayFirst = (tag: string) => orderIn(tag, { month: "short", day: "numeric" }) === "dmy";
  const own = locale();
  const language = own.split("-")[0] ?? own;
  return [own, language, `${language}-GB`].find((tag) => isDayFirst(tag) === (dateOrder() === "dmy")) ?? own;
}

/** Returns a formatter for dates with names, and for times. */
export function dateFormat(options: Intl.DateTimeFormatOptions): Intl.DateTimeFormat {
  return formatIn(localeOfNames(), { timeZone: userZone(), hourCycle: isClock12() ? "h12" : "h23", ...options });
}

/** Returns an empty text for an invalid date, which a message can have. */
export function formatDate(moment: Moment, options: Intl.DateTimeFormatOptions): string {
  const date = new Date(moment);
  return Number.isNaN(date.getTime()) ? "" : dateFormat(options).format(date);
}

/** Writes a date in digits, such as 31.12.2027. */
export function formatDigits(moment: Moment, options: Intl.DateTimeFormatOptions = {}, order = dateOrder()): string {
  const date = new Date(moment);
  if (Number.isNaN(date.getTime())) return "";
  const tag = order === regionalDateOrder() ? region().toString() : WITH_ORDER[order];
  const text = formatIn(tag, { timeZone: userZone(), ...DIGITS, ...options }).format(date);
  // Some regions add a word for "year", or marks for their direction of writing.
  return text.replace(/\s*\p{L}+\.?|\p{Cf}/gu, "");
}

export function formatTime(moment: Moment): string {
  return formatDate(moment, { timeStyle: "short" });
}

export function formatDateTime(moment: Moment): string {
  const day = { weekday: "short", year: "numeric", month: "short", day: "numeric" } as const;
  return formatDate(moment, { ...day, hour: "numeric", minute: "2-digit" });
}

/** Returns the time for today, the day for this year, and else the whole date. */
export function formatListDate(moment: Moment, now = new Date()): string {
  const instant = new Date(moment).getTime();
  if (Number.isNaN(instant)) return "";
  const day = today(instant);
  const current = today(now.getTime());
  if (day === current) return formatTime(instant);
  if (day.slice(0, 4) === current.slice(0, 4)) return formatDate(instant, { month: "short", day: "numeric" });
  return formatDigits(instant);
}

const UNIT_SECONDS = [
  ["year", 365 * 86400],
  ["month", 30 * 86400],
  ["week", 7 * 86400],
  ["day", 86400],
  ["hour", 3600],
  ["minute", 60],
] as const;

export function formatRelative(moment: Moment, now = new Date()): string {
  const seconds = (new Date(moment).getTime() - now.getTime()) / 1000;
  if (Number.isNaN(seconds)) return "";
  const found = UNIT_SECONDS.find(([, length]) => Math.abs(seconds) >= length);
  // "Yesterday" would be wrong for 47 hours, so only "now" is a word.
  const format = new Intl.RelativeTimeFormat(locale(), { numeric: found ? "always" : "auto" });
  return found ? format.format(Math.trunc(seconds / found[1]), found[0]) : format.format(0, "second");
}

export function formatSize(octets: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  let size = octets;
  while (size >= 1000 && units.length > 1) {
    size /= 1024;
    units.shift();
  }
  return `${formatNumber(size, { maximumFractionDigits: size < 10 ? 1 : 0 })} ${units[0]}`;
}

export function formatList(items: string[]): string {
  return new Intl.ListFormat(locale()).format(items);
}
