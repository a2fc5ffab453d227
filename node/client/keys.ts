/**
 * Decides, for each relay, which members' keys to trust.
 *
 * Safety assumes: at least one of the members that report a key has an honest host, and nobody tampers with the
 * connection to that member. The caller chose these members.
 */
import type { KeyStatement } from "../src/sealed/keyStatement.ts";
import { DoNotRetryError, describeError, type Problem, RelayError } from "./errors.ts";
import type { Members } from "./members.ts";
import { parseRetryAfterMs, readProblem } from "./problem.ts";
import { createTimeout, runUntilAborted } from "./timeout.ts";

/**
 * @param relay the URL to which the request would be sent
 * @throws Error, or returns a rejected promise, if the key does not belong to the member that it names, or belongs to
 * the relay. An error with `outcome: "definite"` means that the key can never pass the check. If that applies to all
 * keys, a call fails immediately.
 */
export type KeyCheck = (key: KeyStatement, relay: string) => void | Promise<void>;

export type KeyDependencies = {
  readonly members: Members;
  readonly fetch: typeof fetch;
  /**
   * If null, a key is trusted when two members report the same key, and `members` contains only the URLs that the
   * caller configured.
   */
  readonly check: KeyCheck | null;
};

export type TrustedKeys = {
  /**
   * Returns the key of a member that can answer calls forwarded by `relay`. Rejects with RelayError or DoNotRetryError.
   */
  for(relay: string, signal: AbortSignal): Promise<KeyStatement>;
  /** Drops a key that is no longer in use. If `relay` reported the key, that relay's keys are fetched again. */
  forget(key: KeyStatement, relay: string): void;
  /**
   * Marks the key's member as unavailable through every relay. For a while, its key is chosen only if there is no
   * alternative.
   */
  avoid(key: KeyStatement): void;
};

/** One member's list of all members' keys. `relay` is the wallet of the reporting member. */
type KeyReport = { readonly relay: string; readonly keys: readonly KeyStatement[] };
type CachedKeys = { readonly untilMs: number; readonly keys: readonly KeyStatement[] };

/** Members accept an old key for an hour after they have a new one. */
const cacheTtlMs = 1_800_000;
/** Longer than the timeout of one attempt, so that the next attempt can use the result. */
const refreshTimeoutMs = 15_000;
/** Members wait up to 3 s for each other's keys. */
const requestTimeoutMs = 4_000;
const avoidDurationMs = 60_000;

export function createTrustedKeys(dependencies: KeyDependencies, nowMs: () => number): TrustedKeys {
  const cacheByRelay = new Map<string, CachedKeys>();
  /** Checking keys takes a second, so concurrent calls share one refresh. */
  const refreshByRelay = new Map<string, Promise<CachedKeys>>();
  /** Until when each member is avoided, by its wallet. */
  const avoidedUntilMs = new Map<string, number>();
  const isUsable = ({ member }: KeyStatement): boolean =>
    nowMs() >= (avoidedUntilMs.get(member) ?? 0);

  async function refresh(relay: string): Promise<CachedKeys> {
    const timeout = createTimeout(refreshTimeoutMs, undefined);
    try {
      const keys = await runUntilAborted(timeout.signal, () =>
        fetchTrustedKeys(dependencies, relay, timeout.signal),
      );
      const cachedKeys = { untilMs: nowMs() + cacheTtlMs, keys };
      cacheByRelay.set(relay, cachedKeys);
      return cachedKeys;
    } finally {
      timeout.clear();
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
      const cachedKeys = cacheByRelay.get(relay);
      const isFresh =
        cachedKeys !== undefined && nowMs() < cachedKeys.untilMs && cachedKeys.keys.some(isUsable);
      const { keys } = isFresh
        ? cachedKeys
        : await runUntilAborted(signal, () => refreshOnce(relay)).catch(throwNotSent);
      const candidates = keys.some(isUsable) ? keys.filter(isUsable) : keys;
      const key = candidates[Math.floor(Math.random() * candidates.length)];
      if (key !== undefined) return key;
      return throwNotSent("it knows no other member that could serve the call");
    },
    forget(key, relay) {
      if (cacheByRelay.get(relay)?.keys.includes(key)) cacheByRelay.delete(relay);
    },
    avoid({ member }) {
      avoidedUntilMs.set(member, nowMs() + avoidDurationMs);
    },
  };
}

function throwNotSent(error: unknown): never {
  if (isPermanentError(error)) throw new DoNotRetryError(describeError(error));
  const backoffMs = error instanceof RelayError ? error.backoffMs : undefined;
  throw new RelayError(describeError(error), { outcome: "definite", backoffMs });
}

/** Whether a `check` reported that the key can never pass. */
const isPermanentError = (error: unknown): boolean =>
  !(error instanceof RelayError) && (error as { outcome?: unknown } | null)?.outcome === "definite";

/**
 * Returns the trusted keys. The keys of the relay and of the confirming member are excluded, because both their hosts
 * know the caller.
 */
async function fetchTrustedKeys(
  { members, fetch, check }: KeyDependencies,
  relay: string,
  signal: AbortSignal,
): Promise<readonly KeyStatement[]> {
  const report = await fetchKeyReport(fetch, relay, signal);
  const gatewayKeys = report.keys.filter(({ member }) => member !== report.relay);
  if (check !== null) {
    const checked = await Promise.allSettled(gatewayKeys.map(async (key) => check(key, relay)));
    const passing = gatewayKeys.filter((_, index) => checked[index]?.status === "fulfilled");
    const reasons = checked.flatMap((result) =>
      result.status === "rejected" ? [result.reason] : [],
    );
    if (passing.length > 0 || reasons.length === 0) return passing;
    // A transient error is more informative than a permanent one.
    throw reasons.find((error) => !isPermanentError(error)) ?? reasons[0];
  }
  const reasons: string[] = [];
  for (const witness of members.all().filter((url) => !isSameOrigin(url, relay))) {
    const witnessReport = await fetchKeyReport(fetch, witness, signal).catch((error: unknown) => {
      reasons.push(`${witness}: ${describeError(error)}`);
      return null;
    });
    const matching = gatewayKeys.filter(
      ({ member, config }) =>
        member !== witnessReport?.relay &&
        witnessReport?.keys.some(
          // The relay may have pretended to be another member.
          (cachedKeys) =>
            cachedKeys.member === member &&
            cachedKeys.config === config &&
            !isSameOrigin(cachedKeys.endpoint, relay),
        ),
    );
    if (witnessReport === null) continue;
    const isConfirmed = witnessReport.relay !== report.relay && matching.length > 0;
    // With another URL, the relay's host could pretend to be another member, and answer the call itself.
    const isListed = witnessReport.keys.some(({ endpoint }) => isSameOrigin(endpoint, relay));
    if (isConfirmed && isListed) return matching;
    reasons.push(
      isConfirmed
        ? `${witness} knows no member at ${relay}: expected the URL that the contract lists`
        : `${witness} does not confirm the key of any third member`,
    );
  }
  throw new Error(`expected three reachable members, or a \`check\`; ${reasons.join("; ")}`);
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
  const isKeyUnknown = response.status === 400;
  return new RelayError(`${code}: ${detail}`, { outcome: "indefinite", backoffMs, isKeyUnknown });
}
