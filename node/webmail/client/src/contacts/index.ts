// Contacts: the page, the field for recipients, and what other pages ask about an address.

export { ContactsPage, ContactsSearch } from "./ContactsPage";
export { rememberRecipients } from "./history";
export { isKnownSender, listRooms } from "./lookup";
export { addToContacts } from "./open";
export { RecipientField } from "./RecipientField";
export { formatRecipient, isValidAddress, parseRecipients } from "./recipients";
export type { Recipient } from "./recipients";
