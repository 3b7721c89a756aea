// Tests of the design system's calculations.

import assert from "node:assert/strict";
import { test } from "node:test";
import { initialsOf } from "./initials";
import { place } from "./placement";

test("initials exist for any name", () => {
  assert.equal(initialsOf("Ann de Archer (Sales)", "a@example.test"), "AA");
  assert.equal(initialsOf(null, "bob.baker@example.test"), "BB");
  assert.equal(initialsOf("王 小明", "w@example.test"), "王");
  assert.equal(initialsOf("🎉", "news@example.test"), "N");
  assert.equal(initialsOf("", ""), "?");
});

test("popover stays inside the window", () => {
  const window = { width: 1000, height: 600 };
  const size = { width: 200, height: 300 };
  assert.deepEqual(place({ x: 100, y: 10, width: 30, height: 30 }, size, window), { left: 100, top: 44 });
  assert.deepEqual(place({ x: 960, y: 560, width: 30, height: 30 }, size, window), { left: 790, top: 256 });
  assert.deepEqual(place({ x: 100, y: 295, width: 30, height: 200 }, size, window), { left: 134, top: 292 });
});
