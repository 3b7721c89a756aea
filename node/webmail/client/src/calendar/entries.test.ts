// What the user may do with an event.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { OwnedCalendar } from "./calendars";
import { mayEdit, mayWrite } from "./entries";

test("a shortened event can be deleted, but not edited", () => {
  const calendar: OwnedCalendar = {
    id: "c",
    name: "Calendar",
    color: "#0f9488",
    sortOrder: 0,
    isDefault: true,
    isSubscribed: true,
    isVisible: true,
    myRights: { mayReadItems: true, mayWriteAll: true, mayDelete: true, mayActAsOwner: true },
    owner: { name: "Ann", email: "ann@example.test", accountId: "a", isUser: true, emails: ["ann@example.test"] },
  };
  const event = { uid: "u", start: "2027-03-22T09:00:00" };
  const shortened = { calendar, event: { ...event, isShortened: true } };
  assert.deepEqual([mayEdit({ calendar, event }), mayEdit(shortened), mayWrite(shortened)], [true, false, true]);
});
