/**
 * Decides which members' keys to trust, for each relay.
 *
 * Safety assumes: at least one of the members that report a key has an honest host, and nobody tampers with the
 * connection to it. The caller chose these members.
 */
import type { KeyStatement } from "../src/services/privacy/keyStatement.ts";
import { DoNotRetryError, type Problem, RelayError, reasonOf } from "./errors.ts";
import { heeding, limited } from "./limit.ts";
import type { Members } from "./members.ts";
import { problemIn, restMsIn } from "./problem.ts";

/**
 * @param relay the URL to which the request would go
 * @throws Error, or returns a rejected promise, if the key is not that member's, or is the relay's own. An error with
 * `outcome: "definite"` means that the key can never pass. If that applies to all keys, a call fails at once.
 */
export type KeyCheck = (key: KeyStatement, relay: string) => void | Promise<void>;

export type Asking = {
  readonly members: Members;
  readonly fetch: typeof fetch;
  /** If null, a key is trusted when two members report the same, and `members` contains only the caller's own. */
  readonly check: KeyCheck | null;
};

export type TrueKeys = {
  /** The key of a member that can answer calls passed on by `relay`. @throws by its promise: RelayError, DoNotRetryError */
  for(relay: string, signal: AbortSignal): Promise<KeyStatement>;
  /** The key is no longer in use. If `relay` reported it, that relay is asked again. */
  forget(key: KeyStatement, relay: string): void;
  /** The key's member does not serve, through any relay. For a while it is chosen only if there is no other. */
  avoid(key: KeyStatement): void;
};

/** One member's report of all keys. `relay` is its own wallet. */
type Said = { readonly relay: string; readonly keys: readonly KeyStatement[] };
type Known = { readonly untilMs: number; readonly keys: readonly KeyStatement[] };

/** Members accept an old key for an hour after they have a new one. */
const knownMs = 1_800_000;
/** Longer than a try, so that the next try can use the result. */
const learnMs = 15_000;
/** Members wait up to 3 s for each other's keys. */
const askMs = 4_000;
const avoidedMs = 60_000;

export function createTrueKeys(asking: Asking, nowMs: () => number): TrueKeys {
  const knownAt = new Map<string, Known>();
  /** Checking keys takes a second, so calls that start together share it. */
  const learningAt = new Map<string, Promise<Known>>();
  /** Until when each member is avoided, by its wallet. */
  const avoided = new Map<string, number>();
  const isWelcome = ({ member }: KeyStatement): boolean => nowMs() >= (avoided.get(member) ?? 0);

  async function learn(relay: string): Promise<Known> {
    const limit = limited(learnMs, undefined);
    try {
      const keys = await heeding(limit.signal, () => trueKeys(asking, relay, limit.signal));
      const known = { untilMs: nowMs() + knownMs, keys };
      knownAt.set(relay, known);
      return known;
    } finally {
      limit.clear();
      learningAt.delete(relay);
    }
  }

  function learned(relay: string): Promise<Known> {
    const learning = learningAt.get(relay) ?? learn(relay);
    learningAt.set(relay, learning);
    return learning;
  }

  return {
    async for(relay, signal) {
      const known = knownAt.get(relay);
      const isGood = known !== undefined && nowMs() < known.untilMs && known.keys.some(isWelcome);
      const { keys } = isGood
        ? known
        : await heeding(signal, () => learned(relay)).catch(nothingSent);
      const choice = keys.some(isWelcome) ? keys.filter(isWelcome) : keys;
      const key = choice[Math.floor(Math.random() * choice.length)];
      if (key !== undefined) return key;
      return nothingSent("it knows no other member that could answer");
    },
    forget(key, relay) {
      if (knownAt.get(relay)?.keys.includes(key)) knownAt.delete(relay);
    },
    avoid({ member }) {
      avoided.set(member, nowMs() + avoidedMs);
    },
  };
}

function nothingSent(why: unknown): never {
  if (isFinal(why)) throw new DoNotRetryError(reasonOf(why));
  const restMs = why instanceof RelayError ? why.restMs : undefined;
  throw new RelayError(reasonOf(why), { outcome: "definite", restMs });
}

/** Whether a `check` reported that the key can never pass. */
const isFinal = (why: unknown): boolean =>
  !(why instanceof RelayError) && (why as { outcome?: unknown } | null)?.outcome === "definite";

/**
 * Returns keys of members other than the relay and the member that confirms them, as that
 * one's host also knows the caller.
 */
async function trueKeys(
  { members, fetch, check }: Asking,
  relay: string,
  signal: AbortSignal,
): Promise<readonly KeyStatement[]> {
  const answer = await ask(fetch, relay, signal);
  const others = answer.keys.filter(({ member }) => member !== answer.relay);
  if (check !== null) {
    const checked = await Promise.allSettled(others.map(async (key) => check(key, relay)));
    const passing = others.filter((_, at) => checked[at]?.status === "fulfilled");
    const reasons = checked.flatMap((one) => (one.status === "rejected" ? [one.reason] : []));
    if (passing.length > 0 || reasons.length === 0) return passing;
    // An error that may go away says more than those that never will.
    throw reasons.find((why) => !isFinal(why)) ?? reasons[0];
  }
  const reasons: string[] = [];
  for (const witness of members.all().filter((url) => !isAt(url, relay))) {
    const seen = await ask(fetch, witness, signal).catch((error: unknown) => {
      reasons.push(`${witness}: ${reasonOf(error)}`);
      return null;
    });
    const alike = others.filter(
      ({ member, config }) =>
        member !== seen?.relay &&
        seen?.keys.some(
          // The relay may have pretended to be another member.
          (known) =>
            known.member === member && known.config === config && !isAt(known.endpoint, relay),
        ),
    );
    if (seen === null) continue;
    const isConfirmed = seen.relay !== answer.relay && alike.length > 0;
    // With another URL, the relay's host could pretend to be another member, and answer the call itself.
    const isListed = seen.keys.some(({ endpoint }) => isAt(endpoint, relay));
    if (isConfirmed && isListed) return alike;
    reasons.push(
      isConfirmed
        ? `${witness} knows no member at ${relay}: expected the URL that the contract lists`
        : `${witness} confirms no third one's key`,
    );
  }
  throw new Error(`expected three members that answer, or a \`check\`; ${reasons.join("; ")}`);
}

const isAt = (endpoint: string, url: string): boolean =>
  URL.canParse(endpoint) && new URL(endpoint).origin === new URL(url).origin;

async function ask(fetch: Asking["fetch"], member: string, until: AbortSignal): Promise<Said> {
  const { signal, clear } = limited(askMs, until);
  try {
    const response = await fetch(`${member}/api/v1/privacy/keys`, { signal, cache: "no-store" });
    if (!response.ok) throw refusedBy(response, await problemIn(response));
    return (await response.json()) as Said;
  } finally {
    clear();
  }
}

/** The relay's own error. It may have passed the request on all the same. */
export function refusedBy(
  response: Response,
  { code, title, detail = title }: Problem,
): RelayError {
  const restMs = restMsIn(response);
  return new RelayError(`${code}: ${detail}`, { outcome: "indefinite", restMs });
}
