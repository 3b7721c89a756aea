// Says why a message is junk or deserves care, and lets the user report it or object.

import { Globe, ShieldAlert, TriangleAlert } from "lucide";
import { t } from "../core";
import { markJunk, markNotJunk, setKeyword } from "../mail/actions";
import { Banner, Button, Icon } from "../ui";
import type { Warning } from "./warning";

interface Props {
  warning: Warning;
  accountId: string;
  emailId: string;
  isInJunk: boolean;
}

export function WarningNotice({ warning: { kind, text }, accountId, emailId, isInJunk }: Props) {
  if (kind === "outside") {
    return (
      <p class="notice message-note">
        <Icon icon={Globe} size={15} /> {text}
      </p>
    );
  }
  const target = { accountId, emailIds: [emailId] };
  // The filter learns from the removal of $Phishing only if the message has $NotJunk.
  const trust = async () => {
    await setKeyword(target, "$notjunk", true);
    await setKeyword(target, "$phishing", false);
  };
  const mayReport = !isInJunk && (kind === "phishing" || kind === "forged");
  const report = () => Promise.all([kind === "forged" && setKeyword(target, "$phishing", true), markJunk(target)]);
  const title = {
    harmful: t("Do not open its files."),
    phishing: t("This may be phishing."),
    junk: t("Why is this in Junk?"),
    forged: t("Be careful."),
    unscanned: t("Be careful."),
  }[kind];
  const actions = (
    <>
      {kind === "junk" && <Button small onClick={() => void markNotJunk(target)}>{t("Not junk")}</Button>}
      {mayReport && <Button small variant={kind === "phishing" ? "primary" : undefined} onClick={() => void report()}>{t("Report phishing")}</Button>}
      {kind === "phishing" && <Button small variant="plain" onClick={() => void trust()}>{t("I trust this message")}</Button>}
    </>
  );
  const isSerious = kind === "harmful" || kind === "phishing";
  return (
    <Banner class="notice" tone={isSerious ? "bad" : "warn"} icon={isSerious ? ShieldAlert : TriangleAlert} actions={actions}>
      <strong>{title}</strong> {text}
    </Banner>
  );
}
