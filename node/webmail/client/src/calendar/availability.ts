// Asks when colleagues and rooms are busy.

import { Batch, start } from "../core";
import { perRequest } from "./calendars";
import { type Span, fromWall } from "./time";

export interface Busy extends Span {
  isTentative: boolean;
}

/** The busy periods by mail address. An address is absent if the server does not tell. */
export type Availability = Map<string, Busy[]>;

/** A period, and the meeting that does not count in it. */
interface Question extends Span {
  withoutUid?: string;
}

async function ask(emails: string[], { withoutUid, ...span }: Question, signal?: AbortSignal): Promise<[string, Busy[]][]> {
  const { accountId } = start;
  const period = { utcStart: `${fromWall(span.start)}Z`, utcEnd: `${fromWall(span.end)}Z`, withoutUid };
  const batch = new Batch();
  const asked = emails.map((email) => {
    const principal = batch.add("Principal/query", { accountId, filter: { calendarAddress: `mailto:${email}` } });
    return { email, busy: batch.add("Principal/getAvailability", { accountId, id: principal.ref("/ids/0"), ...period }) };
  });
  await batch.send({ signal });
  return asked
    .filter(({ busy }) => !busy.error)
    .map(({ email, busy }) => [
      email,
      busy.result.list.map(({ utcStart, utcEnd, busyStatus }) => ({
        start: Date.parse(utcStart),
        end: Date.parse(utcEnd),
        isTentative: busyStatus === "tentative",
      })),
    ]);
}

export async function readAvailability(emails: string[], question: Question, signal?: AbortSignal): Promise<Availability> {
  const parts = await Promise.all(perRequest(emails, 2).map((part) => ask(part, question, signal)));
  return new Map(parts.flat());
}
