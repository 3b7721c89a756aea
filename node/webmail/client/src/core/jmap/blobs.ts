// Uploads and downloads (RFC 8620 §6). Their parameters are in the query, because the page's policy names whole paths.

import { RequestError } from "../errors";
import { exchange, persist } from "../http";
import { parseJson, specified } from "../json";
import { start } from "../start";
import { limits } from "./session";
import type { Id } from "./standard";

export interface Uploaded {
  blobId: Id;
  type: string;
  size: number;
}

interface UploadOptions {
  signal?: AbortSignal;
  onProgress?: (sentOctets: number, totalOctets: number) => void;
}

/** A browser opens six connections to a server. Push and method calls need the others. */
const CONCURRENT_UPLOADS = 2;
/** An upload that makes no progress for this long has lost its node. */
const UPLOAD_STALL_MS = 90_000;

const running = new Set<Promise<unknown>>();

/** Uploads once. `fetch` reports no progress, so this uses `XMLHttpRequest`. */
function sendBlob(accountId: Id, blob: Blob, { signal, onProgress }: UploadOptions): Promise<Uploaded> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    const abort = () => request.abort();
    let timer = setTimeout(abort, UPLOAD_STALL_MS);
    request.open("POST", `/jmap/upload?account=${encodeURIComponent(accountId)}`);
    request.setRequestHeader("X-CSRF-Token", start.csrfToken);
    request.setRequestHeader("Content-Type", blob.type || "application/octet-stream");
    request.upload.onprogress = (event) => {
      clearTimeout(timer);
      timer = setTimeout(abort, UPLOAD_STALL_MS);
      onProgress?.(event.loaded, blob.size);
    };
    request.onloadend = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      const isDone = request.status >= 200 && request.status < 300;
      if (isDone) resolve(specified<Uploaded>(parseJson(request.responseText)));
      else reject(RequestError.of(request.status, request.responseText));
    };
    signal?.addEventListener("abort", abort);
    request.send(blob);
  });
}

/** Uploads a file. A repeated upload only leaves an unused blob, so it is retried. */
export async function upload(accountId: Id, blob: Blob, options: UploadOptions = {}): Promise<Uploaded> {
  if (blob.size > limits().maxSizeUpload) throw new RequestError(413);
  while (running.size >= CONCURRENT_UPLOADS) await Promise.race(running);
  const uploaded = persist(() => sendBlob(accountId, blob, options), true, { signal: options.signal, idempotent: true });
  const settled: Promise<unknown> = uploaded.catch(() => undefined).then(() => running.delete(settled));
  running.add(settled);
  return uploaded;
}

export function downloadUrl(accountId: Id, blobId: Id, name: string | null, type: string): string {
  const query = new URLSearchParams({ account: accountId, blob: blobId, name: name || "file", type });
  return `/jmap/download?${query.toString()}`;
}

export function download(accountId: Id, blobId: Id, options: { type?: string; signal?: AbortSignal } = {}): Promise<Blob> {
  const url = downloadUrl(accountId, blobId, null, options.type ?? "application/octet-stream");
  return persist(() => exchange(url, options, (response) => response.blob()), false, options);
}

/** Lets the browser save a file. */
export function saveFile(file: Blob | string, name: string): void {
  const link = document.createElement("a");
  // A `blob:` URL has the page's origin, so its type must be one that the browser never runs.
  link.href = typeof file === "string" ? file : URL.createObjectURL(new Blob([file], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  if (typeof file !== "string") setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
