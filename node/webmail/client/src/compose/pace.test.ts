// Tests of how often a draft is saved.

import assert from "node:assert/strict";
import { test } from "node:test";
import { restMs, saveTime } from "./pace";

/** Counts the versions of a draft that changes at this interval for half an hour. */
function versions(octets: number, intervalMs: number): number {
  let [count, restEnd] = [0, 0];
  let firstChange: number | undefined;
  for (let now = 0; now < 30 * 60_000; now += intervalMs) {
    firstChange ??= now;
    const time = saveTime(now, firstChange, restEnd);
    if (time <= now + intervalMs) [count, restEnd, firstChange] = [count + 1, time + restMs(octets), undefined];
  }
  return count;
}

test("a short draft is saved in each pause, and also without one", () => {
  assert.equal(versions(2_000, 5_000), 360);
  assert.equal(versions(2_000, 500), 90);
});

test("a large draft is saved rarely", () => {
  assert.equal(versions(2 ** 20, 5_000), 15);
  assert.equal(versions(20 * 2 ** 20, 5_000), 2);
});
