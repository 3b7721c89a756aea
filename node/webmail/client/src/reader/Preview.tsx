// Shows the raster images and text files of a message, one after the other.

import { ChevronLeft, ChevronRight, Download } from "lucide";
import { useEffect, useRef, useState } from "preact/hooks";
import { t } from "../core";
import { rasterType, rasterUrl, releaseUrl } from "../safe";
import { Button, Dialog, IconButton, showDialog } from "../ui";
import { Loaded } from "./Loaded";
import { decodeText, previewKind, type AttachedFile } from "./files";

export function showPreview(files: AttachedFile[], first: AttachedFile): void {
  void showDialog((close) => <Preview files={files} first={first} onClose={() => close()} />);
}

function Preview({ files, first, onClose }: { files: AttachedFile[]; first: AttachedFile; onClose: () => void }) {
  const [at, setAt] = useState(files.indexOf(first));
  const file = files[at] ?? first;
  const step = useRef((by: number) => setAt((now) => (now + by + files.length) % files.length)).current;
  useEffect(() => {
    const onKey = ({ key }: KeyboardEvent) => step(Number(key === "ArrowRight") - Number(key === "ArrowLeft"));
    document.addEventListener("keydown", onKey, true);
    return () => document.removeEventListener("keydown", onKey, true);
  }, [step]);
  const footer = (
    <>
      {files.length > 1 && <IconButton icon={ChevronLeft} label={t("Previous file")} onClick={() => step(-1)} />}
      {files.length > 1 && <IconButton icon={ChevronRight} label={t("Next file")} onClick={() => step(1)} />}
      <Button icon={Download} onClick={() => file.save()}>{t("Download")}</Button>
    </>
  );
  const readText = async (signal: AbortSignal) => decodeText(await (await file.read(signal)).arrayBuffer(), file.part?.charset);
  return (
    <Dialog title={file.name} size="large" class="file-preview" onClose={onClose} footer={footer}>
      {previewKind(file) === "image" ? (
        <Loaded key={at} load={(signal) => file.read(signal)}>{(blob) => <Picture blob={blob} file={file} />}</Loaded>
      ) : (
        <Loaded key={at} load={readText}>{(text) => <pre class="reader-source" tabIndex={0}>{text}</pre>}</Loaded>
      )}
    </Dialog>
  );
}

function Picture({ blob, file: { name, type } }: { blob: Blob; file: AttachedFile }) {
  const [url] = useState(() => rasterUrl(new Blob([blob], { type: rasterType(type, name) ?? "" })));
  const [isDamaged, setDamaged] = useState(false);
  useEffect(() => () => releaseUrl(url ?? ""), [url]);
  if (url === null || isDamaged) return <p>{t("This image cannot be shown.")}</p>;
  return <img src={url} alt={name} onError={() => setDamaged(true)} />;
}
