// Opens the editor of contacts, from any page.

import { href, navigate, t } from "../core";
import { loadForEditor, showDialog, toast, toastError } from "../ui";
import { bookOf, defaultBook, knownShelf, loadShelf, placeOf } from "./books";
import type { Book, Shelf } from "./books";
import type { Located } from "./card";
import { ContactEditor } from "./ContactEditor";
import { cardsWith } from "./lookup";
import type { Recipient } from "./recipients";
import "./contacts.css";

/** Returns the books in which a card can be saved, and the one to propose. A card stays in its account. */
export function booksFor(shelf: Shelf, existing?: Located, wanted?: Book): { books: Book[]; book: Book } {
  const books = shelf.books.filter(({ accountId, myRights }) => myRights.mayWrite && (!existing || existing.accountId === accountId));
  const book = existing ? bookOf(shelf, existing) : wanted?.myRights.mayWrite ? wanted : defaultBook(shelf);
  if (!book) throw new Error(t("Calendars and contacts are not turned on for this server."));
  return { books, book };
}

/** Returns the shelf for an editor: at once if it is known. */
export function shelfFor(title: string, field?: { label: string; value: string }): Promise<{ data: Shelf; typed?: string } | undefined> {
  const known = knownShelf();
  return known ? Promise.resolve({ data: known }) : loadForEditor({ title, field }, loadShelf());
}

/** Resolves to the place of the card if the user has saved it. */
export async function editContact(start: { existing?: Located; book?: Book; recipient?: Recipient }): Promise<string | undefined> {
  const field = start.existing || start.recipient ? undefined : { label: t("First name"), value: "" };
  const loaded = await shelfFor(start.existing ? t("Edit contact") : t("New contact"), field);
  if (!loaded) return undefined;
  const choice = booksFor(loaded.data, start.existing, start.book);
  return showDialog<string>((close) => <ContactEditor {...start} {...choice} typed={loaded.typed} close={close} />);
}

/** Opens the editor with a name and an address, unless an address book has that address. */
export function addToContacts(recipient: Recipient): void {
  const run = async () => {
    const found = await loadForEditor({ title: t("Add to contacts") }, cardsWith(recipient.email));
    if (!found) return;
    const [known] = found.data;
    const place = known ? placeOf(known.accountId, known.card.id) : await editContact({ recipient });
    if (!place) return;
    const action = { label: t("Show"), run: () => navigate(href(["contacts", "all", place])) };
    toast(known ? t("This address is in an address book already.") : t("Contact saved"), { action });
  };
  run().catch(toastError);
}
