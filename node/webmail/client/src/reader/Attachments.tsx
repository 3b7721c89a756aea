// Lists the files of a message.

import { Download, File, FileArchive, FileImage, FileSpreadsheet, FileText, Mail } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { formatSize, isolate, plural, t, type EmailBodyPart } from "../core";
import { Button, Icon, IconButton } from "../ui";
import { fileOfPart, isTnef, previewKind, unpack, type AttachedFile, type Unpacked } from "./files";
import type { MessageImages } from "./images";
import { showPreview } from "./Preview";

/** Further files are listed on request. */
const LISTED_FILES = 24;
/** A larger image gets no thumbnail, which is the whole file. */
const THUMBNAIL_OCTETS = 2 << 20;

interface Props {
  accountId: string;
  parts: EmailBodyPart[];
  images: MessageImages;
  openMessage: (blobId: string) => void;
}

export function Attachments({ accountId, parts, images, openMessage }: Props) {
  const [count, setCount] = useState(LISTED_FILES);
  const given = parts.map((part) => fileOfPart(accountId, part));
  const packed = given.find(isTnef);
  const unpacked = useUnpacked(accountId, packed?.part);
  const files = [...given, ...(unpacked?.files ?? [])];
  if (files.length === 0) return null;
  const open = (file: AttachedFile) => {
    const kind = previewKind(file);
    if (kind === "message") openMessage(file.part?.blobId ?? "");
    else if (kind) showPreview(files.filter((one) => /image|text/.test(previewKind(one) ?? "")), file);
    else file.save();
  };
  return (
    <div class="attachments">
      {unpacked?.hasOnlyRtf && (
        <p class="notice message-note">{t("The text within winmail.dat has Outlook's own format (RTF), and is not shown.")}</p>
      )}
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
    </div>
  );
}

/** Returns the files within a winmail.dat. It stays in the list itself, since it may hold more than files. */
function useUnpacked(accountId: string, part: EmailBodyPart | undefined): Unpacked | undefined {
  const [unpacked, setUnpacked] = useState<Unpacked>();
  useEffect(() => {
    const stop = new AbortController();
    if (part) unpack(fileOfPart(accountId, part), stop.signal).then(setUnpacked, () => undefined);
    return () => stop.abort();
  }, [accountId, part]);
  return unpacked;
}

/** Names the extension, because a long name is cut off before it. */
function kindAndSize({ name, size }: AttachedFile): string {
  const extension = /\.(\w{1,12})[. ]{0,99}$/.exec(name)?.[1];
  return extension === undefined ? formatSize(size) : `${extension.toUpperCase()} · ${formatSize(size)}`;
}

function Thumbnail({ file, images }: { file: AttachedFile; images: MessageImages }) {
  const [url, setUrl] = useState<string | null>(null);
  const part = file.size <= THUMBNAIL_OCTETS ? file.part : undefined;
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
  if (file.type.startsWith("image/")) return FileImage;
  if (/\.(zip|7z|rar|gz|tar)$/i.test(file.name)) return FileArchive;
  if (/\.(xlsx?|ods|csv)$/i.test(file.name)) return FileSpreadsheet;
  return /\.(pdf|docx?|odt|rtf|txt|md)$/i.test(file.name) ? FileText : File;
}
