// Opens the editor that fits a card, on the page Contacts.

import { navigate } from "../core";
import { showDialog, toastError } from "../ui";
import { loadShelf } from "./books";
import type { Book } from "./books";
import type { Located } from "./card";
import { GroupEditor } from "./GroupEditor";
import { linkTo } from "./listing";
import type { Position } from "./listing";
import { membersOf } from "./lookup";
import { booksFor, editContact } from "./open";

async function editGroup({ existing, book }: { existing?: Located; book?: Book }): Promise<string | undefined> {
  const choice = booksFor(await loadShelf(), existing, book);
  const members = existing ? await membersOf(existing) : [];
  return showDialog<string>((close) => <GroupEditor {...choice} existing={existing} members={members} close={close} />);
}

export function editCard(existing: Located): void {
  (existing.card.kind === "group" ? editGroup : editContact)({ existing }).catch(toastError);
}

/** Lets the user create a card, and then shows it. `book` is the one that is open. */
export function addCard(kind: "person" | "group", position: Position, book?: Book): void {
  const isInView = book ? book.myRights.mayWrite : kind === "group" && position.view === "groups";
  const show = (place?: string) => place && navigate(linkTo(isInView ? position : { view: "all", text: "" }, place));
  (kind === "group" ? editGroup : editContact)({ book }).then(show, toastError);
}
