// The button that leaves a mailing list.

import { useState } from "preact/hooks";
import { parseMailto, sendMailto } from "../compose";
import { http, isolate, t } from "../core";
import { openLink } from "../safe";
import { Button, confirm, toast, toastError } from "../ui";
import type { Ways } from "./listFields";
import { withoutControls } from "./message";

interface Props {
  accountId: string;
  emailId: string;
  ways: Ways;
}

export function Unsubscribe({ accountId, emailId, ways: { oneClick, mailto, page } }: Props) {
  const [state, setState] = useState<"idle" | "busy" | "done">("idle");
  const address = mailto?.slice("mailto:".length).split("?")[0];
  const leave = async () => {
    setState("busy");
    try {
      if (oneClick !== undefined) {
        await http("/mail/unsubscribe", { method: "POST", json: { url: oneClick } });
        toast(t("You are unsubscribed."));
      } else if (mailto !== undefined) {
        await sendMailto(mailto, { accountId, emailId });
        toast(t("A request to unsubscribe was sent to {address}.", { address: isolate(address ?? "") }));
      }
      setState("done");
    } catch (error) {
      setState("idle");
      const action = { label: t("Open the list's page"), run: () => openLink(page ?? "") };
      if (page === undefined) toastError(error, t("Could not unsubscribe."));
      else toast(t("Could not unsubscribe."), { tone: "bad", action });
    }
  };
  const onClick = () => {
    if (oneClick !== undefined) void leave();
    else if (mailto !== undefined) void confirmRequest(mailto).then((isWanted) => (isWanted ? leave() : undefined));
    else openLink(page ?? "");
  };
  if (state === "done") return <span class="message-unsubscribe muted small">{t("Unsubscribed")}</span>;
  return (
    <Button small class="message-unsubscribe" title={oneClick ?? address ?? page} busy={state === "busy"} onClick={onClick}>
      {t("Unsubscribe")}
    </Button>
  );
}

/** Shows the request first: the sender has chosen its recipient and its words, and it goes out in the user's name. */
function confirmRequest(mailto: string): Promise<boolean> {
  const { to, subject, text } = parseMailto(mailto);
  const address = isolate(withoutControls(to[0]?.email ?? ""));
  const request = (
    <>
      <p>{t("This sends a message in your name to {address}.", { address })}</p>
      <pre class="reader-source">{`${subject}\n${text}`.trim().replace(/\s+/g, " ")}</pre>
    </>
  );
  return confirm({ title: t("Unsubscribe"), text: request, action: t("Send") });
}
