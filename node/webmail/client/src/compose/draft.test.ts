// Tests of a draft's states against a server that fails. `STERNA_SEED` repeats one of the random runs.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Content } from "./content";
import { type Outcome, dispatch } from "./delivery";
import { Draft } from "./draft";
import { type Fault, type Server, pass, startServer } from "./failing-server";
import { readCopy } from "./local";
import { type Missing, joinFields } from "./missing";
import { newHistory } from "./versions";

const SAVING = /"Email\/set".*"create"/;
const SUBMITTING = /"EmailSubmission\/set"/;
const LOSSES: Fault[] = ["dropped", "unanswered", "timeout", "late", "busy"];
/** Longer than all timeouts and retries of one action. */
const SETTLED_MS = 600_000;

const named = (...users: string[]) => users.map((user) => ({ name: null, email: `${user}@x.test` }));

const EMPTY: Content = {
  identityId: "i", from: { name: null, email: "ann@x.test" }, to: named("bob"), cc: [], bcc: [], replyTo: [], subject: "Plan",
  isPlain: true, body: "", parts: [], inReplyTo: [], references: [], answered: null, sharedDraft: null,
};
const MISSING: Missing = { origin: { is: "draft", message: { accountId: "", emailId: "e" } }, assumed: EMPTY, isAddressed: false, isSigned: false };

function written(body: string, missing?: Missing): Draft {
  const draft = new Draft(EMPTY, newHistory(), missing);
  draft.change({ body });
  return draft;
}

/** Opens the saved draft as a second tab does. */
function reopened(server: Server): Draft {
  const [email] = server.emails;
  return new Draft({ ...EMPTY, body: email?.bodyValues.text.value ?? "" }, newHistory(email));
}

/** Returns the problem, or else the kind of the outcome. */
async function sent(draft: Draft): Promise<string> {
  const [outcome] = await Promise.all([dispatch(draft, null), pass(SETTLED_MS)]);
  return outcome.is === "returned" ? outcome.problem : outcome.is;
}

const localText = async (draft: Draft) => (await readCopy(draft.history.key))?.content.body;

test("a failed saving is repeated, and leaves one draft", async () => {
  for (const fault of ["dropped", "unanswered", "timeout", "busy", "refused"] as const) {
    const server = startServer();
    server.failOnce(SAVING, fault);
    const draft = written("text");
    await pass(2100);
    assert.deepEqual([draft.state.value.saved, await localText(draft)], ["behind", "text"], fault);
    await pass(SETTLED_MS);
    assert.deepEqual([draft.state.value.saved, await localText(draft), server.textsIn("drafts")], ["current", undefined, ["text"]], fault);
  }
});

test("a draft that is loading is kept only in the browser", async () => {
  const server = startServer();
  const draft = written("typed", MISSING);
  await pass(SETTLED_MS);
  draft.step("loadFailed");
  assert.match(await sent(draft), /could not be loaded/);
  assert.deepEqual([server.emails, (await readCopy(draft.history.key))?.missing?.origin.is], [[], "draft"]);
  draft.step("loaded");
  await pass(SETTLED_MS);
  assert.deepEqual(server.textsIn("drafts"), ["typed"]);
});

test("loaded fields keep the user's changes", () => {
  const missing = { ...MISSING, origin: { is: "new" }, assumed: { ...EMPTY, to: named("bob", "eve", "me") } } as const;
  const joined = joinFields(missing, { ...EMPTY, to: named("bob", "me", "joe") }, { ...EMPTY, to: named("bob", "eve"), cc: named("kim"), subject: "Re: Plan" });
  assert.deepEqual(joined, { to: named("bob", "joe"), cc: named("kim"), bcc: [], subject: "Re: Plan" });
});

test("a message leaves once, whatever becomes of its request", async () => {
  for (const fault of LOSSES) {
    const server = startServer();
    server.failOnce(SUBMITTING, fault);
    assert.equal(await sent(written("text")), "sent", fault);
    assert.deepEqual([server.delivered, server.textsIn("sent"), server.textsIn("drafts")], [["text"], ["text"], []], fault);
  }
});

test("Send finds a message that the server has not confirmed", async () => {
  const server = startServer();
  let attempts = 0;
  server.fault = (request) => (SUBMITTING.test(request) ? (++attempts < 6 ? "dropped" : "unanswered") : undefined);
  const draft = written("text");
  assert.match(await sent(draft), /Press Send again/);
  // The editor adjusts the text when its window returns.
  draft.amend({ body: "text\n" });
  assert.deepEqual([await sent(draft), server.delivered], ["sent", ["text"]]);
});

test("a refused message returns to its writer", async () => {
  const server = startServer();
  server.failOnce(SUBMITTING, "refused");
  const draft = written("text");
  assert.match(await sent(draft), /was not sent.*sending limit/);
  assert.deepEqual([draft.state.value.phase, server.delivered, server.textsIn("drafts")], ["writing", [], ["text"]]);
});

test("offline, a message waits and can be taken back", async () => {
  const server = startServer();
  server.isOffline = true;
  const kept = written("kept");
  const recalled = written("recalled");
  await pass(3000);
  const outcomes = Promise.all([dispatch(kept, null), dispatch(recalled, null)]);
  await pass(SETTLED_MS);
  assert.deepEqual([kept.state.value.phase, await localText(kept)], ["preparing", "kept"]);
  recalled.step("recall");
  assert.equal(recalled.state.value.phase, "writing");
  server.isOffline = false;
  await pass(SETTLED_MS);
  assert.deepEqual([(await outcomes).map(({ is }) => is), server.delivered, server.textsIn("drafts")], [["sent", "recalled"], ["kept"], ["recalled"]]);
});

