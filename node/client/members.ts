/**
 * Chooses which member to call, from the configured members and the members that they report. The member that responded
 * last is tried first. A member that failed is tried last, after a backoff.
 */
export type Members = {
  /** @returns the best member to call, and how many milliseconds to wait before calling it */
  next(): { readonly url: string; readonly waitMs: number };
  markSucceeded(url: string): void;
  /** @param backoffMs how long to avoid the member, if it sent `Retry-After` */
  markFailed(url: string, backoffMs?: number): void;
  /** Records that another member has reported this URL as the leader. */
  markLeader(url: string): void;
  /** Replaces the discovered members. The configured members are always kept. */
  setDiscovered(urls: readonly string[]): void;
  /** Replaces all members. There must be at least one. */
  replace(urls: readonly string[]): void;
  all(): readonly string[];
};

type Backoff = { readonly untilMs: number; readonly failures: number };

const backoffMsMin = 100;
const backoffMsMax = 2_000;

export type SelectionOptions = {
  /** Call only the configured members, and ignore any other members that they report. */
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
  let configured = urls.map((url) => parseBaseUrl(url));
  if (configured.length === 0) throw new TypeError("members: expected at least one URL");
  // If all configured members use https, never call discovered members over plain http.
  const isSecure = configured.every((url) => url.startsWith("https:"));
  const backoffs = new Map<string, Backoff>();
  const startIndex = randomStart ? Math.floor(Math.random() * configured.length) : 0;
  let all = [...configured.slice(startIndex), ...configured.slice(0, startIndex)];

  function prefer(url: string): void {
    backoffs.delete(url);
    if (all[0] !== url) all = [url, ...all.filter((candidate) => candidate !== url)];
  }

  const isUsable = (url: string): boolean =>
    URL.canParse(url) &&
    (isSecure ? /^https:/ : /^https?:/).test(url) &&
    (!configuredOnly || configured.includes(parseBaseUrl(url)));

  function setDiscovered(discovered: readonly string[]): void {
    const usable = discovered.filter(isUsable).map((url) => parseBaseUrl(url));
    const known = new Set([...configured, ...usable]);
    all = [...new Set([...all.filter((url) => known.has(url)), ...known])];
  }

  return {
    next() {
      const now = nowMs();
      const inMs = (url: string): number => Math.max(0, (backoffs.get(url)?.untilMs ?? 0) - now);
      const url = all.reduce((best, candidate) =>
        inMs(candidate) < inMs(best) ? candidate : best,
      );
      return { url, waitMs: inMs(url) };
    },
    markSucceeded: prefer,
    markFailed(url, backoffMs) {
      const failures = (backoffs.get(url)?.failures ?? 0) + 1;
      const exponentialMs = Math.min(backoffMsMax, backoffMsMin * 2 ** (failures - 1));
      backoffs.set(url, { untilMs: nowMs() + (backoffMs ?? exponentialMs), failures });
      // Move the member to the end of the list. Its backoff may expire before the next attempt ends, and the client
      // would otherwise alternate between two unresponsive members forever.
      if (all.includes(url)) all = [...all.filter((candidate) => candidate !== url), url];
    },
    markLeader(url) {
      if (isUsable(url)) prefer(parseBaseUrl(url));
    },
    setDiscovered,
    replace(urls) {
      configured = [...urls];
      setDiscovered([]);
    },
    all: () => all,
  };
}

export function parseBaseUrl(text: string, option = "members"): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url !== null && /^https?:$/.test(url.protocol)) return url.href.replace(/\/+$/, "");
  throw new TypeError(`${option}: expected http URLs, got ${JSON.stringify(text)}`);
}
