// The writes of an action. Each step changes a batch of messages, and returns the step that takes that back.

import { type Patch, type SetError, SetFailure, call, getAll, setAll } from "../core";
import { type Edit, type Message, STATE_PROPERTIES, edited, effective, exists, flagsOf, foldersOf, isIn, patchOf, reversal } from "./message";
import type { MailStore } from "./store";

export interface Outcome {
  /** The number of messages that have changed. */
  count: number;
  undo?: Step;
  /** Why some messages have not changed. */
  error?: unknown;
}

export interface Step {
  size: number;
  run(): Promise<Outcome>;
  /** Set as soon as the step has shown its result, if it can be taken back before it has ended. */
  undo?: Step;
}

type Plan = (message: Message) => Edit | undefined;

interface Done {
  before: Message;
  edit: Edit;
}

/** Returns the first refusal. A message that no longer exists needs no change. */
function failureOf(refusals: Record<string, SetError>): SetFailure | undefined {
  const refusal = Object.values(refusals).find(({ type }) => type !== "notFound");
  return refusal && new SetFailure(refusal.type, refusal.description);
}

/** Leaves out the keywords that the user may not change, for which the server would refuse the whole edit. */
function permitted(store: MailStore, message: Message, edit: Edit): Edit {
  const folders = [...foldersOf(message), ...foldersOf(edited(message, edit))];
  const rights = folders.flatMap((id) => store.mailboxesById.peek().get(id)?.myRights ?? []);
  const mayChange = (keyword: string) => rights.every((one) => (keyword === "$seen" ? one.maySetSeen : one.maySetKeywords));
  return { ...edit, keywords: Object.fromEntries(Object.entries(edit.keywords ?? {}).filter(([keyword]) => mayChange(keyword))) };
}

function planned(store: MailStore, messages: readonly Message[], plan: Plan): Done[] {
  return messages.filter(exists).flatMap((before) => {
    const wanted = plan(before);
    const edit = wanted && effective(before, permitted(store, before, wanted));
    return edit ? [{ before, edit }] : [];
  });
}

const editsOf = (all: readonly Done[]) => new Map(all.map(({ before, edit }) => [before.id, edit]));
const stays = ({ before, edit }: Done): boolean => exists(edited(before, edit));

/** Returns a patch after which a moved message has exactly its new folders, wherever another client has put it. */
function exactPatch({ before, edit }: Done): Patch {
  const hasMoved = Object.keys(edit.mailboxIds ?? {}).length > 0;
  return hasMoved ? { ...patchOf({ keywords: edit.keywords ?? {} }), mailboxIds: edited(before, edit).mailboxIds } : patchOf(edit);
}

/** Shows the edits at once, and sends them. Those that the server refuses vanish again. */
async function send(store: MailStore, all: readonly Done[], patch = ({ edit }: Done): Patch => patchOf(edit)): Promise<{ done: Done[]; error: unknown }> {
  if (all.length === 0) return { done: [], error: undefined };
  const update = Object.fromEntries(all.filter(stays).map((one) => [one.before.id, patch(one)]));
  const destroy = all.filter((one) => !stays(one)).map(({ before }) => before.id);
  const edits = editsOf(all);
  const withdraw = store.assume(edits);
  try {
    const result = await store.write(() => setAll("Email/set", { accountId: store.accountId, update, destroy }, { idempotent: true }));
    const refusals = { ...result.notUpdated, ...result.notDestroyed };
    for (const id of Object.keys(refusals)) edits.delete(id);
    store.changed();
    return { done: all.filter(({ before }) => edits.has(before.id)), error: failureOf(refusals) };
  } catch (error) {
    withdraw();
    throw error;
  } finally {
    void store.sync().then(withdraw);
  }
}

/** Returns the step that takes edits back. It needs no answer from the server before it shows its result. */
function undoStep(store: MailStore, done: readonly Done[]): Step {
  const byId = new Map(done.map((one) => [one.before.id, one]));
  const back: Plan = (now) => {
    const one = byId.get(now.id);
    return one && reversal(one.before, one.edit, now);
  };
  const run = async (): Promise<Outcome> => {
    const { done: undone, error } = await send(store, planned(store, await store.read([...byId.keys()]), back), exactPatch);
    return { count: undone.length, error };
  };
  return { size: byId.size, run };
}

