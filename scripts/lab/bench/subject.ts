/** The system under test of a benchmark: a replicated service on this machine. */
import type { BenchChain } from "./recovery/chain.ts";
import type { PeerNetwork } from "./recovery/network.ts";

export type HttpRequest = {
  readonly url: string;
  readonly method: "GET" | "POST" | "PUT";
  /** JSON text; `null` for none. */
  readonly body: string | null;
};

export type Member = {
  readonly name: string;
  /** `null` while the member does not run. */
  pid(): number | null;
};

export type BenchSystem = {
  readonly name: string;
  readonly members: readonly Member[];
  /** Where clients reach the members, in the same order. */
  readonly urls: readonly string[];
  /** If there are any, loads call these instead of `urls`: the first for writes, and the last for reads and watches. */
  readonly sidecars?: readonly (Member & { readonly url: string })[];
  /** Sent with every call of a load, once permissions are enabled. */
  readonly token?: string;
  /** Position of the member that leads. */
  leader(): Promise<number>;
  /** One durable write, sent to that member. */
  write(position: number): HttpRequest;
  /** A read of that member's local state, which may be stale. */
  localRead(position: number): HttpRequest;
  /** Extracts a write's position in the history from its acknowledgement. Later writes have higher positions. */
  writePosition(acknowledgement: unknown): number;
  /** The position of the newest write that a local read shows, taken from its response. */
  visiblePosition(response: unknown): number;
  /**
   * Sends a signal to the member. For SIGKILL and SIGTERM it resolves once the process has exited, for other signals immediately.
   */
  signal(position: number, signal: "SIGKILL" | "SIGTERM" | "SIGSTOP" | "SIGCONT"): Promise<void>;
  /** Starts a killed member again. */
  restart(position: number): Promise<void>;
  /**
   * Resolves once the member takes part in the cluster.
   * @throws Error on timeout
   */
  ready(position: number): Promise<void>;
  /** Can cut or delay the links between members; `null` if there is no proxy between them. */
  readonly network: PeerNetwork | null;
  /** Absent if the system has no chain. */
  readonly chain?: BenchChain;
  stop(): Promise<void>;
};

export type GrowableBenchSystem = BenchSystem & {
  /** Adds a member with an empty disk to the end of `members` and `urls`. Resolves once its process runs. */
  addMember(): Promise<void>;
};

/** @returns whether the service acknowledged the request */
export async function send(target: HttpRequest, signal: AbortSignal): Promise<boolean> {
  return (await fetchJson(target, signal)) !== null;
}

/** @returns the JSON response; `null` if the service rejected the request or did not respond */
export async function fetchJson(target: HttpRequest, signal: AbortSignal): Promise<unknown> {
  const { url, method, body } = target;
  try {
    const response = await fetch(url, {
      method,
      body,
      ...(body === null ? {} : { headers: { "content-type": "application/json" } }),
      signal,
    });
    const text = await response.text();
    return response.ok ? JSON.parse(text) : null;
  } catch {
    return null;
  }
}
