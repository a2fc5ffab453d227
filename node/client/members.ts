/**
 * Chooses which member to call: the given ones, and those that they report. The member that answered last comes first,
 * and one that failed comes last and is not called for a while.
 */
export type Members = {
  /** @returns the best member to call, and in how many ms that is allowed */
  next(): { readonly url: string; readonly inMs: number };
  answered(url: string): void;
  /** @param backoffMs how long to avoid the member, if it sent `Retry-After` */
  failed(url: string, backoffMs?: number): void;
  /** Another member has reported that this one leads. */
  leads(url: string): void;
  /** Replaces all known members except the given ones. */
  learn(urls: readonly string[]): void;
  all(): readonly string[];
};

type Backoff = { readonly untilMs: number; readonly failures: number };

const backoffMsMin = 100;
const backoffMsMax = 2_000;

export type SelectionOptions = {
  /** Only the given members are called, whatever members they report. */
  readonly configuredOnly?: boolean;
  /** Starts with a random member, so that clients do not all use the same one. */
  readonly randomStart?: boolean;
};

/** @throws TypeError for a value that is not an http URL */
export function createMembers(
  urls: readonly string[],
  nowMs: () => number,
  { configuredOnly = false, randomStart = false }: SelectionOptions = {},
): Members {
  const configured = urls.map(parseBaseUrl);
  if (configured.length === 0) throw new TypeError("members: expected at least one URL");
  // If all given members use https, never call others over plain http.
  const isSecure = configured.every((url) => url.startsWith("https:"));
  const backoffs = new Map<string, Backoff>();
  const first = randomStart ? Math.floor(Math.random() * configured.length) : 0;
  let all = [...configured.slice(first), ...configured.slice(0, first)];

  function prefer(url: string): void {
    backoffs.delete(url);
    if (all[0] !== url) all = [url, ...all.filter((one) => one !== url)];
  }

  const isUsable = (url: string): boolean =>
    URL.canParse(url) &&
    (isSecure ? /^https:/ : /^https?:/).test(url) &&
    (!configuredOnly || configured.includes(parseBaseUrl(url)));

  return {
    next() {
      const now = nowMs();
      const inMs = (url: string): number => Math.max(0, (backoffs.get(url)?.untilMs ?? 0) - now);
      const url = all.reduce((best, one) => (inMs(one) < inMs(best) ? one : best));
      return { url, inMs: inMs(url) };
    },
    answered: prefer,
    failed(url, backoffMs) {
      const failures = (backoffs.get(url)?.failures ?? 0) + 1;
      const exponentialMs = Math.min(backoffMsMax, backoffMsMin * 2 ** (failures - 1));
      backoffs.set(url, { untilMs: nowMs() + (backoffMs ?? exponentialMs), failures });
      // Move it to the end: its backoff may expire before the next attempt ends, and two unresponsive members would
      // then take turns forever.
      if (all.includes(url)) all = [...all.filter((one) => one !== url), url];
    },
    leads(url) {
      if (isUsable(url)) prefer(parseBaseUrl(url));
    },
    learn(urls) {
      const known = new Set([...configured, ...urls.filter(isUsable).map(parseBaseUrl)]);
      all = [...new Set([...all.filter((url) => known.has(url)), ...known])];
    },
    all: () => all,
  };
}

function parseBaseUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href.replace(/\/+$/, "");
  throw new TypeError(`members: expected http URLs, got ${JSON.stringify(text)}`);
}
