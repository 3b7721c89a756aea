// Shows the pictures, PDFs, contact cards and text files of a message, one after the other.

import { ChevronLeft, ChevronRight, Download, ZoomIn, ZoomOut } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { AttachedCards, parseCards } from "../contacts";
import { t } from "../core";
import { PdfView } from "../pdf";
import { rasterType, rasterUrl, releaseUrl } from "../safe";
import { Button, Dialog, IconButton, showDialog } from "../ui";
import { Loaded } from "./Loaded";
import { decodeText } from "./charset";
import { fileOfDataUrl, fileOfPart, previewKind, type AttachedFile } from "./files";
import type { Content } from "./message";
import { partOfCid } from "./parts";

export function showPreview(files: AttachedFile[], first: AttachedFile, startsZoomed = false): void {
  void showDialog((close) => <Preview files={files} first={first} startsZoomed={startsZoomed} onClose={() => close()} />);
}

/** Opens a picture of the HTML at its full size. Its source is a `cid:` or a `data:` URL. */
export function showPicture(accountId: string, content: Content, source: string): void {
  const part = source.startsWith("cid:") ? partOfCid(content, source) : undefined;
  const file = part ? fileOfPart(accountId, part) : fileOfDataUrl(source);
  if (file && previewKind(file)) showPreview([file], file, true);
  else file?.save();
}

interface Props {
  files: AttachedFile[];
  first: AttachedFile;
  startsZoomed: boolean;
  onClose: () => void;
}

function Preview({ files, first, startsZoomed, onClose }: Props) {
  const [{ at, isZoomed }, setView] = useState({ at: files.indexOf(first), isZoomed: startsZoomed });
  const file = files[at] ?? first;
  const kind = previewKind(file);
  const isWide = kind === "image" || kind === "pdf";
  const step = (by: number) => setView({ at: (at + by + files.length) % files.length, isZoomed: false });
  useEffect(() => {
    const onKey = ({ key, target, shiftKey }: KeyboardEvent) => {
      // The arrows also scroll what is zoomed, and move in a password.
      const isFree = !isZoomed && !shiftKey && !(target instanceof HTMLInputElement);
      if (isFree && (key === "ArrowRight" || key === "ArrowLeft")) step(key === "ArrowRight" ? 1 : -1);
    };
    document.addEventListener("keydown", onKey, true);
    return () => document.removeEventListener("keydown", onKey, true);
  });
  const zoom = () => setView({ at, isZoomed: !isZoomed });
  const footer = (
    <>
      {isWide && <IconButton icon={isZoomed ? ZoomOut : ZoomIn} label={isZoomed ? t("Fit to the window") : t("Enlarge")} onClick={zoom} />}
      {files.length > 1 && <IconButton icon={ChevronLeft} label={t("Previous file")} onClick={() => step(-1)} />}
      {files.length > 1 && <IconButton icon={ChevronRight} label={t("Next file")} onClick={() => step(1)} />}
      <Button icon={Download} onClick={() => file.save()}>{t("Download")}</Button>
    </>
  );
  return (
    <Dialog title={file.name} size={kind === "cards" ? "medium" : "large"} class={isWide ? "file-preview is-wide" : "file-preview"} onClose={onClose} footer={footer}>
      <Loaded key={at} load={(signal) => file.read(signal)}>
        {(blob) => {
          if (kind === "image") return <Picture blob={blob} file={file} isZoomed={isZoomed} />;
          if (kind === "pdf") return <PdfView file={blob} isZoomed={isZoomed} />;
          return kind === "cards" ? <Cards blob={blob} file={file} /> : <Text blob={blob} file={file} />;
        }}
      </Loaded>
    </Dialog>
  );
}

interface Shown {
  blob: Blob;
  file: AttachedFile;
}

function Picture({ blob, file: { name, type }, isZoomed }: Shown & { isZoomed: boolean }) {
  const [url] = useState(() => rasterUrl(new Blob([blob], { type: rasterType(type, name) ?? "" })));
  const [isDamaged, setDamaged] = useState(false);
  useEffect(() => () => releaseUrl(url ?? ""), [url]);
  if (url === null || isDamaged) return <p>{t("This image cannot be shown.")}</p>;
  return (
    <div class={isZoomed ? "preview-picture is-zoomed" : "preview-picture"} tabIndex={isZoomed ? 0 : undefined}>
      <img src={url} alt={name} onError={() => setDamaged(true)} />
    </div>
  );
}

function Text({ blob, file }: Shown) {
  const load = async () => decodeText(await blob.arrayBuffer(), file.stored?.part.charset, navigator.language);
  return <Loaded load={load}>{(text) => <pre class="reader-source" tabIndex={0}>{text}</pre>}</Loaded>;
}

/** Shows the source of a file that has no card, and on a server without contacts. */
function Cards({ blob, file }: Shown) {
  const load = async (signal: AbortSignal) => {
    const charset = file.stored?.part.charset ?? "utf-8";
    // The server guesses a charset that the file itself does not name.
    const isLabelled = /^(us-ascii|utf-8)$/i.test(charset) || /;charset=/i.test(await blob.text());
    return parseCards(isLabelled ? blob : new Blob([decodeText(await blob.arrayBuffer(), charset, navigator.language)]), signal);
  };
  return <Loaded load={load}>{(cards) => (cards ? <AttachedCards cards={cards} /> : <Text blob={blob} file={file} />)}</Loaded>;
}
