// The list from which a template is inserted, edited or deleted, and the notice on a template in its folder.

import { FileText, Paperclip, Pencil, Trash2 } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { isolate, start, t, usePush } from "../core";
import { Banner, Button, Dialog, Empty, Failure, Icon, IconButton, Skeleton, showDialog, toastError } from "../ui";
import { composeFromTemplate, editDraft } from "./begin";
import type { MessageRef } from "./content";
import type { Draft } from "./draft";
import type { RichText } from "./squire";
import { type Template, deleteTemplate, loadTemplate, loadTemplates } from "./templates";
import { templatesFolder } from "./templates-folder";

type Choice = { insert: () => string } | { edit: MessageRef };

function TemplateList({ draft, close }: { draft: Draft; close: (choice?: Choice) => void }) {
  const [list, setList] = useState<Template[]>();
  const [error, setError] = useState<unknown>();
  const [loads, setLoads] = useState(0);
  const [chosen, setChosen] = useState<string>();
  const reload = () => setLoads((count) => count + 1);
  usePush(["Email", "Mailbox"], reload);
  useEffect(() => {
    const abort = new AbortController();
    setError(undefined);
    loadTemplates(abort.signal).then(setList, (failure: unknown) => !abort.signal.aborted && setError(failure));
    return () => abort.abort();
  }, [loads, templatesFolder(start.accountId)?.id]);
  const row = ({ id, subject, preview, hasAttachment }: Template) => {
    const message = { accountId: start.accountId, emailId: id };
    const title = subject || t("(no subject)");
    const insert = () => {
      setChosen(id);
      loadTemplate(draft, message).then((apply) => close({ insert: apply }), toastError).finally(() => setChosen(undefined));
    };
    const remove = () => {
      setList((all) => all?.filter((one) => one.id !== id));
      deleteTemplate(id).catch(toastError).finally(reload);
    };
    return (
      <li key={id} class="template">
        <button type="button" class="template-text" onClick={insert}>
          <bdi class="template-name truncate">{title}</bdi>
          {chosen === id ? <span class="spinner-ring" /> : hasAttachment && <Icon icon={Paperclip} size={15} label={t("Has attachments")} />}
          <bdi class="template-preview muted truncate">{preview}</bdi>
        </button>
        <IconButton icon={Pencil} label={t("Edit {name}", { name: isolate(title) })} onClick={() => close({ edit: message })} />
        <IconButton icon={Trash2} label={t("Delete {name}", { name: isolate(title) })} onClick={remove} />
      </li>
    );
  };
  const content = () => {
    if (error) return <Failure error={error} onRetry={reload} />;
    if (!list) return <Skeleton rows={3} />;
    if (list.length > 0) return <ul class="templates">{list.map(row)}</ul>;
    return <Empty icon={FileText} title={t("No templates")} text={t("Write a message, and choose “Save as template” in its options.")} />;
  };
  return <Dialog title={t("Insert template")} onClose={() => close()}>{content()}</Dialog>;
}

/** Asks for a template, and inserts it at the cursor of the formatted or the plain text. */
export async function chooseTemplate(draft: Draft, textOf: () => RichText | HTMLTextAreaElement | null | undefined): Promise<void> {
  const choice = await showDialog<Choice>((close) => <TemplateList draft={draft} close={close} />);
  const target = textOf();
  if (!choice || !target) return;
  if ("edit" in choice) return editDraft(choice.edit, "templates");
  const text = choice.insert();
  target.focus();
  if (!(target instanceof HTMLTextAreaElement)) return void target.insertHTML(text);
  target.setRangeText(text, target.selectionStart, target.selectionEnd, "end");
  draft.change({ body: target.value });
}

/** Shows nothing unless the message is a template. */
export function TemplateNotice({ mailboxIds, ...message }: MessageRef & { mailboxIds: Record<string, unknown> }) {
  if (!mailboxIds[templatesFolder(message.accountId)?.id ?? ""]) return null;
  const actions = (
    <div class="row">
      <Button small onClick={() => composeFromTemplate(message)}>{t("Use template")}</Button>
      {message.accountId === start.accountId && <Button small icon={Pencil} onClick={() => editDraft(message, "templates")}>{t("Edit")}</Button>}
    </div>
  );
  return <Banner class="notice" icon={FileText} actions={actions}>{t("This message is a template.")}</Banner>;
}
