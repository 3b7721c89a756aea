// The recipients in a recipient field. The arrow keys move between them.

import { CircleAlert, Copy, Pencil, UserPlus, X } from "lucide";
import type { TargetedKeyboardEvent } from "preact";

import { CAPABILITY, hasCapability, isolate, t } from "../core";
import { Icon, openMenu, toast, toastError } from "../ui";
import { addToContacts } from "./add";
import { formatRecipient, isValidAddress } from "./recipients";
import type { Recipient } from "./recipients";

export interface ChipActions {
  edit: (recipient: Recipient) => void;
  remove: (recipient: Recipient) => void;
  focusInput: () => void;
}

interface Props {
  recipients: Recipient[];
  disabled: boolean | undefined;
  actions: ChipActions;
}

function copyText(text: string): void {
  navigator.clipboard.writeText(text).then(() => toast(t("Copied")), toastError);
}

function onKey(event: TargetedKeyboardEvent<HTMLElement>, recipient: Recipient, { actions }: Props): void {
  const chip = event.currentTarget;
  const focus = (neighbour: Element | null) => {
    const button = neighbour?.querySelector("button");
    if (button) button.focus();
    else actions.focusInput();
  };
  if (event.key === "ArrowLeft") focus(chip.previousElementSibling ?? chip);
  else if (event.key === "ArrowRight") focus(chip.nextElementSibling);
  else if (event.key === "F2") actions.edit(recipient);
  else if (event.key === "Backspace" || event.key === "Delete") actions.remove(recipient);
  else if (event.key === "c" && (event.ctrlKey || event.metaKey)) copyText(formatRecipient(recipient));
  else return;
  event.preventDefault();
}

function showMenu(anchor: Element, recipient: Recipient, { recipients, actions }: Props): void {
  const mayAdd = isValidAddress(recipient.email) && hasCapability(CAPABILITY.contacts);
  openMenu(anchor, [
    { heading: recipient.email },
    { label: t("Edit"), icon: Pencil, run: () => actions.edit(recipient) },
    { label: t("Copy"), icon: Copy, run: () => copyText(formatRecipient(recipient)) },
    recipients.length > 1 && { label: t("Copy all"), icon: Copy, run: () => copyText(recipients.map(formatRecipient).join(", ")) },
    mayAdd && { label: t("Add to contacts"), icon: UserPlus, run: () => addToContacts(recipient) },
    { label: t("Remove"), icon: X, run: () => actions.remove(recipient) },
  ], recipient.email);
}

export function Chips(props: Props) {
  const { recipients, disabled, actions } = props;
  return (
    <span class="recipient-chips" role="list">
      {recipients.map((recipient) => {
        const { name, email } = recipient;
        const isValid = isValidAddress(email);
        const label = isValid ? formatRecipient(recipient) : t("{text}: not a valid address", { text: isolate(email) });
        return (
          <span key={email} role="listitem" class={isValid ? "recipient" : "recipient is-invalid"} title={email} onKeyDown={(event) => onKey(event, recipient, props)}>
            <button type="button" class="recipient-name" tabIndex={-1} disabled={disabled} aria-label={label} aria-haspopup="menu" onClick={(event) => showMenu(event.currentTarget, recipient, props)}>
              {!isValid && <Icon icon={CircleAlert} size={14} />}
              <bdi class="truncate">{(isValid && name) || email}</bdi>
            </button>
            {!disabled && (
              <button type="button" class="recipient-remove" tabIndex={-1} aria-label={t("Remove {name}", { name: isolate(email) })} onClick={() => actions.remove(recipient)}>×</button>
            )}
          </span>
        );
      })}
    </span>
  );
}
