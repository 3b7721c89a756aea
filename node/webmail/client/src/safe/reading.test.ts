// Tests what the reader keeps of a message: its history, link targets, variables and direction.

import assert from "node:assert/strict";
import { test } from "node:test";
import { essenceOf } from "./quoted";
import { linesOfBlocks, parseBlocks, splitHistory } from "./text";
import { inertTarget, resolve } from "./urls";
import { substitute } from "./variables";

const ASKED = "Hi Bob,\n\nshall we meet on Monday or on Tuesday?\nAnd do we need 40 chairs for the guests?\n\nAnn";
const QUOTED = ASKED.replace(/^/gm, "> ");
const FIELDS = "From: Ann <ann@a.example>\nSent: Friday, 1 January 2027 10:00\nTo: Bob\nSubject: Fair";

/** Returns the text that stays visible. */
function visible(text: string, earlier = ASKED): string {
  const known = { essence: essenceOf(linesOfBlocks(parseBlocks(earlier))), pictures: 0 };
  const { own, footer } = splitHistory(parseBlocks(text), () => [known]);
  return [...own, ...footer].flatMap(({ level, lines }) => lines.map((line) => "> ".repeat(level) + line)).join("\n");
}

void test("history is folded in each program's form", () => {
  const histories = [
    `Ann wrote:\n${QUOTED}`,
    `On Fri, Jan 1, 2027 at 10:00 AM Ann Archer of the sales department <\nann@a.example> wrote:\n\n${QUOTED}`,
    `> Am 01.01.2027 um 10:00 schrieb Ann <ann@a.example>:\n>\n${QUOTED}`,
    `2027年1月1日(金) 10:00 Ann <ann@a.example>:\n${QUOTED}`,
    `-----Original Message-----\n${FIELDS}\n\n${ASKED}`,
    `________________________________\n${FIELDS}\n\nCAUTION: This mail comes from outside.\n\n${ASKED}`,
    `-----Ursprüngliche Nachricht-----\nVon: Ann\nGesendet: Freitag\nAn: Bob\nBetreff: Fair\n\n${ASKED}`,
    `De\u00a0: Ann\nEnvoyé\u00a0: vendredi\nÀ\u00a0: Bob\nObjet\u00a0: Fair\n\n${ASKED}`,
    `发件人： Ann\n发送时间： 2027-01-01 10:00\n收件人： Bob\n主题： Fair\n${ASKED}`,
    "Ann wrote:\n> And do we need 40\n> chairs <https://a.example/chairs> for the guests?",
  ];
  for (const history of histories) assert.equal(visible(`Yes.\n\n${history}`), "Yes.", history);
  assert.equal(visible(`Fine.\n\n${FIELDS}\n\nYes.\n\n${FIELDS}\n\n${ASKED}`, `Yes.\n\n${FIELDS}\n\n${ASKED}`), "Fine.");
  assert.equal(visible(`Yes.\nAnn wrote:\n${QUOTED}\n-- \nBob Baker`), "Yes.\nBob Baker");
  assert.equal(visible(`My answer to this:\n${QUOTED}`), "My answer to this:");
});

void test("answers, changes and forwards are not folded", () => {
  const below = (history: string) => `See below.\n\n${FIELDS}\n\n${history}`;
  const whole = [
    below(ASKED.replace("Tuesday?", "Tuesday?\non Monday")),
    below(ASKED.replace("Tuesday?", "Tuesday? 👍")),
    below(ASKED.replace("40", "45")),
    below(`${ASKED}\nYes.`),
    below("A text that the conversation does not have."),
    `FYI\n\n---------- Forwarded message ---------\n${FIELDS}\n\n${ASKED}`,
    `FYI\n\nBegin forwarded message:\n\n${FIELDS}\n\n${ASKED}`,
    "Hello\n> shall we meet on Monday or on Tuesday?\nMonday.\n> And do we need 40 chairs for the guests?",
    `Ann wrote:\n${QUOTED}`,
  ];
  for (const text of whole) assert.equal(visible(text), text);
});

void test("targets are kept unless they run code", () => {
  for (const kept of ["file://fs01/offer.xlsx", "\\\\fs01\\sales\\a b.xlsx", "C:\\a.txt", "sip:ann@a.example", "webcal://a.example/c"]) {
    assert.equal(inertTarget(kept), kept);
  }
  for (const refused of [" JaVa\tscript:x", "\u0001javascript:x", "vbscript:x", "data:text/html,x", "blob:http://a/b", "/jmap/session", ""]) {
    assert.equal(inertTarget(refused), null, refused);
  }
  assert.equal(resolve("../a?b", "https://a.example/x/y/"), "https://a.example/x/a?b");
  assert.equal(resolve("a.xlsx", "\\\\fs01\\sales\\"), "file://fs01/sales/a.xlsx");
  assert.equal(resolve("#top", "https://a.example/"), "#top");
  assert.equal(resolve("a", "/mail/"), "a");
});

void test("variables become their values, within limits", () => {
  const values: Record<string, string> = { "--a": "red", "--b": "var(--a)", "--loop": "var(--loop) ".repeat(30) };
  const resolved = (css: string) => substitute(css, (name) => values[name]);
  assert.equal(resolved("color:var(--b, blue);top:var(--x)"), "color:red;top:var(--x)");
  assert.equal(resolved("color:var(--x, var(--y, rgb(1, 2, 3)))"), "color:rgb(1, 2, 3)");
  assert.ok(resolved("color:var(--loop)").length < 4_000_000);
});
