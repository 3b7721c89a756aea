// The times that are offered for sending later, in the user's zone.

import { dayAt, today, weekdayOf } from "../core";

const MORNING_HOUR = 8;
const AFTERNOON_HOUR = 13;
const MONDAY = 1;

export function suggestedTimes(now: Date): { morning: Date; afternoon: Date; monday: Date } {
  return {
    morning: dayAt(now, 1, MORNING_HOUR),
    afternoon: dayAt(now, 1, AFTERNOON_HOUR),
    monday: dayAt(now, (MONDAY + 7 - weekdayOf(today(now.getTime()))) % 7 || 7, MORNING_HOUR),
  };
}
