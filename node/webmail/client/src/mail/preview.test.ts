// Tests of what a preview leaves out.

import assert from "node:assert/strict";
import { test } from "node:test";
import { previewOf } from "./preview";

const shown = (preview: string) => previewOf({ preview, to: [{ name: "Ann Miller", email: "ann@example.org" }] });

test("a preview leaves out what programs add", () => {
  assert.equal(shown("On Monday, yes. On Thu, Dec 31, 2026, 4:50 AM, Ann Miller <ann@example.org> wrote:"), "On Monday, yes.");
  assert.equal(shown("On 1 May, ann@example.org wrote: Below the quote."), "Below the quote.");
  assert.equal(shown("好的，收到 Ann Miller <ann@example.org> 于 2026年12月31日 11:50 写道："), "好的，收到");
  assert.equal(shown("好的 在 2026年12月31日 11:50，张三 写道："), "好的");
  assert.equal(shown("For you. ---------- Forwarded message ---------- From: Tom"), "For you.");
  assert.equal(shown("---------- 转发的邮件 ---------- 发件人：Tom"), "发件人：Tom");
  assert.equal(shown("[image: Logo] Sale \u200c \u034f\u200c ===== now [image.png] [cid:a"), "Sale now");
});

test("a preview leaves out the line above a quote in any language", () => {
  for (const line of [
    "Am Mo., 4. Jan. 2027 um 09:05 Uhr schrieb Ann Miller <ann@example.org>:",
    "Am 04.01.27 um 09:05 schrieb Ann Miller:",
    "Am Montag, 4. Januar 2027, 09:05:17 MEZ hat Ann <ann@example.org> Folgendes geschrieben:",
    "Le lun. 4 janv. 2027 à 09:05, Ann Miller <ann@example.org> a écrit :",
    "El lun, 4 ene 2027 a las 9:05, Ann Miller (<ann@example.org>) escribió:",
    "Em seg., 4 de jan. de 2027 às 09:05, Ann Miller <ann@example.org> escreveu:",
    "Il giorno lun 4 gen 2027 alle ore 09:05 Ann Miller <ann@example.org> ha scritto:",
    "пн, 4 янв. 2027 г. в 09:05, Ann Miller <ann@example.org>:",
    "2027年1月4日(月) 9:05 Ann Miller <ann@example.org>:",
    "-----Ursprüngliche Nachricht----- Von: Ann Miller",
    "---------- Message transféré --------- De : Ann Miller",
  ]) assert.equal(shown(`Gut, danke! Tom ${line}`), "Gut, danke! Tom", line);
});

test("a preview keeps the writer's words", () => {
  for (const text of ["On 3 May Tom wrote: we accept.", "Thanks, Ann Miller", "Am 4.1.2027 um 9:05 mit Ann Miller: Budget", "--- Agenda --- first the budget", "[urgent] a -- b", "می\u200cروم"]) assert.equal(shown(text), text);
});
