/** One key of the cluster, which is only used in anchored calls. So no host can take it back to an earlier value. */
import { setTimeout as pause } from "node:timers/promises";

/**
 * Sets the key to `next` if it has the value `expected`. null stands for a key that does not exist.
 *
 * @returns the key's value afterwards. It waits for as long as the cluster cannot confirm that.
 */
export type Swap = (key: string, expected: string | null, next: string) => Promise<string | null>;

export type RegisterOptions = {
  /** The URL of a sidecar that has `--namespace`. */
  readonly endpoint: string;
  /** How many recoveries by the cluster's owner the app accepts. */
  readonly recoveries: number;
  readonly report: (message: string) => void;
  readonly fetch?: typeof fetch;
  readonly pause?: (ms: number) => Promise<void>;
};

type TxnResponse = {
  readonly succeeded?: boolean;
  readonly responses: readonly [{ response_range: { kvs?: readonly [{ value?: string }] } }];
};

/** Longer than a member holds a call. */
const attemptTimeoutMs = 60_000;
const pauseMsMax = 30_000;

export function createSwap(options: RegisterOptions): Swap {
  return async (key, expected, next) => {
    const body = formatTxn(btoa(key), expected, next);
    for (let attempt = 0; ; attempt += 1) {
      try {
        const { succeeded, responses } = await sendAnchored(options, body, attempt > 0);
        if (succeeded) return next;
        const found = responses[0].response_range.kvs?.[0];
        return found === undefined ? null : atob(found.value ?? "");
      } catch (error) {
        // The swap may have happened, or may still. Repeating it is harmless, because no value is used twice.
        const reason = (error as Error).cause ?? error;
        options.report(`Waiting for ${options.endpoint} to confirm the token ${next}: ${reason}`);
        await (options.pause ?? pause)(Math.min(500 * 2 ** attempt, pauseMsMax));
      }
    }
  };
}

function formatTxn(key: string, expected: string | null, next: string): string {
  const condition =
    expected === null
      ? { target: "CREATE", create_revision: 0 }
      : { target: "VALUE", value: btoa(expected) };
  return JSON.stringify({
    compare: [{ key, result: "EQUAL", ...condition }],
    success: [{ request_put: { key, value: btoa(next) } }],
    failure: [{ request_range: { key } }],
  });
}

async function sendAnchored(options: RegisterOptions, body: string, isRetry: boolean) {
  const anchored = String(options.recoveries);
  const response = await (options.fetch ?? fetch)(new URL("/v3/kv/txn", options.endpoint), {
    method: "POST",
    // The sidecar gives each new connection to the next member.
    headers: { anchored, connection: isRetry ? "close" : "keep-alive" },
    body,
    signal: AbortSignal.timeout(attemptTimeoutMs),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`status ${response.status}: ${text.replace(/\p{C}/gu, " ")}`);
  if (response.headers.get("anchored") !== anchored) {
    throw new Error("the response lacks the header Anchored, so upgrade the cluster");
  }
  return JSON.parse(text) as TxnResponse;
}
