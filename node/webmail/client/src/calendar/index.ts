// What the calendar offers to the other folders.

export { CalendarPage } from "./CalendarPage";
export { newEvent } from "./Editor";
export { Invitation } from "./Invitation";
export { invitationPart, invitationSummary } from "./invitation-data";
export { searchCalendar } from "./place";
export { startReminders } from "./reminders";
