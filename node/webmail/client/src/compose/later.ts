// The times that are offered for sending later, in the browser's zone.

const MORNING_HOUR = 8;
const AFTERNOON_HOUR = 13;
const MONDAY = 1;

function dayAt(now: Date, days: number, hour: number): Date {
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, hour);
}

export function suggestedTimes(now: Date): { morning: Date; afternoon: Date; monday: Date } {
  return {
    morning: dayAt(now, 1, MORNING_HOUR),
    afternoon: dayAt(now, 1, AFTERNOON_HOUR),
    monday: dayAt(now, (MONDAY + 7 - now.getDay()) % 7 || 7, MORNING_HOUR),
  };
}

/** Returns a time as the value of an input of the type `datetime-local`. */
export function inputValue(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}
