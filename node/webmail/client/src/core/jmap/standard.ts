// The arguments and results of JMAP's standard methods (RFC 8620 §5).

export type Id = string;

/** Values by JSON pointer. */
export type Patch = Record<string, unknown>;

export type Filter<Condition> = Condition | { operator: "AND" | "OR" | "NOT"; conditions: Filter<Condition>[] };

export interface Comparator {
  property: string;
  isAscending?: boolean;
  collation?: string;
  keyword?: string;
}

export interface GetArgs {
  accountId: Id;
  ids?: readonly Id[] | null;
}

export interface GetResult<T> {
  accountId: Id;
  state: string;
  list: T[];
  notFound: Id[];
}

export interface SetError {
  type: string;
  description?: string | null;
  properties?: string[] | null;
  existingId?: Id;
  notFound?: Id[];
  invalidRecipients?: string[];
  maxRecipients?: number;
  maxSize?: number;
}

export interface SetArgs<Create> {
  accountId: Id;
  ifInState?: string | null;
  create?: Record<Id, Create> | null;
  update?: Record<Id, Patch> | null;
  destroy?: readonly Id[] | null;
}

export interface SetResult<T> {
  accountId: Id;
  oldState: string | null;
  newState: string;
  created?: Record<Id, Partial<T> & { id: Id }> | null;
  updated?: Record<Id, Partial<T> | null> | null;
  destroyed?: Id[] | null;
  notCreated?: Record<Id, SetError> | null;
  notUpdated?: Record<Id, SetError> | null;
  notDestroyed?: Record<Id, SetError> | null;
  /** Sterna's own, for events and cards, if `withEtags` asks for it. */
  oldEtags?: Record<Id, string>;
}

export interface QueryArgs<Condition> {
  accountId: Id;
  filter?: Filter<Condition> | null;
  sort?: readonly Comparator[] | null;
  position?: number;
  anchor?: Id | null;
  anchorOffset?: number;
  limit?: number | null;
  calculateTotal?: boolean;
}

export interface QueryResult {
  accountId: Id;
  queryState: string;
  canCalculateChanges: boolean;
  position: number;
  ids: Id[];
  total?: number;
  limit?: number;
}

export interface ChangesArgs {
  accountId: Id;
  sinceState: string;
  maxChanges?: number | null;
}

export interface ChangesResult {
  accountId: Id;
  oldState: string;
  newState: string;
  hasMoreChanges: boolean;
  created: Id[];
  updated: Id[];
  destroyed: Id[];
  /** Only of `Mailbox/changes`. */
  updatedProperties?: string[] | null;
}

export interface QueryChangesArgs<Condition> extends Pick<QueryArgs<Condition>, "accountId" | "filter" | "sort" | "calculateTotal"> {
  sinceQueryState: string;
  maxChanges?: number | null;
  upToId?: Id | null;
}

export interface QueryChangesResult {
  accountId: Id;
  oldQueryState: string;
  newQueryState: string;
  total?: number;
  removed: Id[];
  added: { id: Id; index: number }[];
}

export interface Get<T, Extra = unknown> {
  args: GetArgs & Extra;
  result: GetResult<T>;
  /** The type from which `properties` picks. */
  object: T;
}

/** A `/set` method. */
export interface Put<T, Create = Partial<T>, Extra = unknown> {
  args: SetArgs<Create> & Extra;
  result: SetResult<T>;
}

export interface Query<Condition, Extra = unknown> {
  args: QueryArgs<Condition> & Extra;
  result: QueryResult;
}

export interface Changes {
  args: ChangesArgs;
  result: ChangesResult;
}
