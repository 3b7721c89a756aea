// Shows and saves a message as it is stored.

import { Download } from "lucide";
import { download, downloadUrl, formatSize, saveFile, t } from "../core";
import { Banner, Button, Dialog, showDialog } from "../ui";
import { Loaded } from "./Loaded";
import { withoutControls, type Content } from "./message";

/** Of a larger message only the header is shown. */
const SOURCE_OCTETS = 1 << 20;

export function saveMessage(accountId: string, { blobId, subject }: Content): void {
  const name = `${withoutControls(subject ?? "").replace(/[\\/:*?"<>|]/g, " ").trim().slice(0, 80) || "message"}.eml`;
  saveFile(downloadUrl(accountId, blobId, name, "message/rfc822"), name);
}

export function showSource(accountId: string, content: Content): void {
  const isLarge = content.size > SOURCE_OCTETS;
  const load = async (signal: AbortSignal) => {
    if (isLarge) return content.headers.map(({ name, value }) => `${name}:${value}`).join("\n");
    return (await download(accountId, content.blobId, { signal })).text();
  };
  const footer = <Button icon={Download} onClick={() => saveMessage(accountId, content)}>{t("Download message")}</Button>;
  void showDialog((close) => (
    <Dialog title={t("Message source")} size="large" onClose={() => close()} footer={footer}>
      {isLarge && <Banner>{t("The message has {size}, so only its header is shown.", { size: formatSize(content.size) })}</Banner>}
      <Loaded load={load}>{(text) => <pre class="reader-source" tabIndex={0}>{text}</pre>}</Loaded>
    </Dialog>
  ));
}