test("after Undo, a failed request is not repeated", async () => {
  const server = startServer();
  const draft = written("text");
  server.failOnce(SUBMITTING, "dropped", () => draft.step("recall"));
  assert.match(await sent(draft), /may have got the message/);
  assert.deepEqual(server.delivered, []);
});

test("a stale state is read again", async () => {
  const server = startServer();
  assert.deepEqual(await Promise.all([dispatch(written("one"), null).then(({ is }) => is), sent(written("two"))]), ["sent", "sent"]);
  assert.deepEqual(server.delivered, ["one", "two"]);
});

test("two tabs that send at once send one message", async () => {
  const server = startServer();
  const first = written("text");
  await pass(SETTLED_MS);
  const [, second] = await Promise.all([dispatch(first, null), sent(reopened(server))]);
  assert.match(second, /already been sent/);
  assert.deepEqual(server.delivered, ["text"]);
});

test("two tabs that change a draft keep both texts", async () => {
  const server = startServer();
  const first = written("text");
  await pass(SETTLED_MS);
  reopened(server).change({ body: "second" });
  first.change({ body: "first" });
  await pass(SETTLED_MS);
  assert.deepEqual(server.textsIn("drafts").sort(), ["first", "second"]);
});

test("after a takeover, the writer decides on an unconfirmed message", async () => {
  const server = startServer();
  server.failOnce(SUBMITTING, "unanswered", () => void setTimeout(server.standby(), 1));
  const draft = written("text");
  assert.match(await sent(draft), /may have been sent before/);
  assert.deepEqual(server.delivered, ["text"]);
  assert.equal(await sent(draft), "sent");
  assert.deepEqual(server.delivered, ["text", "text"]);
});

test("a sent draft that a takeover brings back is questioned", async () => {
  const server = startServer();
  const draft = written("text");
  await pass(SETTLED_MS);
  const takeOver = server.standby();
  assert.equal(await sent(draft), "sent");
  takeOver();
  assert.match(await sent(reopened(server)), /may have been sent before/);
  assert.deepEqual(server.delivered, ["text"]);
});

/** Returns a generator of whole numbers below a limit (Park and Miller). */
function generator(seed: number): (limit: number) => number {
  let state = seed;
  return (limit) => (state = (state * 48_271) % 2_147_483_647) % limit;
}

/** A user types, closes, sends, takes back and reloads while requests fail, and obeys each warning of a double. */
async function runAtRandom(seed: number): Promise<void> {
  const random = generator(seed);
  // The backoffs have jitter.
  Math.random = () => random(1000) / 1000;
  const server = startServer();
  let takeOver = server.standby();
  server.fault = (request) => {
    if (!SUBMITTING.test(request)) return [...LOSSES, "refused" as const][random(24)];
    if (random(3) === 0) setTimeout(server.standby(), random(2000));
    return [...LOSSES, "refused" as const][random(7)];
  };
  let text = "0";
  let draft = written(text);
  let last: Outcome | undefined;
  const isWarned = () => draft.warnings.size > 0;
  for (let step = 1; step <= 40 && last?.is !== "sent"; step += 1) {
    const isShown = draft.isShown.value;
    const actions = [
      () => isShown && draft.change({ body: (text += ` ${step}`) }),
      () => isShown && draft.change({ body: (text += ` ${step}`) }),
      () => isShown && !isWarned() && void dispatch(draft, null).then((outcome) => (last = outcome.is === "recalled" ? last : outcome)),
      () => draft.step("recall"),
      () => draft.step(isShown ? "close" : "reopen"),
      () => void draft.save(),
      () => (server.isOffline = random(3) === 0),
      () => (takeOver = server.standby()),
      () => random(3) === 0 && takeOver(),
      async () => {
        const copy = isShown && !isWarned() ? await readCopy(draft.history.key) : undefined;
        if (!copy) return;
        // Its requests that are under way still arrive.
        draft.step("finish");
        draft = new Draft(copy.content, copy.history);
        draft.touch();
      },
    ];
    await Promise.resolve(actions[random(actions.length)]?.());
    await pass([0, 25, 70, 500, 3000, 70_000][random(6)] ?? 0);
    assert.equal(draft.content.value.body, text);
    if (draft.isChanged.value) assert.equal(await localText(draft), text, "the browser lacks unsaved text");
  }
  server.fault = () => undefined;
  server.isOffline = false;
  await pass(SETTLED_MS);
  await Promise.all([draft.check(), pass(SETTLED_MS)]);
  assert.ok(server.delivered.length <= 1, "it was sent twice");
  if (last?.is === "sent") assert.deepEqual(server.delivered, [text]);
  else assert.ok([...server.textsIn("drafts"), ...server.delivered].includes(text), "the text is lost");
  draft.step("finish");
}

test("no text is lost, and no message is sent twice", async () => {
  const given = Number(process.env.STERNA_SEED);
  for (const seed of given ? [given] : Array.from({ length: 100 }, (_, at) => 7919 * (at + 1))) {
    await runAtRandom(seed).catch((cause: unknown) => Promise.reject(new Error(`repeat with STERNA_SEED=${seed}`, { cause })));
  }
});
