// The menu of one message.

import { Code, Download, Flag, Forward, Mail, Paperclip, Printer, Reply, ReplyAll, SquarePen, Text, Trash2, Users } from "lucide";
import { editAsNew, forward, reply } from "../compose";
import { t } from "../core";
import { remove, setKeyword } from "../mail/actions";
import type { MenuItem } from "../ui";
import { addressMenu } from "./Addresses";
import type { Look } from "./Body";
import type { Content, Summary } from "./message";
import { printMessages } from "./print";
import { senderTools } from "./sender_tools";
import { saveMessage, showSource } from "./Source";
import type { ThreadView } from "./thread";
import { valuesOf } from "./verdict";

interface Subject {
  view: ThreadView;
  accountId: string;
  summary: Summary;
  content: Content;
  look: Look;
  setLook: (look: Look) => void;
}

export function messageMenu({ view, accountId, summary, content, look, setLook }: Subject): MenuItem[] {
  const message = { accountId, emailId: summary.id };
  const target = { accountId, emailIds: [summary.id] };
  const isFlagged = "$flagged" in summary.keywords;
  const isFromList = valuesOf(content.headers, "list-post").some((value) => value.includes("mailto:"));
  const hasAlternative = content.textBody.some(({ partId }) => content.htmlBody.every((part) => part.partId !== partId));
  const from = content.from?.[0];
  const tools = senderTools(accountId, summary, content);
  return [
    { label: t("Reply"), icon: Reply, run: () => reply(message) },
    { label: t("Reply all"), icon: ReplyAll, run: () => reply(message, "all") },
    isFromList && { label: t("Reply to the list"), icon: Users, run: () => reply(message, "list") },
    { label: t("Forward"), icon: Forward, run: () => forward(message) },
    { label: t("Forward as attachment"), icon: Paperclip, run: () => forward(message, "attachment") },
    { label: t("Edit as new message"), icon: SquarePen, run: () => editAsNew(message) },
    "separator",
    {
      label: isFlagged ? t("Remove this message's flag") : t("Flag this message"),
      icon: Flag,
      run: () => void setKeyword(target, "$flagged", !isFlagged),
    },
    { label: t("Mark this message as unread"), icon: Mail, run: () => void setKeyword(target, "$seen", false) },
    { label: t("Delete this message"), icon: Trash2, run: () => void remove(target) },
    "separator",
    hasAlternative && {
      label: look === "plain" ? t("Show with formatting") : t("Show as plain text"),
      icon: Text,
      run: () => setLook(look === "plain" ? "usual" : "plain"),
    },
    { label: t("Print"), icon: Printer, run: () => void printMessages(view, accountId, [summary]) },
    { label: t("Show source"), icon: Code, run: () => showSource(accountId, content) },
    { label: t("Download message"), icon: Download, run: () => saveMessage(accountId, content) },
    "separator",
    ...(from ? addressMenu(from, tools) : tools),
  ];
}
