// The sender, the recipients and the subject of a draft.

import { useId, useState } from "preact/hooks";
import { RecipientField, formatRecipient } from "../contacts";
import { t } from "../core";
import { Button } from "../ui";
import type { RecipientRole } from "./content";
import type { Draft } from "./draft";
import { addressOf, identities } from "./identities";
import { switchIdentity } from "./signature";

function Sender({ draft }: { draft: Draft }) {
  const id = useId();
  const { identityId, from } = draft.content.value;
  const current = identities.value.find((identity) => identity.id === identityId);
  // A template has no signature, and a draft that is loading may have no sender yet.
  if (draft.history.folder || ((current || !identityId) && identities.value.length <= 1)) return null;
  const choose = (chosen: string) => {
    const identity = identities.value.find((one) => one.id === chosen);
    if (identity) draft.rewrite(switchIdentity(draft.content.peek(), current, identity));
  };
  return (
    <div class="composer-field">
      <label for={id}>{t("From")}</label>
      <select id={id} value={identityId} onChange={(event) => choose(event.currentTarget.value)}>
        {!current && <option value={identityId}>{identityId ? formatRecipient(from) : "…"}</option>}
        {identities.value.map((identity) => (
          <option key={identity.id} value={identity.id}>
            {formatRecipient(addressOf(identity))}
          </option>
        ))}
      </select>
    </div>
  );
}

/** Lets Tab go from To to the next field. Shift+Tab still reaches the buttons Cc and Bcc between them. */
function skipButtons(event: KeyboardEvent & { currentTarget: HTMLElement }): void {
  const [to, next] = event.currentTarget.querySelectorAll("input");
  if (event.key !== "Tab" || event.shiftKey || event.isComposing || event.target !== to) return;
  event.preventDefault();
  next?.focus();
}

export function Fields({ draft }: { draft: Draft }) {
  const id = useId();
  const content = draft.content.value;
  const [asked, setAsked] = useState<RecipientRole[]>([]);
  const [added, setAdded] = useState<RecipientRole>();
  const labels = { to: t("To"), cc: t("Cc"), bcc: t("Bcc") };
  const isShown = (role: RecipientRole) => role === "to" || asked.includes(role) || content[role].length > 0;
  const keepShown = (role: RecipientRole) => setAsked((roles) => (roles.includes(role) ? roles : [...roles, role]));
  const add = (role: RecipientRole) => {
    keepShown(role);
    setAdded(role);
  };
  const more = (["cc", "bcc"] as const).filter((role) => !isShown(role)).map((role) => (
    <Button key={role} small variant="plain" onClick={() => add(role)}>
      {labels[role]}
    </Button>
  ));
  const field = (role: RecipientRole) =>
    isShown(role) && (
      <RecipientField
        name={role}
        label={labels[role]}
        value={content[role]}
        autoFocus={role === added}
        trailing={role === "to" && more}
        onDraft={(text) => draft.type(role, text)}
        onChange={(next) => {
          keepShown(role);
          draft.change({ [role]: next });
        }}
      />
    );
  return (
    <div class="composer-fields" onKeyDown={skipButtons}>
      <Sender draft={draft} />
      {field("to")}
      {field("cc")}
      {field("bcc")}
      <div class="composer-field">
        <label for={id}>{t("Subject")}</label>
        <input id={id} name="subject" dir="auto" autocomplete="off" value={content.subject} onInput={(event) => draft.change({ subject: event.currentTarget.value })} />
      </div>
    </div>
  );
}
