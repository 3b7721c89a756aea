// What the calendar offers to app.js. The code in extras.js imports its other files directly.

import { extraPage, extraView } from "../ui";

export { invitationPart, invitationSummary } from "./invitation-part";
export { searchCalendar } from "./place";
export { startReminders } from "./reminders";

export const CalendarPage = extraPage((loaded) => loaded.CalendarPage, { hasKeys: true });
export const Invitation = extraView((loaded) => loaded.Invitation, { isInline: true });
