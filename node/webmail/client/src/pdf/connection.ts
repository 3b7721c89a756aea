// The page's connection to the worker that draws one PDF. It gets back only pixels, texts and numbers.

import { http, specified } from "../core";
import type { Answer, Request } from "./protocol";

const WORKER_URL = "/mail/pdf.js";
/** A worker that takes longer for a request is ended. */
const ANSWER_TIMEOUT_MS = 60_000;

interface Policy {
  createScriptURL: (url: string) => string;
}

let policy: Policy | undefined;

/** The policy can produce no other URL. */
function workerUrl(): string {
  const { trustedTypes } = specified<{ trustedTypes?: { createPolicy: (name: string, rules: Policy) => Policy } }>(window);
  policy ??= trustedTypes?.createPolicy("pdf", { createScriptURL: () => WORKER_URL });
  return policy?.createScriptURL(WORKER_URL) ?? WORKER_URL;
}

export class PdfConnection {
  private readonly worker = new Worker(workerUrl());
  private readonly channel = new MessageChannel();
  private readonly stop = new AbortController();
  private last: Promise<unknown> = Promise.resolve();
  private receive: ((answer: Answer) => void) | undefined;
  private resources: Promise<void> | undefined;

  constructor() {
    this.worker.onmessage = this.worker.onerror = () => this.close();
    this.worker.postMessage(null, [this.channel.port2]);
    this.channel.port1.onmessage = ({ data }: MessageEvent<Answer>) => {
      if (data.kind === "needsResources") this.resources ??= this.sendResources().catch(() => this.close());
      else this.receive?.(data);
    };
  }

  /** Sends a request after those before it. It fails if it is no longer wanted by then. */
  ask(request: Request, signal?: AbortSignal): Promise<Answer> {
    const send = () =>
      new Promise<Answer>((resolve) => {
        if (signal?.aborted || this.stop.signal.aborted) return resolve({ kind: "failed" });
        const timer = setTimeout(() => this.close(), ANSWER_TIMEOUT_MS);
        this.receive = (answer) => {
          clearTimeout(timer);
          resolve(answer);
        };
        this.channel.port1.postMessage(request, "file" in request ? [request.file] : []);
      });
    const answer = this.last.then(send);
    this.last = answer.then(() => undefined);
    return answer;
  }

  /** Ends the worker. All requests fail from then on. */
  close(): void {
    this.stop.abort();
    this.worker.terminate();
    this.channel.port1.close();
    this.receive?.({ kind: "failed" });
  }

  private async sendResources(): Promise<void> {
    const file = await (await http("/mail/pdf.bin", { signal: this.stop.signal })).arrayBuffer();
    this.channel.port1.postMessage({ kind: "resources", file } satisfies Request, [file]);
  }
}
