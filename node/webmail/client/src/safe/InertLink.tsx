// Shows the target of a link that the webmail does not open.

import { t } from "../core";
import { Button, Dialog, showDialog, toast, toastError } from "../ui";

export function showInertLink(target: string): void {
  void showDialog((close) => {
    const copy = () => {
      close();
      navigator.clipboard.writeText(target).then(() => toast(t("Copied")), toastError);
    };
    return (
      <Dialog title={t("Link to a file or program")} size="small" onClose={() => close()} footer={<Button variant="primary" onClick={copy}>{t("Copy address")}</Button>}>
        <p>{t("For your safety, the webmail does not open this kind of link. If you trust the sender, copy the address.")}</p>
        <p class="inert-link" dir="ltr">{target}</p>
      </Dialog>
    );
  });
}
