// One message of a conversation, collapsed or open.

import { Flag, Paperclip, Reply } from "lucide";
import { useMemo, useState } from "preact/hooks";
import { ScheduledNotice, TemplateNotice, editDraft, reply, scheduledAt } from "../compose";
import { formatDateTime, formatListDate, isPhone, t } from "../core";
import { previewOf } from "../mail/preview";
import { Avatar, Badge, Failure, Icon, IconButton, Menu, Skeleton } from "../ui";
import { Addresses } from "./Addresses";
import { Body, type Look } from "./Body";
import { knownTexts } from "./earlier";
import { factsOf } from "./facts";
import { waysToLeave } from "./listFields";
import { messageMenu } from "./menu";
import { displayName, isUnread, withoutControls, type Content, type Summary } from "./message";
import type { ThreadView } from "./thread";
import { Unsubscribe } from "./Unsubscribe";
import { WarningNotice } from "./WarningNotice";

interface Props {
  view: ThreadView;
  accountId: string;
  summary: Summary;
}

export function Message(props: Props) {
  const { view, accountId, summary } = props;
  const { id, keywords, receivedAt } = summary;
  const [look, setLook] = useState<Look>("usual");
  const isDraft = "$draft" in keywords;
  const isOpen = view.open.value.has(id) && !isDraft;
  const content = isOpen ? view.contents.value.get(id) : undefined;
  const error = view.errors.value.get(id);
  const from = summary.from?.[0];
  const name = from ? displayName(from) : t("(no sender)");
  const toggle = () => (isDraft ? editDraft({ accountId, emailId: id }) : view.setOpen([id], !isOpen));
  return (
    <article class={isOpen ? "message open" : "message"} data-email={id} aria-label={name}>
      <div class="message-head">
        <Avatar name={from?.name ?? undefined} email={from?.email ?? ""} size={isOpen ? 36 : 28} />
        <button type="button" class="message-toggle" aria-expanded={isDraft ? undefined : isOpen} onClick={toggle}>
          {isDraft && <Badge tone="warn">{t("Draft")}</Badge>}
          {!isOpen && isUnread(summary) && <span class="message-unread" role="img" aria-label={t("Unread")} />}
          {!isOpen && scheduledAt({ accountId, emailId: id }) && <Badge tone="warn">{t("Scheduled")}</Badge>}
          <bdi class="message-from">{from?.email === name ? <Address email={name} /> : name}</bdi>
          <bdi class="message-aside">
            {!isOpen ? previewOf(summary) : from && from.email !== name && <Address email={from.email} />}
          </bdi>
          {!isOpen && summary.hasAttachment && <Icon icon={Paperclip} size={15} label={t("Has attachments")} />}
          {keywords.$flagged && <Icon class="message-flag" icon={Flag} size={15} label={t("Flagged")} />}
          <time dateTime={receivedAt} title={formatDateTime(receivedAt)}>
            {isOpen && !isPhone.value ? formatDateTime(receivedAt) : formatListDate(receivedAt)}
          </time>
        </button>
        {content && (
          <div class="message-actions no-print">
            <IconButton class="desktop-only" icon={Reply} label={t("Reply to this message")} onClick={() => reply({ accountId, emailId: id })} />
            <Menu label={t("Message actions")} items={() => messageMenu({ ...props, content, look, setLook })} />
          </div>
        )}
      </div>
      {content && <Opened {...props} content={content} look={look} setLook={setLook} />}
      {isOpen && error !== undefined && <Failure error={error} onRetry={() => void view.loadContents([id])} />}
      {isOpen && error === undefined && !content && view.error.value === undefined && <Skeleton rows={2} />}
    </article>
  );
}

/** Shows an address so that the end of its domain, which tells who has sent a message, is never cut off. */
function Address({ email }: { email: string }) {
  const text = withoutControls(email);
  const at = Math.max(0, text.lastIndexOf("@"));
  return (
    <span class="message-address" dir="ltr" title={text}>
      <span>{text.slice(0, at)}</span>
      <span dir="rtl">
        <bdi dir="ltr">{text.slice(at)}</bdi>
      </span>
    </span>
  );
}

interface OpenedProps extends Props {
  content: Content;
  look: Look;
  setLook: (look: Look) => void;
}

function Opened({ view, accountId, summary, content, look, setLook }: OpenedProps) {
  const facts = factsOf(accountId, summary, content);
  // An answer tells the sender of junk that the address is read.
  const ways = facts.isSuspect ? undefined : waysToLeave(content.headers, facts.verdict);
  const before = view.contentsBefore(summary.id);
  const earlier = useMemo(() => (before.length > 0 ? () => knownTexts(before) : undefined), [before.map(({ blobId }) => blobId).join()]);
  return (
    <>
      <Addresses content={content} isConfirmed={facts.confirmedSender !== undefined}>
        {ways && <Unsubscribe accountId={accountId} emailId={summary.id} ways={ways} />}
      </Addresses>
      <ScheduledNotice accountId={accountId} emailId={summary.id} />
      <TemplateNotice accountId={accountId} emailId={summary.id} mailboxIds={summary.mailboxIds} />
      {facts.warning && <WarningNotice warning={facts.warning} accountId={accountId} emailId={summary.id} isInJunk={facts.isInJunk} />}
      <Body
        accountId={accountId}
        content={content}
        isSuspect={facts.isSuspect}
        confirmedSender={facts.confirmedSender}
        look={look}
        setLook={setLook}
        earlier={earlier}
        loadWhole={() => view.loadContents([summary.id], true)}
      />
    </>
  );
}
