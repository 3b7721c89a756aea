// The dialog around the editors of contacts and groups: the choice of the address book, saving, and failures.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

import { errorText, t } from "../core";
import { Banner, Button, Dialog, Select, confirm } from "../ui";
import { bookName, placeOf } from "./books";
import type { Book } from "./books";

interface Props {
  title: string;
  /** The books in which the card can be, and the one that is chosen at first. */
  books: Book[];
  book: Book;
  isChanged: boolean;
  /** Returns the place of the saved card. */
  save: (book: Book) => Promise<string>;
  close: (place?: string) => void;
  children: ComponentChildren;
}

export function EditorDialog({ title, books, book: first, isChanged, save, close, children }: Props) {
  const [book, setBook] = useState(first);
  const [isSaving, setSaving] = useState(false);
  const [problem, setProblem] = useState<string>();
  const keyOf = ({ accountId, id }: Book) => placeOf(accountId, id);
  const submit = () => {
    if (isSaving) return;
    setSaving(true);
    save(book).then(close, (error: unknown) => {
      setSaving(false);
      setProblem(errorText(error));
    });
  };
  const dismiss = async () => {
    if (!isChanged || (await confirm({ title: t("Discard your changes?"), action: t("Discard"), danger: true }))) close();
  };
  const footer = (
    <>
      {problem && <div class="contact-problem" role="alert"><Banner tone="bad">{problem}</Banner></div>}
      <Button onClick={() => close()}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary" busy={isSaving}>{t("Save")}</Button>
    </>
  );
  return (
    <Dialog title={title} size="medium" class="contact-editor" footer={footer} onSubmit={submit} onClose={() => void dismiss()}>
      <div class="stack">
        {children}
        {books.length > 1 && (
          <Select
            label={t("Address book")} options={books.map((one) => ({ value: keyOf(one), label: bookName(one) }))}
            value={keyOf(book)} onValue={(key) => setBook(books.find((one) => keyOf(one) === key) ?? book)}
          />
        )}
      </div>
    </Dialog>
  );
}

/** What both editors get. Without `existing`, they create a card. */
export interface EditorProps<T> extends Pick<Props, "books" | "book" | "close"> {
  existing?: T;
  /** What was typed into the first field while the editor loaded. */
  typed?: string;
}
