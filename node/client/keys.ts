/**
 * Decides which members' keys to trust, for each relay.
 *
 * Safety assumes: at least one of the members that report a key has an honest host, and nobody tampers with the
 * connection to it. The caller chose these members.
 */
import type { KeyStatement } from "../src/services/privacy/keyStatement.ts";
import { DoNotRetryError, describeError, type Problem, RelayError } from "./errors.ts";
import type { Members } from "./members.ts";
import { parseRetryAfterMs, readProblem } from "./problem.ts";
import { createTimeout, runUntilAborted } from "./timeout.ts";

/**
 * @param relay the URL to which the request would go
 * @throws Error, or returns a rejected promise, if the key is not that member's, or is the relay's own. An error with
 * `outcome: "definite"` means that the key can never pass. If that applies to all keys, a call fails at once.
 */
export type KeyCheck = (key: KeyStatement, relay: string) => void | Promise<void>;

export type KeyDependencies = {
  readonly members: Members;
  readonly fetch: typeof fetch;
  /** If null, a key is trusted when two members report the same, and `members` contains only the caller's own. */
  readonly check: KeyCheck | null;
};

export type TrustedKeys = {
  /** The key of a member that can answer calls passed on by `relay`. Rejects with RelayError, DoNotRetryError */
  for(relay: string, signal: AbortSignal): Promise<KeyStatement>;
  /** The key is no longer in use. If `relay` reported it, that relay is asked again. */
  forget(key: KeyStatement, relay: string): void;
  /** The key's member does not serve, through any relay. For a while it is chosen only if there is no other. */
  avoid(key: KeyStatement): void;
};

/** One member's report of all keys. `relay` is its own wallet. */
type KeyReport = { readonly relay: string; readonly keys: readonly KeyStatement[] };
type CachedKeys = { readonly untilMs: number; readonly keys: readonly KeyStatement[] };

/** Members accept an old key for an hour after they have a new one. */
const cacheTtlMs = 1_800_000;
/** Longer than a try, so that the next try can use the result. */
const refreshTimeoutMs = 15_000;
/** Members wait up to 3 s for each other's keys. */
const requestTimeoutMs = 4_000;
const avoidedMs = 60_000;

export function createTrustedKeys(dependencies: KeyDependencies, nowMs: () => number): TrustedKeys {
  const cacheByRelay = new Map<string, CachedKeys>();
  /** Checking keys takes a second, so calls that start together share it. */
  const refreshByRelay = new Map<string, Promise<CachedKeys>>();
  /** Until when each member is avoided, by its wallet. */
  const avoided = new Map<string, number>();
  const isUsable = ({ member }: KeyStatement): boolean => nowMs() >= (avoided.get(member) ?? 0);

  async function refresh(relay: string): Promise<CachedKeys> {
    const limit = createTimeout(refreshTimeoutMs, undefined);
    try {
      const keys = await runUntilAborted(limit.signal, () =>
        fetchTrustedKeys(dependencies, relay, limit.signal),
      );
      const known = { untilMs: nowMs() + cacheTtlMs, keys };
      cacheByRelay.set(relay, known);
      return known;
    } finally {
      limit.clear();
      refreshByRelay.delete(relay);
    }
  }

  function refreshOnce(relay: string): Promise<CachedKeys> {
    const pending = refreshByRelay.get(relay) ?? refresh(relay);
    refreshByRelay.set(relay, pending);
    return pending;
  }

  return {
    async for(relay, signal) {
      const known = cacheByRelay.get(relay);
      const isFresh = known !== undefined && nowMs() < known.untilMs && known.keys.some(isUsable);
      const { keys } = isFresh
        ? known
        : await runUntilAborted(signal, () => refreshOnce(relay)).catch(throwNotSent);
      const choice = keys.some(isUsable) ? keys.filter(isUsable) : keys;
      const key = choice[Math.floor(Math.random() * choice.length)];
      if (key !== undefined) return key;
      return throwNotSent("it knows no other member that could answer");
    },
    forget(key, relay) {
      if (cacheByRelay.get(relay)?.keys.includes(key)) cacheByRelay.delete(relay);
    },
    avoid({ member }) {
      avoided.set(member, nowMs() + avoidedMs);
    },
  };
}

