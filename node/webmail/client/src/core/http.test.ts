// Tests of the rules for repeating requests, and of splitting large ones.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { RequestError } from "./errors";
import { persist, type RequestOptions } from "./http";
import { setAll } from "./jmap/chunks";
import type { SetArgs } from "./jmap/standard";
import { parseJson, specified } from "./json";
import { start } from "./start";

/** Returns how often a request is sent that first fails with `status`, and whether it succeeds in the end. */
async function attempts(context: TestContext, status: number, request: RequestOptions & { isWrite: boolean; newToken?: string }) {
  const csrfToken = request.newToken ?? start.csrfToken;
  context.mock.method(globalThis, "fetch", () => Promise.resolve(Response.json({ ...start, csrfToken })));
  let count = 0;
  const attempt = () => (++count === 1 ? Promise.reject(new RequestError(status)) : Promise.resolve(true));
  const isDone = await persist(attempt, request.isWrite, request).catch(() => false);
  return [count, isDone];
}

test("read is retried after a lost response", async (context) => {
  assert.deepEqual(await attempts(context, 0, { isWrite: false }), [2, true]);
  assert.deepEqual(await attempts(context, 400, { isWrite: false }), [1, false]);
});

test("write is repeated only if idempotent", async (context) => {
  assert.deepEqual(await attempts(context, 0, { isWrite: true }), [1, false]);
  assert.deepEqual(await attempts(context, 503, { isWrite: true }), [1, false]);
  assert.deepEqual(await attempts(context, 503, { isWrite: true, idempotent: true }), [2, true]);
});

test("refused write is repeated with a new token", async (context) => {
  assert.deepEqual(await attempts(context, 403, { isWrite: true }), [1, false]);
  assert.deepEqual(await attempts(context, 403, { isWrite: true, newToken: "new" }), [2, true]);
});

test("large set is split and chains its states", async (context) => {
  const sent: unknown[] = [];
  context.mock.method(globalThis, "fetch", (_: unknown, { body }: { body: string }) => {
    const [[name, args, id]] = specified<{ methodCalls: [[string, SetArgs<unknown>, string]] }>(parseJson(body)).methodCalls;
    sent.push([args.ifInState, args.destroy?.length]);
    return Promise.resolve(Response.json({ methodResponses: [[name, { newState: `s${sent.length}`, destroyed: args.destroy }, id]] }));
  });
  const destroy = Array.from({ length: 1001 }, (_, at) => `E${at}`);
  const result = await setAll("Email/set", { accountId: "A1", ifInState: "s0", destroy });
  assert.deepEqual(sent, [["s0", 500], ["s1", 500], ["s2", 1]]);
  assert.deepEqual([result.newState, result.destroyed], ["s3", destroy]);
});
