// The settings for writing: the time for an undo, the format, and the identities with their signatures.

import { Plus, Trash2 } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { type Identity, call, checkSet, isolate, plural, start, t } from "../core";
import { Button, Failure, IconButton, Select, SettingsSection, Skeleton, Switch, confirm, showDialog, toastError } from "../ui";
import { prefersPlainText } from "./blank";
import { identities, loadIdentities, reloadIdentities } from "./identities";
import { IdentityDialog } from "./IdentityDialog";
import { UNDO_CHOICES, undoSeconds } from "./sending";
import { signatureText } from "./signature";

function edit(identity?: Identity): void {
  void showDialog((close) => <IdentityDialog identity={identity} onClose={() => close()} />);
}

async function remove(identity: Identity): Promise<void> {
  const title = t("Remove {name}?", { name: isolate(identity.email) });
  if (!(await confirm({ title, text: t("Its signature is deleted too."), action: t("Remove"), danger: true }))) return;
  try {
    checkSet(await call("Identity/set", { accountId: start.accountId, destroy: [identity.id] }));
    await reloadIdentities();
  } catch (error) {
    toastError(error);
  }
}

function Row({ identity }: { identity: Identity }) {
  const name = isolate(identity.email);
  const signature = signatureText(identity).replace(/^-- \n/, "").replace(/\n+/g, " · ");
  return (
    <li class="identity">
      <div class="identity-text">
        <span class="truncate">
          <bdi class="identity-name">{identity.name}</bdi> <bdi>{identity.email}</bdi>
        </span>
        <bdi class="muted small truncate">{signature || (identity.htmlSignature ? t("Signature") : t("No signature"))}</bdi>
      </div>
      {identity.mayDelete && <IconButton icon={Trash2} label={t("Remove {name}", { name })} onClick={() => void remove(identity)} />}
      <Button small aria-label={t("Edit {name}", { name })} onClick={() => edit(identity)}>
        {t("Edit")}
      </Button>
    </li>
  );
}

export function WritingSettings() {
  const [error, setError] = useState<unknown>();
  const load = () => {
    setError(undefined);
    loadIdentities().catch(setError);
  };
  useEffect(load, []);
  const periods = UNDO_CHOICES.map((value) => ({ value, label: value ? plural(value, "{count} second", "{count} seconds") : t("Off") }));
  return (
    <>
      <SettingsSection title={t("Writing")}>
        <Select label={t("Time to undo sending")} value={undoSeconds().value} onValue={(value) => (undoSeconds().value = value)} options={periods} />
        <Switch label={t("Write in plain text")} checked={prefersPlainText().value} onValue={(value) => (prefersPlainText().value = value)} />
      </SettingsSection>
      <SettingsSection title={t("Senders and signatures")} text={t("Your aliases, and the mailboxes as which you may send, appear here by themselves.")}>
        {error ? <Failure error={error} onRetry={load} /> : identities.value.length === 0 && <Skeleton rows={2} />}
        <ul class="identities">
          {identities.value.map((identity) => (
            <Row key={identity.id} identity={identity} />
          ))}
        </ul>
        <div>
          <Button icon={Plus} onClick={() => edit()}>
            {t("Add a sender address")}
          </Button>
        </div>
      </SettingsSection>
    </>
  );
}