function throwNotSent(error: unknown): never {
  if (isFinal(error)) throw new DoNotRetryError(describeError(error));
  const backoffMs = error instanceof RelayError ? error.backoffMs : undefined;
  throw new RelayError(describeError(error), { outcome: "definite", backoffMs });
}

/** Whether a `check` reported that the key can never pass. */
const isFinal = (error: unknown): boolean =>
  !(error instanceof RelayError) && (error as { outcome?: unknown } | null)?.outcome === "definite";

/**
 * Returns keys of members other than the relay and the member that confirms them, as that
 * one's host also knows the caller.
 */
async function fetchTrustedKeys(
  { members, fetch, check }: KeyDependencies,
  relay: string,
  signal: AbortSignal,
): Promise<readonly KeyStatement[]> {
  const report = await fetchKeyReport(fetch, relay, signal);
  const others = report.keys.filter(({ member }) => member !== report.relay);
  if (check !== null) {
    const checked = await Promise.allSettled(others.map(async (key) => check(key, relay)));
    const passing = others.filter((_, at) => checked[at]?.status === "fulfilled");
    const reasons = checked.flatMap((one) => (one.status === "rejected" ? [one.reason] : []));
    if (passing.length > 0 || reasons.length === 0) return passing;
    // A transient error is more informative than a permanent one.
    throw reasons.find((error) => !isFinal(error)) ?? reasons[0];
  }
  const reasons: string[] = [];
  for (const witness of members.all().filter((url) => !isSameOrigin(url, relay))) {
    const seen = await fetchKeyReport(fetch, witness, signal).catch((error: unknown) => {
      reasons.push(`${witness}: ${describeError(error)}`);
      return null;
    });
    const matching = others.filter(
      ({ member, config }) =>
        member !== seen?.relay &&
        seen?.keys.some(
          // The relay may have pretended to be another member.
          (known) =>
            known.member === member &&
            known.config === config &&
            !isSameOrigin(known.endpoint, relay),
        ),
    );
    if (seen === null) continue;
    const isConfirmed = seen.relay !== report.relay && matching.length > 0;
    // With another URL, the relay's host could pretend to be another member, and answer the call itself.
    const isListed = seen.keys.some(({ endpoint }) => isSameOrigin(endpoint, relay));
    if (isConfirmed && isListed) return matching;
    reasons.push(
      isConfirmed
        ? `${witness} knows no member at ${relay}: expected the URL that the contract lists`
        : `${witness} confirms no third one's key`,
    );
  }
  throw new Error(`expected three members that answer, or a \`check\`; ${reasons.join("; ")}`);
}

const isSameOrigin = (endpoint: string, url: string): boolean =>
  URL.canParse(endpoint) && new URL(endpoint).origin === new URL(url).origin;

async function fetchKeyReport(
  fetch: KeyDependencies["fetch"],
  member: string,
  outerSignal: AbortSignal,
): Promise<KeyReport> {
  const { signal, clear } = createTimeout(requestTimeoutMs, outerSignal);
  try {
    const response = await fetch(`${member}/api/v1/privacy/keys`, { signal, cache: "no-store" });
    if (!response.ok) throw toRelayError(response, await readProblem(response));
    return (await response.json()) as KeyReport;
  } finally {
    clear();
  }
}

/** Converts the relay's own error. The relay may still have forwarded the request. */
export function toRelayError(
  response: Response,
  { code, title, detail = title }: Problem,
): RelayError {
  const backoffMs = parseRetryAfterMs(response);
  return new RelayError(`${code}: ${detail}`, { outcome: "indefinite", backoffMs });
}
