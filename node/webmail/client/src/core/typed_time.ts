// Reads the dates and times that people type.

import { dateFormat, dateOrder } from "./format";
import { isDay, today } from "./zone";

const two = (value: number | string) => String(value).padStart(2, "0");

/** Returns the day that a text in the user's order of dates names. A year of four digits may always come first. */
export function parseDay(text: string, thisYear = today().slice(0, 4)): string | undefined {
  const plain = text.normalize("NFKC").trim();
  if (!/^\d+(?:[\s./年月-]+\d+){1,2}[.日]?$/.test(plain)) return undefined;
  const numbers = plain.match(/\d+/g) ?? [];
  const order = numbers[0]?.length === 4 ? "ymd" : dateOrder();
  const fields = numbers.length === 2 ? order.replace("y", "") : order;
  const [year = thisYear, month = "", day = ""] = ["y", "m", "d"].map((field) => numbers[fields.indexOf(field)]);
  const found = `${year.length === 2 ? `20${year}` : year}-${two(month)}-${two(day)}`;
  return isDay(found) ? found : undefined;
}

/** Returns the word of the texts' language for the half of the day that has an hour. */
function halfOfDay(hour: number): string {
  const parts = dateFormat({ hour: "numeric", hourCycle: "h12", timeZone: "UTC" }).formatToParts(hour * 3_600_000);
  return lettersOf(parts.find(({ type }) => type === "dayPeriod")?.value ?? "");
}

const lettersOf = (text: string) => text.toLowerCase().replace(/\P{L}/gu, "");

/** Returns "19:30" for "19:30", "19.30", "1930", "19h30", "7:30 pm" or "7:30p". */
export function parseClock(text: string): string | undefined {
  const [, before = "", hours, minutes = "00", after = ""] = /^(\D*)(\d\d??)(?:[:.h ]?(\d\d))?(\D*)$/.exec(text.normalize("NFKC").trim()) ?? [];
  if (hours === undefined || Number(minutes) > 59 || /[^\p{L}\s.]/u.test(before + after)) return undefined;
  const hour = Number(hours);
  const word = lettersOf(before + after);
  if (word === "" || word === "h") return hour < 24 ? `${two(hour)}:${minutes}` : undefined;
  const half = [["a", "am", halfOfDay(9)], ["p", "pm", halfOfDay(15)]].findIndex((words) => words.includes(word));
  return half >= 0 && hour >= 1 && hour <= 12 ? `${two((hour % 12) + 12 * half)}:${minutes}` : undefined;
}

/** Returns the local time for a day with its year, followed by a time. */
export function parseLocal(text: string): string | undefined {
  const [, date = "", time = ""] = /^(\d+\D+\d+\D+\d+[.日]?)[\s,T]+(.+)$/.exec(text.normalize("NFKC").trim()) ?? [];
  const day = parseDay(date);
  const clock = parseClock(time);
  return day && clock && `${day}T${clock}:00`;
}
