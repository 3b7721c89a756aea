// The mail page: folders, lists, search, and the actions on messages.

import "./folders.css";
import "./list.css";
import "./page.css";

export { MailPage } from "./MailPage";
export { MailSearch } from "./Search";
export { MailSidebar } from "./Sidebar";
export { inboxUnread, startMail } from "./startup";
