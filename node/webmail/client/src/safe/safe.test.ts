// Tests the parts of the sanitizer that need no browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { lightened } from "./colors";
import { isAllowed, isPlainSelector } from "./css";
import { isLocalImage, rasterType, rasterUrl } from "./raster";
import { findLinks, parseBlocks, unwrap } from "./text";
import { imageSource, linkTarget } from "./urls";

void test("links are absolute and of harmless schemes", () => {
  assert.equal(linkTarget(" https://bank.example@evil.example/a "), "https://evil.example/a");
  assert.equal(linkTarget("www.a.example"), "http://www.a.example/");
  for (const refused of ["java\tscript:x", "data:text/html,x", "blob:http://a/b", "file:///etc", "/jmap/session", ""]) {
    assert.equal(linkTarget(refused), null, refused);
  }
});

void test("only raster images get a URL", () => {
  assert.equal(rasterUrl(new Blob([], { type: "image/svg+xml" })), null);
  assert.ok(isLocalImage(rasterUrl(new Blob([], { type: "image/png" })) ?? ""));
  assert.ok(!isLocalImage("blob:http://a/b") && !isLocalImage("data:image/svg+xml;base64,AAAA"));
  assert.equal(rasterType("application/octet-stream", "A.JPG"), "image/jpeg");
  assert.equal(rasterType("text/html", "a.png"), null);
  assert.equal(imageSource("/mail/logo"), null);
  assert.equal(imageSource("//a.example/b"), "https://a.example/b");
});

void test("declarations neither load nor overlay", () => {
  assert.ok(isAllowed("background-image", "linear-gradient(rgb(0, 0, 0), red)"));
  const refused = [
    ["list-style-image", 'url("x")'],
    ["background-image", '-webkit-image-set("x" 1x)'],
    ["color", "var(--x)"],
    ["--x", "red"],
    ["position", "fixed"],
    ["margin-top", "-10px"],
    ["height", "100vh"],
    ["content", '"x"'],
  ] as const;
  for (const [property, value] of refused) assert.ok(!isAllowed(property, value), property);
});

void test("selectors do not search the document", () => {
  for (const plain of ["u + .a td > b, i", 'div[style*="margin: 16px 0"]', "tr:nth-child(2n + 1)", "a:not(.b)", '[class~="a"]']) {
    assert.ok(isPlainSelector(plain), plain);
  }
  for (const costly of [":has(b)", "a ~ b", ":not(:not(a))", ":is(a b)", ":nth-child(2 of a)", ":host"]) {
    assert.ok(!isPlainSelector(costly), costly);
  }
});

void test("flowed lines join within their quote level", () => {
  assert.deepEqual(parseBlocks("a \nb\n>> c \n> d \n> e\n >f\n-- \ng", { deletesSpace: false }), [
    { level: 0, lines: ["a b"] },
    { level: 2, lines: ["c "] },
    { level: 1, lines: ["d e"] },
    { level: 0, lines: [">f", "-- ", "g"] },
  ]);
  assert.deepEqual(parseBlocks("你 \n好", { deletesSpace: true }), [{ level: 0, lines: ["你好"] }]);
  assert.deepEqual(parseBlocks("> > a \n> > b"), [{ level: 2, lines: ["a ", "b"] }]);
});

void test("only lines within a sentence are joined", () => {
  const long = "This line is as long as those that a mail program breaks by";
  const lines = [long, "itself, too.", "short line", long, "- an item", long, "https://a.example"];
  assert.deepEqual(unwrap({ level: 0, lines }).lines, [`${long} itself, too.`, ...lines.slice(2)]);
});

void test("links leave out the punctuation around them", () => {
  const pieces = findLinks("(see https://a.example/x), https://a.example/y_(z). Or ann@a.example。");
  const targets = pieces.flatMap(({ target }) => target ?? []);
  assert.deepEqual(targets, ["https://a.example/x", "https://a.example/y_(z)", "mailto:ann@a.example"]);
});

void test("dark colours become light and keep their hue", () => {
  assert.equal(lightened("rgb(0, 0, 0)"), "rgb(235, 235, 235)");
  assert.equal(lightened("rgb(0, 0, 255)"), "rgb(169, 169, 255)");
  assert.equal(lightened("rgb(255, 255, 0)"), "rgb(255, 255, 0)");
});
