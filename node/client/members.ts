/**
 * Chooses which member to call: the given ones, and those that they report. The member that answered last comes first,
 * and one that failed comes last and is not called for a while.
 */
export type Members = {
  /** @returns the best member to call, and in how many ms that is allowed */
  next(): { readonly url: string; readonly inMs: number };
  answered(url: string): void;
  /** @param restMs how long not to call it, if it said so */
  failed(url: string, restMs?: number): void;
  /** Another member has reported that this one leads. */
  leads(url: string): void;
  /** Replaces all known members except the given ones. */
  learn(urls: readonly string[]): void;
  all(): readonly string[];
};

type Rest = { readonly untilMs: number; readonly failures: number };

const restMsMin = 100;
const restMsMax = 2_000;

export type Manner = {
  /** Only the given members are called, whatever members they report. */
  readonly isClosed?: boolean;
  /** Starts with a random member, so that clients do not all use the same one. */
  readonly isByChance?: boolean;
};

/** @throws TypeError for a value that is not an http URL */
export function createMembers(
  given: readonly string[],
  nowMs: () => number,
  { isClosed = false, isByChance = false }: Manner = {},
): Members {
  const own = given.map(baseOf);
  if (own.length === 0) throw new TypeError("members: expected at least one URL");
  // If all given members use https, never call others over plain http.
  const isSecure = own.every((url) => url.startsWith("https:"));
  const rests = new Map<string, Rest>();
  const first = isByChance ? Math.floor(Math.random() * own.length) : 0;
  let all = [...own.slice(first), ...own.slice(0, first)];

  function prefer(url: string): void {
    rests.delete(url);
    if (all[0] !== url) all = [url, ...all.filter((one) => one !== url)];
  }

  const usable = (url: string): boolean =>
    URL.canParse(url) &&
    (isSecure ? /^https:/ : /^https?:/).test(url) &&
    (!isClosed || own.includes(baseOf(url)));

  return {
    next() {
      const now = nowMs();
      const inMs = (url: string): number => Math.max(0, (rests.get(url)?.untilMs ?? 0) - now);
      const url = all.reduce((best, one) => (inMs(one) < inMs(best) ? one : best));
      return { url, inMs: inMs(url) };
    },
    answered: prefer,
    failed(url, restMs) {
      const failures = (rests.get(url)?.failures ?? 0) + 1;
      const ownMs = Math.min(restMsMax, restMsMin * 2 ** (failures - 1));
      rests.set(url, { untilMs: nowMs() + (restMs ?? ownMs), failures });
      // Its rest may be over before the next try ends. Two silent members would then take turns for ever.
      if (all.includes(url)) all = [...all.filter((one) => one !== url), url];
    },
    leads(url) {
      if (usable(url)) prefer(baseOf(url));
    },
    learn(urls) {
      const known = new Set([...own, ...urls.filter(usable).map(baseOf)]);
      all = [...new Set([...all.filter((url) => known.has(url)), ...known])];
    },
    all: () => all,
  };
}

function baseOf(given: string): string {
  const url = URL.canParse(given) ? new URL(given) : null;
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href.replace(/\/+$/, "");
  throw new TypeError(`members: expected http URLs, got ${JSON.stringify(given)}`);
}
