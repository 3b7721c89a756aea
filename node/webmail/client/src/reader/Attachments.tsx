// Lists the files of a message.

import { Contact, Download, File, FileArchive, FileImage, FileSpreadsheet, FileText, Mail } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { formatSize, isolate, plural, t, type EmailBodyPart } from "../core";
import { Button, Icon, IconButton, toastError } from "../ui";
import { fileOfPart, previewKind, saveArchive, type AttachedFile } from "./files";
import type { MessageImages } from "./images";
import { showPreview } from "./Preview";

/** Further files are listed on request. */
const LISTED_FILES = 24;
/** A larger image gets no thumbnail, which is the whole file. */
const THUMBNAIL_OCTETS = 2 << 20;
/** An embedded picture with so many octets or pixels is listed too. Logos and banners have fewer. */
const LARGE_PICTURE = { octets: 200 << 10, pixels: 400_000 };

interface Props {
  accountId: string;
  subject: string;
  parts: EmailBodyPart[];
  /** The pictures that the HTML embeds. */
  pictures: EmailBodyPart[];
  images: MessageImages;
  openMessage: (blobId: string) => void;
}

export function Attachments({ accountId, subject, parts, pictures, images, openMessage }: Props) {
  const [count, setCount] = useState(LISTED_FILES);
  const files = [...parts, ...useLarge(pictures, images)].map((part) => fileOfPart(accountId, part));
  if (files.length === 0) return null;
  const open = (file: AttachedFile) => {
    const kind = previewKind(file);
    if (kind === "message") openMessage(file.stored?.part.blobId ?? "");
    else if (kind) showPreview(files.filter((one) => (previewKind(one) ?? "message") !== "message"), file);
    else file.save();
  };
  return (
    <div class="attachments">
      <ul aria-label={t("Attachments")}>
        {files.slice(0, count).map((file, at) => (
          <li class="attachment" key={at}>
            <button type="button" class="attachment-open" title={file.name} onClick={() => open(file)}>
              <Thumbnail file={file} images={images} />
              <bdi class="attachment-name">{file.name}</bdi>
              <span class="muted small">{kindAndSize(file)}</span>
            </button>
            <IconButton icon={Download} label={t("Download {name}", { name: isolate(file.name) })} onClick={() => file.save()} />
          </li>
        ))}
      </ul>
      {files.length > count && (
        <Button small onClick={() => setCount(files.length)}>
          {plural(files.length - count, "Show {count} more file", "Show {count} more files")}
        </Button>
      )}
      {files.length > 1 && <DownloadAll files={files} subject={subject} />}
    </div>
  );
}

function useLarge(pictures: EmailBodyPart[], images: MessageImages): EmailBodyPart[] {
  const [measured, setMeasured] = useState<(string | null)[]>([]);
  useEffect(() => {
    for (const part of pictures) {
      const image = new Image();
      image.onload = () => image.naturalWidth * image.naturalHeight >= LARGE_PICTURE.pixels && setMeasured((ids) => [...ids, part.partId]);
      void images.ofPart(part).then((url) => url !== null && (image.src = url));
    }
  }, [pictures, images]);
  return pictures.filter(({ partId, size }) => size >= LARGE_PICTURE.octets || measured.includes(partId));
}

/** The download goes on if the message is closed. */
function DownloadAll({ files, subject }: { files: AttachedFile[]; subject: string }) {
  const [isBusy, setBusy] = useState(false);
  const save = async () => {
    setBusy(true);
    await saveArchive(files, subject).catch((error: unknown) => toastError(error, t("Could not download the files.")));
    setBusy(false);
  };
  return <Button small icon={FileArchive} busy={isBusy} onClick={() => void save()}>{t("Download all")}</Button>;
}

/** Names the extension, because a long name is cut off before it. */
function kindAndSize({ name, size }: AttachedFile): string {
  const extension = /\.(\w{1,12})[. ]{0,99}$/.exec(name)?.[1];
  return extension === undefined ? formatSize(size) : `${extension.toUpperCase()} · ${formatSize(size)}`;
}

function Thumbnail({ file, images }: { file: AttachedFile; images: MessageImages }) {
  const [url, setUrl] = useState<string | null>(null);
  const part = file.size <= THUMBNAIL_OCTETS ? file.stored?.part : undefined;
  useEffect(() => {
    setUrl(null);
    if (part) void images.ofPart(part).then(setUrl);
  }, [images, part]);
  return (
    <span class="attachment-icon">
      {url === null ? <Icon icon={iconOf(file)} size={20} /> : <img src={url} alt="" onError={() => setUrl(null)} />}
    </span>
  );
}

function iconOf(file: AttachedFile) {
  if (previewKind(file) === "message") return Mail;
  if (previewKind(file) === "cards") return Contact;
  if (file.type.startsWith("image/")) return FileImage;
  if (/\.(zip|7z|rar|gz|tar)$/i.test(file.name)) return FileArchive;
  if (/\.(xlsx?|ods|csv)$/i.test(file.name)) return FileSpreadsheet;
  return /\.(pdf|docx?|odt|rtf|txt|md)$/i.test(file.name) ? FileText : File;
}
