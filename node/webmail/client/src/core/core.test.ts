// Tests of the parts of the core that need no browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { errorText, RequestError, SetFailure } from "./errors";
import { formatDateTime, formatListDate, formatRelative, formatSize } from "./format";
import { isolate, plural, showLanguage, t } from "./i18n";
import { checkSet } from "./jmap/batch";
import { downloadUrl } from "./jmap/blobs";
import { capabilitiesFor } from "./jmap/capabilities";
import { parseEvents } from "./jmap/event_stream";
import { normalize, strokeOf } from "./keys";
import { href, parseRoute } from "./router";
import { backOff, backoffMs, retryNow } from "./wait";

test("route survives any text in its parts", () => {
  const text = "a/b?c#d%e&f=g+ 中";
  const { path, query } = parseRoute(href(["mail", text], { q: text, absent: undefined }));
  assert.deepEqual(path, ["mail", text]);
  assert.deepEqual([...query], [["q", text]]);
  assert.deepEqual(parseRoute("#/%zz").path, ["%zz"]);
  assert.equal(parseRoute("#/compose?mailto=a?subject=b").query.get("mailto"), "a?subject=b");
});

test("keystrokes match on other layouts", () => {
  const none = { code: "", ctrlKey: false, metaKey: false, altKey: false, shiftKey: false };
  assert.equal(strokeOf({ ...none, key: "E" }), "e", "Caps Lock");
  assert.equal(strokeOf({ ...none, key: "I", shiftKey: true }), normalize("Shift+I"));
  assert.equal(strokeOf({ ...none, key: "#", shiftKey: true }), "#");
  assert.equal(strokeOf({ ...none, key: "#", ctrlKey: true, altKey: true }, true), "#", "AltGr");
  assert.equal(strokeOf({ ...none, key: "у", code: "KeyE" }), "e", "Cyrillic");
  assert.equal(strokeOf({ ...none, key: "A", metaKey: true, shiftKey: true }), normalize("Mod+Shift+A"));
  assert.equal(strokeOf({ ...none, key: "ArrowLeft", altKey: true }), "Alt+ArrowLeft");
});

test("event stream may be cut anywhere", () => {
  const text = ': connected\n\nevent: state\nid: x\ndata: {"a":"b: c"}\n\nevent: ping\ndata: {}\n\n';
  for (let cut = 0; cut <= text.length; cut++) {
    const first = parseEvents(text.slice(0, cut));
    const events = [...first.events, ...parseEvents(first.rest + text.slice(cut)).events];
    assert.deepEqual(events, [{}, { event: "state", id: "x", data: '{"a":"b: c"}' }, { event: "ping", data: "{}" }]);
  }
});

test("request names only the capabilities it needs", () => {
  const names = (...methods: string[]) => capabilitiesFor(methods).map((name) => name.replace("urn:ietf:params:jmap:", ""));
  assert.deepEqual(names("Email/set", "EmailSubmission/set"), ["core", "mail", "submission"]);
  assert.deepEqual(names("CalendarEvent/parse"), ["core", "calendars", "calendars:parse"]);
  assert.deepEqual(names("PushSubscription/get"), ["core"]);
});

test("file name cannot leave its download path", () => {
  for (const name of ["..", "../../api", "a?b#c", "\ud800", ""]) {
    const { pathname, searchParams } = new URL(downloadUrl("A1", "B1", name, "image/svg+xml"), "https://example.test");
    assert.equal(pathname, "/jmap/download");
    assert.equal(searchParams.get("type"), "image/svg+xml");
  }
});

test("only a refusal is certain to change nothing", () => {
  assert.deepEqual([0, 400, 413, 502].map((status) => new RequestError(status).isUncertain), [true, false, false, true]);
  assert.equal(RequestError.of(502, "<html>").detail, "");
  assert.throws(() => checkSet({ notUpdated: { a: { type: "forbidden" } } }), SetFailure);
  assert.equal(errorText(new TypeError("x is undefined")), "Something went wrong.");
});

test("failure of another site is not blamed on the server", () => {
  assert.match(errorText(RequestError.of(502, '{"detail":"no answer"}')), /^The other site/);
  assert.match(errorText(RequestError.of(502, "<html>")), /^The server cannot be reached/);
});

test("backoff is limited, and can be ended", async () => {
  assert.ok(backoffMs(1) <= 250 && backoffMs(5000) >= 6000 && backoffMs(5000) <= 8000);
  const controller = new AbortController();
  const aborted = backOff(3_600_000, controller.signal);
  controller.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  const woken = backOff(3_600_000);
  retryNow();
  await woken;
});

test("a catalogue has its own plural forms, and English fills its gaps", (context) => {
  showLanguage("pl", {
    "{count} files": { one: "jeden plik", few: "{count} pliki", many: "{count} plików", other: "" },
    "{count} days": { one: "", few: "", many: "", other: "{count} dnia" },
    Undo: "Cofnij",
    "Empty|folder": "",
  });
  context.after(() => showLanguage("en"));
  assert.deepEqual([1, 3, 5, 22].map((count) => plural(count, "{count} file", "{count} files")), ["jeden plik", "3 pliki", "5 plików", "22 pliki"]);
  assert.equal(plural(3, "{count} day", "{count} days"), "3 dnia");
  assert.deepEqual([1, 3].map((count) => plural(count, "{count} week", "{count} weeks")), ["1 week", "3 weeks"]);
  assert.deepEqual([t("Undo"), t("Empty|folder"), t("Missing")], ["Cofnij", "Empty", "Missing"]);
});

test("values are never read as placeholders", () => {
  assert.equal(t("{a} and {b}|context", { a: "{b}", b: "$&" }), "{b} and $&");
  assert.equal(plural(1, "{count} file", "{count} files"), "1 file");
  assert.equal(plural(1200, "{count} file", "{count} files"), "1,200 files");
  assert.equal(isolate("a\u2069\u202eb"), "\u2068ab\u2069");
});

test("formats follow the language", (context) => {
  const now = new Date(2020, 5, 15, 12);
  assert.equal(formatListDate(new Date(2020, 2, 3), now), "Mar 3");
  assert.equal(formatRelative(new Date(2020, 5, 15, 9), now), "3 hours ago");
  assert.equal(formatDateTime("no date"), "");
  assert.deepEqual([0, 1536, 1023 * 1024].map(formatSize), ["0 B", "1.5 KB", "1 MB"]);
  showLanguage("zh", { Undo: "撤销" });
  context.after(() => showLanguage("en"));
  assert.equal(formatListDate(new Date(2020, 2, 3), now), "3月3日");
  assert.equal(t("Undo"), "撤销");
});
