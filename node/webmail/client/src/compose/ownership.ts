// Lets only one tab work on a draft's local copy. The browser ends the claims of a tab that closes or crashes.

/** How long other tabs get to answer if the browser has no Web Locks, which need TLS. */
const ANSWER_MS = 1_000;

type Release = () => void;

function lock(name: string): Promise<Release | undefined> {
  return new Promise((resolve) => {
    const hold = (granted: Lock | null) => (granted ? new Promise<void>((release) => resolve(release)) : resolve(undefined));
    navigator.locks.request(name, { ifAvailable: true }, hold).catch(() => resolve(() => undefined));
  });
}

/** Of tabs that ask at the same time, that with the highest random number gets the draft. */
async function ask(name: string): Promise<Release | undefined> {
  const channel = new BroadcastChannel(name);
  let rank = Math.random();
  const isFree = await new Promise<boolean>((resolve) => {
    channel.onmessage = ({ data }: MessageEvent<unknown>) => {
      if (typeof data !== "number") return;
      if (data > rank) resolve(false);
      else if (data < rank) channel.postMessage(rank);
    };
    channel.postMessage(rank);
    setTimeout(() => resolve(true), ANSWER_MS);
  });
  rank = Infinity;
  if (isFree) return () => channel.close();
  channel.close();
  return undefined;
}

/** Resolves to the function that ends the claim, or to undefined if another tab has the draft. */
export function claim(key: string): Promise<Release | undefined> {
  const name = `sterna-draft-${key}`;
  return "locks" in navigator ? lock(name) : ask(name);
}
