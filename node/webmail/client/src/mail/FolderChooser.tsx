// The dialog in which the user picks a folder, by typing a part of its name or from the list.

import { CornerLeftUp, FolderPlus, type IconNode } from "lucide";
import { useEffect, useId, useState } from "preact/hooks";
import { type Mailbox, isPhone, isolate, t } from "../core";
import { Dialog, Icon, showDialog, toastError } from "../ui";
import { createFolder, nameProblem } from "./folder_changes";
import { folderIcon } from "./icons";
import { folderTree, mailAccounts, mailboxName, mayCreateAtTop } from "./mailboxes";

/** Stands for the top of the tree in place of a mailbox id. */
export const TOP_LEVEL = "";
/** Maximum folders in the list. Typing finds the others. */
const SHOWN_FOLDERS = 200;

interface Question {
  title: string;
  /** The account whose folders come first. */
  accountId: string;
  accepts: (accountId: string, mailbox: Mailbox) => boolean;
  /** Whether a name that no folder has is offered as a new one. */
  mayCreate?: boolean;
  hasTopLevel?: boolean;
}

interface Choice {
  accountId: string;
  mailboxId: string;
}

interface Option {
  label: string;
  icon: IconNode;
  /** The name of its account, if that is another. */
  account?: string;
  pick: () => Choice | Promise<Choice>;
}

function optionsFor({ accountId, accepts, mayCreate, hasTopLevel }: Question, text: string): Option[] {
  const typed = text.trim().toLowerCase();
  const accounts = mailAccounts().sort((a, b) => Number(b.id === accountId) - Number(a.id === accountId));
  const found = accounts.flatMap(({ id, name }) => {
    const account = id === accountId ? undefined : name;
    const matches = (text: string) => typed.split(/\s+/).every((word) => text.toLowerCase().includes(word));
    return folderTree(id)
      .filter(({ mailbox, path }) => accepts(id, mailbox) && matches(`${path} ${mailbox.name} ${account ?? ""}`))
      .map(({ mailbox, path }) => {
        const own = mailboxName(mailbox).toLowerCase();
        const rank = own === typed ? 0 : own.startsWith(typed) ? 1 : 2;
        return { label: path, icon: folderIcon(mailbox.role), account, rank, pick: () => ({ accountId: id, mailboxId: mailbox.id }) };
      });
  });
  const options: Option[] = found.sort((a, b) => a.rank - b.rank).slice(0, SHOWN_FOLDERS);
  if (hasTopLevel && typed === "") options.unshift({ label: t("Top level"), icon: CornerLeftUp, pick: () => ({ accountId, mailboxId: TOP_LEVEL }) });
  const isNew = !found.some(({ rank, account }) => rank === 0 && account === undefined) && !nameProblem(accountId, null, text);
  if (mayCreate && isNew && mayCreateAtTop(accountId)) {
    const pick = async () => ({ accountId, mailboxId: await createFolder(accountId, null, text) });
    options.push({ label: t("New folder “{name}”", { name: isolate(text.trim()) }), icon: FolderPlus, pick });
  }
  return options;
}

function FolderChooser({ question, close }: { question: Question; close: (option?: Option) => void }) {
  const id = useId();
  const [text, setText] = useState("");
  const [active, setActive] = useState(0);
  const options = optionsFor(question, text);
  useEffect(() => document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: "nearest" }), [id, active, text]);
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.isComposing || options.length === 0 || (step === undefined && event.key !== "Enter")) return;
    event.preventDefault();
    if (step === undefined) close(options[active]);
    else setActive((active + step + options.length) % options.length);
  };
  return (
    <Dialog title={question.title} size="small" class="folder-chooser" onClose={() => close()}>
      <input
        class="input"
        aria-label={t("Find a folder")}
        placeholder={t("Find a folder")}
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setActive(0);
        }}
        onKeyDown={onKeyDown}
        role="combobox"
        aria-expanded={options.length > 0}
        aria-controls={id}
        aria-activedescendant={options.length > 0 ? `${id}-${active}` : undefined}
        autocomplete="off"
      />
      {/* On a phone the list takes the focus, so that the keyboard does not cover it. */}
      <ul id={id} class="mail-options" role="listbox" aria-label={t("Folders")} hidden={options.length === 0} tabIndex={-1} autofocus={isPhone.value}>
        {options.map((option, at) => (
          <li key={at} id={`${id}-${at}`} role="option" aria-selected={at === active} onClick={() => close(option)}>
            <Icon icon={option.icon} />
            <bdi class="truncate">{option.label}</bdi>
            {option.account && <bdi class="muted small push truncate">{option.account}</bdi>}
          </li>
        ))}
      </ul>
      {options.length === 0 && <p class="muted">{t("No folder has such a name.")}</p>}
    </Dialog>
  );
}

export async function chooseFolder(question: Question): Promise<Choice | undefined> {
  const option = await showDialog<Option>((close) => <FolderChooser question={question} close={close} />);
  try {
    return await option?.pick();
  } catch (error) {
    toastError(error, t("The folder could not be created."));
    return undefined;
  }
}
