// Dates, numbers and sizes in the user's locale.

import { locale } from "./i18n";

type Moment = Date | string | number;

/** Creating a formatter costs far more than using it, and a list formats a date in each row. */
const dateFormats = new Map<string, Intl.DateTimeFormat>();

/** Returns an empty text for an invalid date, which a message can have. */
export function formatDate(moment: Moment, options: Intl.DateTimeFormatOptions): string {
  const date = new Date(moment);
  if (Number.isNaN(date.getTime())) return "";
  const key = locale() + JSON.stringify(options);
  const format = dateFormats.get(key) ?? new Intl.DateTimeFormat(locale(), options);
  dateFormats.set(key, format);
  return format.format(date);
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
  const date = new Date(moment);
  if (date.toDateString() === now.toDateString()) return formatTime(date);
  if (date.getFullYear() === now.getFullYear()) return formatDate(date, { month: "short", day: "numeric" });
  return formatDate(date, { dateStyle: "short" });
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

export function formatNumber(number: number): string {
  return number.toLocaleString(locale());
}

export function formatSize(octets: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  let size = octets;
  while (size >= 1000 && units.length > 1) {
    size /= 1024;
    units.shift();
  }
  return `${size.toLocaleString(locale(), { maximumFractionDigits: size < 10 ? 1 : 0 })} ${units[0]}`;
}

export function formatList(items: string[]): string {
  return new Intl.ListFormat(locale()).format(items);
}
