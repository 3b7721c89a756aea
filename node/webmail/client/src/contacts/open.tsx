// Opens the editor of contacts, from any page.

import { href, navigate, t } from "../core";
import { showDialog, toast, toastError } from "../ui";
import { bookOf, defaultBook, loadShelf, placeOf } from "./books";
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

/** Resolves to the place of the card if the user has saved it. */
export async function editContact(start: { existing?: Located; book?: Book; recipient?: Recipient }): Promise<string | undefined> {
  const choice = booksFor(await loadShelf(), start.existing, start.book);
  return showDialog<string>((close) => <ContactEditor {...start} {...choice} close={close} />);
}

/** Opens the editor with a name and an address, unless an address book has that address. */
export function addToContacts(recipient: Recipient): void {
  const run = async () => {
    const [known] = await cardsWith(recipient.email);
    const place = known ? placeOf(known.accountId, known.card.id) : await editContact({ recipient });
    if (!place) return;
    const action = { label: t("Show"), run: () => navigate(href(["contacts", "all", place])) };
    toast(known ? t("This address is in an address book already.") : t("Contact saved"), { action });
  };
  run().catch(toastError);
}
