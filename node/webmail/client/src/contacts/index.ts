// Contacts: the page, the field for recipients, and what other pages ask about an address.

import { extraPage, extraView } from "../ui";

export { addToContacts } from "./add";
export { parseCards } from "./attached";
export { ContactsSearch } from "./ContactsSearch";
export { rememberRecipients } from "./history";
export { isKnownSender, listRooms } from "./lookup";
export { RecipientField } from "./RecipientField";
export { formatRecipient, isValidAddress, parseRecipients } from "./recipients";
export type { Recipient } from "./recipients";

export const AttachedCards = extraView((loaded) => loaded.AttachedCards);
export const ContactsPage = extraPage((loaded) => loaded.ContactsPage, { hasKeys: true });
