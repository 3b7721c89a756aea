// Decides when a changed draft goes to the server. Each version is a whole new message, with all its files, and its
// space is freed only weeks later. So a large draft is saved less often; the browser has its changes meanwhile.

/** The pause in typing after which a draft is saved. */
const PAUSE_MS = 2_000;
/** Without such a pause, it is saved after this time. */
const LONGEST_TYPING_MS = 20_000;
/** After a version, the next one waits this long for each MiB. */
const REST_MS_PER_MIB = 120_000;
const LONGEST_REST_MS = 15 * 60_000;

/** Returns how long the next version waits after one of this size. */
export function restMs(octets: number): number {
  return Math.min(LONGEST_REST_MS, (octets / 2 ** 20) * REST_MS_PER_MIB);
}

/** Returns when a draft is saved if it does not change after `now`. All are times in milliseconds. */
export function saveTime(now: number, firstChange: number, restEnd: number): number {
  return Math.max(restEnd, Math.min(now + PAUSE_MS, firstChange + LONGEST_TYPING_MS));
}
