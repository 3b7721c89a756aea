// Fetches the images of one message: its own parts by JMAP, and remote ones through the server.

import { signal } from "@preact/signals";
import { download, http, type EmailBodyPart } from "../core";
import { rasterType, rasterUrl, releaseUrl, type ImageLoader } from "../safe";
import type { Content } from "./message";
import { partOfCid } from "./parts";

/** Further images of a message stay empty. */
const MESSAGE_IMAGES = 300;
/** A browser has six connections to a server, and push and JMAP need some. */
const PARALLEL_IMAGES = 3;

/** The messages, by blob id, whose remote images the user has allowed while the page is open. */
export const allowedMessages = signal(new Set<string>());

/** The images of the messages that are open. */
export const shownImages = new WeakMap<Content, MessageImages>();

export class MessageImages {
  /** Whether an image is missing from the message, could not be fetched, or is beyond the limit. */
  readonly hasFailed = signal(false);

  private readonly accountId: string;
  private readonly content: Content;
  private readonly stop = new AbortController();
  private readonly urls = new Map<string, Promise<string | null>>();
  /** The URLs that are there, by source and by blob id. */
  private readonly ready = new Map<string, string>();
  private readonly waiting: (() => void)[] = [];
  private running = 0;

  constructor(accountId: string, content: Content) {
    this.accountId = accountId;
    this.content = content;
  }

  loader(allowsRemote: boolean): ImageLoader {
    return (source) => {
      if (!source.startsWith("cid:")) return allowsRemote ? this.once(source, () => this.remote(source)) : Promise.resolve(null);
      const part = partOfCid(this.content, source);
      if (!part) this.hasFailed.value = true;
      return part ? this.ofPart(part) : Promise.resolve(null);
    };
  }

  ofPart({ blobId, type, name }: EmailBodyPart): Promise<string | null> {
    const raster = rasterType(type, name);
    if (blobId === null || raster === null) return Promise.resolve(null);
    return this.once(blobId, () => download(this.accountId, blobId, { type: raster, signal: this.stop.signal }));
  }

  /** Returns the URL of a part, or of a `cid:` or web source, if it is loaded. */
  loaded(source: string | EmailBodyPart): string | undefined {
    const found = typeof source === "string" && source.startsWith("cid:") ? partOfCid(this.content, source) : source;
    return this.ready.get(typeof found === "string" ? found : (found?.blobId ?? ""));
  }

  /** Stops fetching, and frees the images. */
  close(): void {
    this.stop.abort();
    for (const pending of this.urls.values()) void pending.then((url) => url !== null && releaseUrl(url));
  }

  private async remote(url: string): Promise<Blob> {
    const response = await http("/mail/image", { method: "POST", json: { url }, signal: this.stop.signal });
    return response.blob();
  }

  private async once(key: string, fetch: () => Promise<Blob>): Promise<string | null> {
    const pending = this.urls.get(key) ?? (this.urls.size < MESSAGE_IMAGES ? this.inTurn(fetch) : undefined);
    if (pending) this.urls.set(key, pending);
    const url = (await pending) ?? null;
    if (url === null) this.hasFailed.value = true;
    else this.ready.set(key, url);
    return url;
  }

  private async inTurn(fetch: () => Promise<Blob>): Promise<string | null> {
    if (this.running < PARALLEL_IMAGES) this.running += 1;
    else await new Promise<void>((resolve) => this.waiting.push(resolve));
    try {
      return this.stop.signal.aborted ? null : rasterUrl(await fetch());
    } catch {
      return null;
    } finally {
      const next = this.waiting.shift();
      if (next) next();
      else this.running -= 1;
    }
  }
}
