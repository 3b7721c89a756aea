// The editor of a person's or an organization's card.

import { useMemo, useState } from "preact/hooks";

import { isolate, t } from "../core";
import { TextArea, TextField } from "../ui";
import { placeOf } from "./books";
import type { Book } from "./books";
import type { Located } from "./card";
import { createCard, currentCard, newUid, updateCard } from "./changes";
import { EditorDialog } from "./EditorDialog";
import type { EditorProps } from "./EditorDialog";
import { Birthday, Lines, Photo, Places, newLine } from "./fields";
import { formOf, patchOf } from "./form";
import type { Form } from "./form";
import { isValidAddress } from "./recipients";
import type { Recipient } from "./recipients";

/** Returns the form of a new card. The last word of a name is taken for the surname, unless a comma follows that. */
function formFor(recipient: Recipient | undefined): Form {
  const name = recipient?.name?.trim() ?? "";
  const [given = name, surname = ""] = /^(.+), (.+)$/.exec(name)?.slice(1).reverse() ?? /^(.+) (\S+)$/.exec(name)?.slice(1) ?? [];
  return { ...formOf({}), given, surname, emails: [newLine("other", recipient?.email)], phones: [newLine("mobile")] };
}

/** Throws if the form cannot be saved. What another program has stored is not judged. */
function check(before: Form, form: Form): void {
  const texts = [form.given, form.surname, form.organization, ...[...form.emails, ...form.phones].map(({ value }) => value)];
  if (!texts.join("").trim()) throw new Error(t("Enter a name, an address or a phone number."));
  const typed = form.emails.map(({ value }) => value.trim()).filter((text) => text && before.emails.every(({ value }) => value !== text));
  const wrong = typed.find((text) => !isValidAddress(text));
  if (wrong) throw new Error(t("{text}: not a valid address", { text: isolate(wrong) }));
  const { year, month, day } = form.birthday;
  const isDate = month > 0 && new Date(Date.UTC(year || 2000, month - 1, day)).getUTCDate() === day && (year === 0 || year >= 1000);
  if (form.birthday !== before.birthday && year + month + day > 0 && !isDate) throw new Error(t("The birthday is not a valid date."));
}

export function ContactEditor({ existing, recipient, typed, ...dialog }: EditorProps<Located> & { recipient?: Recipient }) {
  const before = useMemo(() => formOf(existing?.card ?? {}), []);
  const first = useMemo(() => (existing ? before : formFor(recipient)), []);
  const uid = useMemo(newUid, []);
  const [form, setForm] = useState(typed ? { ...first, given: typed } : first);
  const bind = <Field extends keyof Form>(field: Field) => ({
    value: form[field],
    onValue: (value: Form[Field]) => setForm((old) => ({ ...old, [field]: value })),
  });
  const save = async ({ accountId, id: bookId }: Book) => {
    check(before, form);
    const addressBookIds = { [bookId]: true };
    if (!existing) return placeOf(accountId, await createCard(accountId, { ...patchOf({}, before, form), uid, addressBookIds }));
    const card = await currentCard(accountId, existing.card.id);
    await updateCard(accountId, card.id, { ...patchOf(card, before, form), ...(bookId !== dialog.book.id && { addressBookIds }) });
    return placeOf(accountId, card.id);
  };
  return (
    <EditorDialog {...dialog} title={existing ? t("Edit contact") : t("New contact")} isChanged={form !== first} save={save}>
      <Photo name={`${form.given} ${form.surname}`.trim()} {...bind("photo")} />
      <div class="contact-pair">
        <TextField label={t("First name")} autofocus autocomplete="off" {...bind("given")} />
        <TextField label={t("Last name")} autocomplete="off" {...bind("surname")} />
        <TextField label={t("Organization")} autocomplete="off" {...bind("organization")} />
        <TextField label={t("Job title")} autocomplete="off" {...bind("title")} />
      </div>
      <Lines kind="email" {...bind("emails")} />
      <Lines kind="tel" {...bind("phones")} />
      <Places {...bind("places")} />
      <Birthday {...bind("birthday")} />
      <TextField label={t("Website")} inputmode="url" autocomplete="off" autocapitalize="none" {...bind("website")} />
      <TextArea label={t("Notes")} rows={3} {...bind("note")} />
    </EditorDialog>
  );
}
