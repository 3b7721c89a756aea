// Tests of the list's window on the results, and of its scrolling.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Results, displacement, withChanges, withPage } from "./results";
import { MAX_HEIGHT, offsetAfter, offsetAt, scrollTopAt } from "./scrolling";

const results = (start: number, ids: string, total: number, isTotalKnown = true, state = "1"): Results => ({ start, ids: [...ids], total, isTotalKnown, state });
const page = (position: number, ids: string, total?: number, queryState = "1") => ({ position, ids: [...ids], total, queryState });
const changes = (removed: string, added: Record<string, number>, total?: number) => ({
  removed: [...removed],
  added: Object.entries(added).map(([id, index]) => ({ id, index })),
  newQueryState: "2",
  total,
});

test("a page joins only adjacent results of its state", () => {
  assert.deepEqual(withPage(results(0, "abc", 9), page(2, "cde", 9), 3), results(0, "abcde", 9));
  assert.deepEqual(withPage(results(3, "def", 9), page(1, "bcd", 9), 3), results(1, "bcdef", 9));
  assert.deepEqual(withPage(results(0, "abc", 9), page(4, "efg", 9), 3), results(4, "efg", 9));
  assert.deepEqual(withPage(results(0, "abc", 9), page(2, "cde", 9, "2"), 3), results(2, "cde", 9, true, "2"));
});

test("an uncounted list grows until a short page", () => {
  const first = withPage(undefined, page(0, "abc"), 3);
  assert.deepEqual(first, results(0, "abc", 4, false));
  assert.deepEqual(withPage(first, page(3, "d"), 3), results(0, "abcd", 4));
});

test("a page behind the end shortens the list", () => {
  assert.deepEqual(withPage(results(50, "abc", 60), page(50, "", 7, "2"), 3), results(7, "", 7, true, "2"));
});

test("changes apply where the positions are certain", () => {
  assert.deepEqual(withChanges(results(0, "abc", 9), changes("bz", { n: 0, m: 8 }, 9)), results(0, "nac", 9, true, "2"));
  assert.deepEqual(withChanges(results(5, "abc", 9), changes("b", { n: 0, m: 7 }, 10)), results(6, "amc", 10, true, "2"));
  assert.deepEqual(withChanges(results(0, "ab", 2), changes("", { n: 2 })), results(0, "abn", 3, true, "2"));
  assert.equal(withChanges(results(5, "abc", 9), changes("z", {}, 8)), undefined);
});

test("the screen follows the first row that stays", () => {
  assert.equal(displacement(results(5, "abc", 9), results(7, "bc", 9), 5, 3), 1);
  assert.equal(displacement(results(5, "abc", 9), results(5, "xyz", 9), 5, 3), 0);
});

test("the scroll bar reaches all of a million rows", () => {
  const heights = { full: 72_000_000, screen: 700 };
  assert.equal(offsetAt(0, heights), 0);
  assert.equal(offsetAt(MAX_HEIGHT - 700, heights), heights.full - 700);
  for (const offset of [0, 50_000, 1_000_000, 36_000_000, heights.full - 700]) {
    assert.ok(Math.abs(offsetAt(scrollTopAt(offset, heights), heights) - offset) < 20, String(offset));
  }
});

test("a wheel moves a long list by its own distance", () => {
  const heights = { full: 72_000_000, screen: 700 };
  assert.equal(offsetAfter(36_000_000, 2_000_000, 2_000_120, heights), 36_000_120);
  assert.equal(offsetAfter(36_000_000, 2_000_000, 3_000_000, heights), offsetAt(3_000_000, heights));
  assert.equal(offsetAfter(5_000, 100, 0, heights), 0);
});
