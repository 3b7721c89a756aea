// Formats in several regions, the user's settings, and typed dates.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { chosenClock, chosenDateOrder, chosenWeekStart, firstWeekday, formatDateTime, formatDigits, formatListDate, formatSize, formatTime } from "./format";
import { setBrowserLanguages } from "./region";
import { parseClock, parseDay, parseLocal } from "./typed_time";
import { chosenZone, dayAt } from "./zone";

const EVENING = Date.parse("2027-03-04T19:13:00Z");

/** The settings are reset before they would be stored. */
function using(context: TestContext, check: () => void): void {
  context.after(() => setBrowserLanguages([]));
  chosenZone.value = "Etc/UTC";
  try {
    check();
  } finally {
    chosenZone.value = "";
    chosenClock.value = chosenDateOrder.value = chosenWeekStart.value = "auto";
  }
}

const shown = () => [formatTime(EVENING), formatListDate(EVENING, new Date(EVENING + 864e5)), formatDigits(EVENING), firstWeekday(), formatSize(1536)].join("|").replace(/\s/g, " ");

test("formats follow the region, and names the texts", (context) => using(context, () => {
  const expected = {
    "de": "19:13|4 Mar|04.03.2027|1|1,5 KB",
    "fr-FR,en-US": "19:13|4 Mar|04/03/2027|1|1,5 KB",
    "en,en-GB": "19:13|4 Mar|04/03/2027|1|1.5 KB",
    "en-US@posix": "7:13 PM|Mar 4|03/04/2027|0|1.5 KB",
    "ja": "19:13|Mar 4|2027/03/04|0|1.5 KB",
    "th-TH": "19:13|4 Mar|04/03/2027|0|1.5 KB",
    "bg": "19:13|4 Mar|04.03.2027|1|1,5 KB",
  };
  for (const [tags, text] of Object.entries(expected)) {
    setBrowserLanguages(tags.split(","));
    assert.equal(shown(), text, tags);
  }
}));

test("settings override the region", (context) => using(context, () => {
  chosenClock.value = "24";
  chosenDateOrder.value = "dmy";
  chosenWeekStart.value = 6;
  assert.equal(shown(), "19:13|4 Mar|04/03/2027|6|1.5 KB");
  chosenDateOrder.value = "ymd";
  assert.equal(formatDigits(EVENING), "2027-03-04");
}));

test("days begin in the chosen zone", (context) => using(context, () => {
  chosenZone.value = "Asia/Tokyo";
  assert.match(formatDateTime(EVENING), /Mar 5, 2027.*4:13\sAM/);
  assert.equal(formatListDate(EVENING - 5 * 3_600_000, new Date(EVENING)), "Mar 4");
  assert.equal(dayAt(new Date(EVENING), 1, 8).toISOString(), "2027-03-05T23:00:00.000Z");
  chosenZone.value = "Mars/Olympus";
  assert.notEqual(formatTime(EVENING), "");
}));

test("dates and times are read as people type them", (context) => using(context, () => {
  assert.deepEqual(["3/4/27", "2027-03-04", "3/4", "13/4/2027", "3/4/202"].map((text) => parseDay(text, "2027")), ["2027-03-04", "2027-03-04", "2027-03-04", undefined, undefined]);
  setBrowserLanguages(["de"]);
  assert.deepEqual(["4.3.", "04.03.2027", "30.2.2027"].map((text) => parseDay(text, "2027")), ["2027-03-04", "2027-03-04", undefined]);
  assert.deepEqual(["9", "14", "930", "19.30", "7:30 pm", "12am", "19h"].map(parseClock), ["09:00", "14:00", "09:30", "19:30", "19:30", "00:00", "19:00"]);
  assert.deepEqual(["24:00", "9:3", "9:", "13 pm", "soon"].map(parseClock), Array(5).fill(undefined));
  assert.deepEqual(["04.03.2027 19:13", "2027-03-04T19:13"].map(parseLocal), Array(2).fill("2027-03-04T19:13:00"));
}));