/** Reads messages from the server, and meanwhile shows what the plan does to those that the page has. */
async function readFresh(store: MailStore, ids: readonly string[], plan: Plan): Promise<Message[]> {
  const withdraw = store.assume(editsOf(planned(store, ids.flatMap((id) => store.message(id) ?? []), plan)));
  // The earlier edits must have arrived, because those that are shown are not laid over the answer.
  const read = store.write(() => getAll("Email/get", { accountId: store.accountId, ids, properties: STATE_PROPERTIES }));
  return (await read.finally(withdraw)).list;
}

/** Returns the step that edits messages. With `isFresh`, the plan sees what the server has now. */
export function editStep(store: MailStore, ids: readonly string[], plan: Plan, isFresh = false): Step {
  const step: Step = {
    size: ids.length,
    async run() {
      const edits = planned(store, await (isFresh ? readFresh(store, ids, plan) : store.read(ids)), plan);
      step.undo = undoStep(store, edits);
      const { done, error } = await send(store, edits);
      return { count: done.length, error, undo: undoStep(store, done) };
    },
  };
  return step;
}

/** The folders that a message enters in another account, and those that it leaves in its own. */
interface Passage {
  enters: readonly string[];
  leaves: readonly string[];
}

/** What a message has become in the other account, and the folders that it has gained there. */
interface Arrival {
  id: string;
  gained: readonly string[];
}

/** Copies messages to another account. One that the account has already only enters the folders. */
async function copy(from: MailStore, to: MailStore, entering: ReadonlyMap<string, readonly string[]>) {
  const create = Object.fromEntries([...entering].map(([id, enters]) => [id, { id, mailboxIds: flagsOf(enters, true) }]));
  // The server answers a repeated copy with `alreadyExists`.
  const result = await to.write(() => call("Email/copy", { fromAccountId: from.accountId, accountId: to.accountId, create }, { idempotent: true }));
  const arrivals = new Map<string, Arrival>();
  for (const [id, created] of Object.entries(result.created ?? {})) arrivals.set(id, { id: created.id, gained: entering.get(id) ?? [] });
  const refusals = Object.entries(result.notCreated ?? {});
  const originals = new Map(refusals.flatMap(([id, { existingId }]) => (existingId === undefined ? [] : [[existingId, id]])));
  const entersOf = ({ id }: Message) => entering.get(originals.get(id) ?? "") ?? [];
  const existing = await to.read([...originals.keys()], true);
  const { done, error } = await send(to, planned(to, existing, (message) => ({ mailboxIds: flagsOf(entersOf(message), true) })));
  const changed = new Set(done.map(({ before }) => before.id));
  for (const message of existing) {
    const gained = entersOf(message).filter((id) => !isIn(message, id));
    if (gained.length === 0 || changed.has(message.id)) arrivals.set(originals.get(message.id) ?? "", { id: message.id, gained });
  }
  void to.sync();
  return { arrivals, error: failureOf(Object.fromEntries(refusals.filter(([, one]) => one.existingId === undefined))) ?? error };
}

/** Moves messages to another account. Each leaves its folders only after it has arrived. */
async function transfer(from: MailStore, to: MailStore, messages: readonly Message[], passages: ReadonlyMap<string, Passage>): Promise<Outcome> {
  const leaving = (id: string): Edit => ({ mailboxIds: flagsOf(passages.get(id)?.leaves ?? [], false) });
  const withdraw = from.assume(new Map([...passages.keys()].map((id) => [id, leaving(id)])));
  // Taking back a copy needs no copy in return.
  const entering = new Map([...passages].flatMap(([id, { enters }]) => (enters.length > 0 ? [[id, enters]] : [])));
  const copied = entering.size > 0 ? await copy(from, to, entering).finally(withdraw) : void withdraw();
  const arrived = messages.filter(({ id }) => passages.has(id) && (!entering.has(id) || copied?.arrivals.has(id)));
  const { error } = await send(from, planned(from, arrived, ({ id }) => leaving(id)));
  const returns = new Map<string, Passage>();
  for (const [original, { id, gained }] of copied?.arrivals ?? []) returns.set(id, { enters: passages.get(original)?.leaves ?? [], leaves: gained });
  const undo = transferStep(to, from, [...returns.keys()], ({ id }) => returns.get(id));
  return { count: arrived.length, error: copied?.error ?? error, undo };
}

/** Returns the step that moves messages to another account. */
export function transferStep(from: MailStore, to: MailStore, ids: readonly string[], plan: (message: Message) => Passage | undefined): Step {
  const run = async (): Promise<Outcome> => {
    const messages = await from.read(ids, true);
    const passages = new Map<string, Passage>();
    for (const message of messages) {
      const passage = plan(message);
      if (passage) passages.set(message.id, passage);
    }
    return transfer(from, to, messages, passages);
  };
  return { size: ids.length, run };
}
