// The contents of a draft's parts: their uploads, and the URLs by which the editor shows images.

import { signal } from "@preact/signals";
import { download, randomId, start, t, upload } from "../core";
import { rasterUrl, releaseUrl } from "../safe";
import { type Part, partType } from "./content";
import { readFile, writeFile } from "./local";
import { problemText } from "./problems";

/** An upload that is running, or has failed. */
export interface Transfer {
  sentOctets: number;
  problem?: string;
}

export function isUploaded(part: Part): boolean {
  return part.blob?.accountId === start.accountId;
}

export function newCid(): string {
  return `${randomId()}@sterna`;
}

export class Files {
  /** By the key of the part. */
  readonly transfers = signal<ReadonlyMap<string, Transfer>>(new Map());
  private readonly contents = new Map<string, Blob>();
  private readonly stored = new Set<string>();
  private readonly running = new Map<string, { done: Promise<void>; abort: AbortController }>();
  private readonly urls = new Map<string, Promise<string | null>>();

  constructor(
    private readonly draftKey: string,
    private readonly onUploaded: (key: string, blobId: string) => void,
  ) {}

  /** Returns the part for a file. It is not uploaded yet. */
  add(file: Blob, name: string, cid: string | null): Part {
    const key = randomId();
    this.contents.set(key, file);
    return { key, name, type: partType(file.type), charset: null, size: file.size, cid, blob: null };
  }

  /** Returns the content of a part if this browser has it. */
  async local(part: Part): Promise<Blob | undefined> {
    const file = this.contents.get(part.key) ?? (await readFile(this.draftKey, part.key));
    if (file) this.contents.set(part.key, file);
    return file;
  }

  private async read(part: Part, signal?: AbortSignal): Promise<Blob> {
    const local = await this.local(part);
    if (local) return local;
    if (!part.blob) throw new Error(t("This file is no longer available. Remove it, and attach it again."));
    const file = await download(part.blob.accountId, part.blob.blobId, { type: part.type, ...(signal && { signal }) });
    this.contents.set(part.key, file);
    return file;
  }

  /** Adds to the local copy the files that no Email has yet. */
  keep(parts: Part[]): void {
    for (const part of parts.filter((one) => !isUploaded(one) && !this.stored.has(one.key))) {
      const file = this.contents.get(part.key);
      if (!file) continue;
      this.stored.add(part.key);
      void writeFile(this.draftKey, part.key, file);
    }
  }

  /** Notes that the local copy was removed. */
  forgetStored(): void {
    this.stored.clear();
  }

  /** Starts the uploads that are missing, except those that have failed. */
  uploadMissing(parts: Part[]): void {
    for (const part of parts) if (!isUploaded(part) && !this.transfers.peek().has(part.key)) this.upload(part);
  }

  upload(part: Part): void {
    const abort = new AbortController();
    const { signal } = abort;
    const report = (transfer?: Transfer) => !signal.aborted && this.report(part.key, transfer);
    const run = async () => {
      try {
        const file = await this.read(part, signal);
        const onProgress = (sentOctets: number) => report({ sentOctets });
        const { blobId } = await upload(start.accountId, file, { signal, onProgress });
        this.onUploaded(part.key, blobId);
        report();
      } catch (error) {
        report({ sentOctets: 0, problem: problemText(error) });
      }
      if (!signal.aborted) this.running.delete(part.key);
    };
    report({ sentOctets: 0 });
    this.running.set(part.key, { done: run(), abort });
  }

  private report(key: string, transfer?: Transfer): void {
    const transfers = new Map(this.transfers.peek());
    if (transfer) transfers.set(key, transfer);
    else transfers.delete(key);
    this.transfers.value = transfers;
  }

  cancel(key: string): void {
    this.running.get(key)?.abort.abort();
    this.running.delete(key);
    this.report(key);
  }

  cancelAll(): void {
    for (const key of [...this.running.keys()]) this.cancel(key);
  }

  get isUploading(): boolean {
    return this.running.size > 0;
  }

  get hasFailed(): boolean {
    return [...this.transfers.peek().values()].some(({ problem }) => problem !== undefined);
  }

  /** Waits until the running uploads have ended. */
  async settled(): Promise<void> {
    await Promise.all([...this.running.values()].map(({ done }) => done));
  }

  /** Resolves to null if the image cannot be shown. */
  imageUrl(part: Part): Promise<string | null> {
    const url = this.urls.get(part.key) ?? this.read(part).then(rasterUrl, () => null);
    this.urls.set(part.key, url);
    return url;
  }

  releaseUrls(): void {
    for (const pending of this.urls.values()) void pending.then((url) => url && releaseUrl(url));
    this.urls.clear();
  }
}
