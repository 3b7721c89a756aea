// `/get` and `/set` for more objects than the server accepts in one call.

import type { RequestOptions } from "../http";
import { specified } from "../json";
import { call } from "./batch";
import type { ArgsOf, MethodName, ResultOf } from "./methods";
import { limits } from "./session";
import type { GetResult, Id, SetArgs, SetResult } from "./standard";

/** Splits a list. An empty list gives one empty chunk, because a call without objects still returns the state. */
function chunksOf<T>(items: readonly T[], size: number): T[][] {
  const length = Math.max(1, Math.ceil(items.length / size));
  return Array.from({ length }, (_, index) => items.slice(index * size, (index + 1) * size));
}

/** Gets any number of objects. The state is that of the first call, so `/changes` from it misses nothing. */
export async function getAll<Name extends MethodName & `${string}/get`, const Property extends string = string>(
  name: Name,
  args: ArgsOf<Name, Property> & { ids: readonly Id[] },
  options?: RequestOptions,
): Promise<ResultOf<Name, Property>> {
  let all: GetResult<unknown> | undefined;
  for (const ids of chunksOf([...new Set(args.ids)], limits().maxObjectsInGet)) {
    const part = specified<GetResult<unknown>>(await call<Name, Property>(name, { ...args, ids }, options));
    all = all ? { ...all, list: all.list.concat(part.list), notFound: all.notFound.concat(part.notFound) } : part;
  }
  return specified<ResultOf<Name, Property>>(all);
}

function merge(all: SetResult<unknown>, part: SetResult<unknown>): SetResult<unknown> {
  return {
    ...all,
    newState: part.newState,
    created: Object.assign(all.created ?? {}, part.created),
    updated: Object.assign(all.updated ?? {}, part.updated),
    destroyed: (all.destroyed ?? []).concat(part.destroyed ?? []),
    notCreated: Object.assign(all.notCreated ?? {}, part.notCreated),
    notUpdated: Object.assign(all.notUpdated ?? {}, part.notUpdated),
    notDestroyed: Object.assign(all.notDestroyed ?? {}, part.notDestroyed),
  };
}

/** Changes any number of objects. If it rejects, the chunks that `onProgress` has reported stay changed. */
export async function setAll<Name extends MethodName & `${string}/set`>(
  name: Name,
  args: ArgsOf<Name>,
  options: RequestOptions & { onProgress?: (done: number, total: number) => void } = {},
): Promise<ResultOf<Name>> {
  const { create, update, destroy, ifInState } = specified<SetArgs<unknown>>(args);
  const changes = [
    ...Object.entries(create ?? {}).map((entry) => ({ kind: "create", entry })),
    ...Object.entries(update ?? {}).map((entry) => ({ kind: "update", entry })),
    ...(destroy ?? []).map((id): { kind: string; entry: [Id, unknown] } => ({ kind: "destroy", entry: [id, null] })),
  ];
  let all: SetResult<unknown> | undefined;
  let done = 0;
  for (const chunk of chunksOf(changes, limits().maxObjectsInSet)) {
    const entriesOf = (kind: string) => chunk.filter((change) => change.kind === kind).map((change) => change.entry);
    const chunkArgs = {
      ...args,
      ifInState: ifInState && (all?.newState ?? ifInState),
      create: Object.fromEntries(entriesOf("create")),
      update: Object.fromEntries(entriesOf("update")),
      destroy: entriesOf("destroy").map(([id]) => id),
    };
    const part = specified<SetResult<unknown>>(await call<Name>(name, chunkArgs, options));
    all = all ? merge(all, part) : part;
    done += chunk.length;
    options.onProgress?.(done, changes.length);
  }
  return specified<ResultOf<Name>>(all);
}
