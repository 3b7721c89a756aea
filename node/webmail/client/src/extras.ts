// The content of extras.js: what the inbox, reading and writing do not need. The build leaves out what app.js has.

import "./main";

export { addRuleFrom } from "./account/pages";
export { CalendarPage } from "./calendar/CalendarPage";
export { Invitation } from "./calendar/Invitation";
export { AttachedCards } from "./contacts/AttachedCards";
export { ContactsPage } from "./contacts/ContactsPage";
export { addToContacts } from "./contacts/open";
export { PdfView } from "./pdf/PdfView";
export { safeName, zip } from "./reader/zip";
export { SettingsPage } from "./settings";
