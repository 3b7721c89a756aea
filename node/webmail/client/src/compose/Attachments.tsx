// The attachments of a draft, with the progress of their uploads.

import { CircleAlert, Paperclip, RotateCw, X } from "lucide";
import { downloadUrl, formatSize, isolate, t } from "../core";
import { Icon, IconButton, Progress } from "../ui";
import { type Part, usedParts } from "./content";
import type { Draft } from "./draft";

function Attachment({ draft, part }: { draft: Draft; part: Part }) {
  const transfer = draft.files.transfers.value.get(part.key);
  const problem = transfer?.problem;
  const name = isolate(part.name);
  const { blob } = part;
  return (
    <li class={problem ? "composer-file is-failed" : "composer-file"}>
      <Icon icon={problem ? CircleAlert : Paperclip} size={15} />
      <div class="composer-file-text">
        <div class="row">
          {blob ? (
            <a class="truncate" href={downloadUrl(blob.accountId, blob.blobId, part.name, part.type)} download={part.name}>
              <bdi>{part.name}</bdi>
            </a>
          ) : (
            <bdi class="truncate">{part.name}</bdi>
          )}
          <span class="muted">{formatSize(part.size)}</span>
        </div>
        {problem && <span role="alert">{problem}</span>}
        {transfer && !problem && <Progress value={transfer.sentOctets} max={part.size || 1} label={t("Uploading {name}", { name })} />}
      </div>
      {problem && <IconButton small icon={RotateCw} label={t("Upload {name} again", { name })} onClick={() => draft.files.upload(part)} />}
      <IconButton small icon={X} label={t("Remove {name}", { name })} onClick={() => draft.removePart(part.key)} />
    </li>
  );
}

/** An image in the text is listed only until it is uploaded. */
export function Attachments({ draft }: { draft: Draft }) {
  const transfers = draft.files.transfers.value;
  const parts = usedParts(draft.content.value).filter((part) => part.cid === null || transfers.has(part.key));
  if (parts.length === 0) return null;
  return (
    <ul class="composer-files" aria-label={t("Attachments")}>
      {parts.map((part) => (
        <Attachment key={part.key} draft={draft} part={part} />
      ))}
    </ul>
  );
}
