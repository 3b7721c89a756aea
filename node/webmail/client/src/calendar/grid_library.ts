// The content of grid.js: EventCalendar, which would be a fifth of app.js. It shares no state with app.js.

export { DayGrid, Interaction, TimeGrid, createCalendar, destroyCalendar } from "@event-calendar/core";

export const version = BUILD_VERSION;
