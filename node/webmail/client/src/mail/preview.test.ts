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

test("a preview keeps the writer's words", () => {
  for (const text of ["On 3 May Tom wrote: we accept.", "Thanks, Ann Miller", "[urgent] a -- b", "می\u200cروم"]) assert.equal(shown(text), text);
});
