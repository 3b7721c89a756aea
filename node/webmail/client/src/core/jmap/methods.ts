// The table of JMAP methods with their types. Other folders add theirs with `declare module`.

import type * as Mail from "./mail";
import type { Changes, Get, GetResult, Id, Patch, Put, Query, QueryChangesArgs, QueryChangesResult } from "./standard";
import type { SetArgs, SetResult } from "./standard";

interface EmailPlace {
  mailboxIds: Record<Id, boolean>;
  keywords?: Record<string, boolean>;
  receivedAt?: string;
}

interface PushSubscription {
  id: Id;
  deviceClientId: string;
  verificationCode: string | null;
  expires: string | null;
  types: string[] | null;
}

type NewPushSubscription = Partial<PushSubscription> & { url: string; keys?: Record<string, string> };

interface SubmissionEffects {
  onSuccessUpdateEmail?: Record<Id, Patch> | null;
  onSuccessDestroyEmail?: Id[] | null;
}

export interface Methods {
  "Mailbox/get": Get<Mail.Mailbox>;
  "Mailbox/changes": Changes;
  "Mailbox/set": Put<Mail.Mailbox, Partial<Mail.Mailbox>, { onDestroyRemoveEmails?: boolean }>;
  "Thread/get": Get<Mail.Thread>;
  "Thread/changes": Changes;
  "Email/get": Get<Mail.Email, Mail.BodyArgs>;
  "Email/changes": Changes;
  "Email/query": Query<Mail.EmailCondition, { collapseThreads?: boolean }>;
  "Email/queryChanges": {
    args: QueryChangesArgs<Mail.EmailCondition> & { collapseThreads?: boolean };
    result: QueryChangesResult;
  };
  "Email/set": Put<Mail.Email, Mail.EmailCreate, { isReplaced?: boolean }>;
  "Email/import": {
    args: { accountId: Id; ifInState?: string | null; emails: Record<Id, EmailPlace & { blobId: Id }> };
    result: SetResult<Mail.Email>;
  };
  "Email/copy": {
    args: SetArgs<EmailPlace & { id: Id }> & { fromAccountId: Id; onSuccessDestroyOriginal?: boolean };
    result: SetResult<Mail.Email>;
  };
  "Email/parse": {
    args: { accountId: Id; blobIds: readonly Id[] } & Mail.BodyArgs;
    result: { accountId: Id; parsed: Record<Id, Mail.Email> | null; notParsable: Id[] | null; notFound: Id[] | null };
  };
  "SearchSnippet/get": {
    args: { accountId: Id; filter: Mail.EmailFilter | null; emailIds: readonly Id[] };
    result: { accountId: Id; list: Mail.SearchSnippet[]; notFound: Id[] | null };
  };
  "Identity/get": Get<Mail.Identity>;
  "Identity/set": Put<Mail.Identity>;
  "EmailSubmission/get": Get<Mail.EmailSubmission>;
  "EmailSubmission/query": Query<Mail.SubmissionCondition>;
  "EmailSubmission/set": Put<Mail.EmailSubmission, Partial<Mail.EmailSubmission>, SubmissionEffects>;
  "VacationResponse/get": Get<Mail.VacationResponse>;
  "VacationResponse/set": Put<Mail.VacationResponse>;
  "Quota/get": Get<Mail.Quota>;
  "Principal/get": Get<Mail.Principal>;
  "Principal/query": Query<Mail.PrincipalCondition>;
  "PushSubscription/get": { args: { ids: Id[] | null }; result: { list: PushSubscription[] } };
  "PushSubscription/set": { args: Omit<SetArgs<NewPushSubscription>, "accountId">; result: SetResult<PushSubscription> };
}

export type MethodName = keyof Methods;

/** An object of which a `/get` has returned these properties. */
export type Picked<T, Property extends string> = {
  [Key in Property | "id"]: Key extends keyof T ? T[Key] : Key extends `header:${string}` ? Mail.HeaderValue<Key> : unknown;
};

/** The result of a method. If its `properties` are literals, the objects have only these. */
export type ResultOf<Name extends MethodName, Property extends string = string> = string extends Property
  ? Methods[Name]["result"]
  : Methods[Name] extends { object: infer T }
    ? GetResult<Picked<T, Property>>
    : Name extends "Email/parse"
      ? Omit<Methods[Name]["result"], "parsed"> & { parsed: Record<Id, Picked<Mail.Email, Property>> | null }
      : Methods[Name]["result"];

export type ArgsOf<Name extends MethodName, Property extends string = string> = Methods[Name]["args"] & {
  properties?: readonly Property[] | null;
};
