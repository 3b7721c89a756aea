// Asks when colleagues and rooms are busy.

import { Batch, start } from "../core";
import { perRequest } from "./calendars";
import { type Span, fromWall } from "./time";

export interface Busy extends Span {
  isTentative: boolean;
}

/** The busy periods by mail address. An address is absent if the server does not tell. */
export type Availability = Map<string, Busy[]>;

async function ask(emails: string[], span: Span, signal: AbortSignal): Promise<[string, Busy[]][]> {
  const { accountId } = start;
  const period = { utcStart: `${fromWall(span.start)}Z`, utcEnd: `${fromWall(span.end)}Z` };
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

export async function readAvailability(emails: string[], span: Span, signal: AbortSignal): Promise<Availability> {
  const parts = await Promise.all(perRequest(emails, 2).map((part) => ask(part, span, signal)));
  return new Map(parts.flat());
}
