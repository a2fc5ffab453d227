/**
 * Calls a cluster's services, from Node.js and from web pages. It needs only `fetch`.
 *
 * It calls any member that responds, and ensures that a service's command takes effect only once, however often it is sent.
 * The routes under `/v3/` and `/@cluster/` ignore idempotency keys, so it does not repeat a write to them that may have run.
 */

import type { Domain } from "../src/services/typedCall.ts";
import { callAnchored, type KeyRoute } from "./anchored.ts";
import type {
  CallArguments,
  CallsOf,
  Declared,
  ResultOf,
  RoutesOf,
  RowOf,
  Unsigned,
  WatchRoutes,
} from "./callTypes.ts";
import { createDiscovery } from "./discovery.ts";
import type { KeyCheck } from "./keys.ts";
import { createMembers } from "./members.ts";
import { createObliviousSender } from "./oblivious.ts";
import { buildRequest, type CallInput, type CallOptions } from "./request.ts";
import { type Connection, callWithRetries, parseResult } from "./retries.ts";
import { type Account, withSignatures } from "./signed.ts";
import { type Change, type WatchOptions, watch } from "./watch.ts";

export type ClientOptions = {
  /** URLs of some members. The client discovers the remaining members through them. */
  readonly members: readonly string[];
  /** A token from `login`. Tokens expire, so you can pass a function instead, which is called before each attempt. */
  readonly token?: string | (() => string | Promise<string>);
  /** The default timeout for a call, including all retries and backoff. The default is 30 s, and 65 s for anchored calls. */
  readonly timeoutMs?: number;
  /** Replaces the platform's `fetch`, for example to pin certificates. */
  readonly fetch?: typeof fetch;
  /**
   * One member relays each call and another answers it, so that no single host knows both the caller and the call. The
   * client chooses its relay at random once, and keeps that relay while it works, so no other host learns the client's
   * address.
   *
   * `check` verifies the members' keys. Without `check`, the client uses only the URLs in `members`, and trusts a third
   * member's key only if two of them report that same key. Watches are not possible in this mode.
   */
  readonly oblivious?: boolean | { readonly check: KeyCheck };
};

export type Cluster = {
  /**
   * Typed by the service's declarations: `service<typeof flags>()`, for which `import type` is enough. Without a type,
   * it accepts every route and returns `unknown`.
   */
  service<Of extends Declared>(): ServiceClient<Of>;
  /**
   * For routes that an address has to sign, such as those of jobs. Bodies get `by`, `nonce` and `signature` added.
   *
   * @param domain the cluster's chain and contract, as in `chain` of `GET /status`
   */
  signedBy<Of extends Declared>(account: Account, domain: Domain): SignedClient<Of>;
  /**
   * Returns a proof of a log entry, once the members have signed a checkpoint for it. `client/verify` checks the proof.
   */
  receipt(index: number, callOptions?: CallOptions): Promise<string>;
  /** Returns a proof of a key's value in the store, or of the key's absence. */
  proof(key: string, callOptions?: CallOptions): Promise<string>;
};

export type ServiceClient<Of extends Declared> = {
  /**
   * @returns the service's result
   * @throws RefusedError, UnansweredError, UnconfirmedError; or the reason of `signal`
   */
  call<Route extends RoutesOf<Of>>(
    route: Route,
    ...args: OptionalIfEmpty<CallArguments<CallsOf<Of>[Route]> & RouteOptions<Route>>
  ): Promise<ResultOf<CallsOf<Of>[Route]>>;
  /** Yields the whole table, and then each of its changes once and in order, whichever member serves it. */
  watch<Route extends WatchRoutes<Of>>(
    route: Route,
    ...args: OptionalIfEmpty<CallArguments<CallsOf<Of>[Route]> & WatchOptions>
  ): AsyncGenerator<Change<RowOf<CallsOf<Of>[Route]>>, void, undefined>;
};

export type SignedClient<Of extends Declared> = {
  /** @throws the same errors as `ServiceClient.call`, or the account's error if signing fails */
  call<Route extends RoutesOf<Of>>(
    route: Route,
    ...args: OptionalIfEmpty<CallArguments<Unsigned<CallsOf<Of>[Route]>> & CallOptions>
  ): Promise<ResultOf<CallsOf<Of>[Route]>>;
};

/** The argument is optional if none of its fields is required. */
type OptionalIfEmpty<Options> =
  Partial<Options> extends Options ? [given?: Options] : [given: Options];

type RouteOptions<Route extends string> = CallOptions &
  (Route extends KeyRoute
    ? {
        /**
         * Returns only once no host can undo the call, and never repeats it. The value is the number of recoveries by
         * the cluster's owner that you accept, normally 0.
         */
        readonly anchored?: number;
      }
    : unknown) &
  (Route extends `GET ${string}`
    ? { readonly consistency?: "linearizable" | "local" | "uncommitted" }
    : {
        /** Your own key, for a command that must take effect only once even if this program restarts. */
        readonly idempotencyKey?: string;
      });

/**
 * @throws TypeError if `members` are not http URLs. With `oblivious`, also if the platform has no cryptography, or
 * there are fewer than two members and no `check`.
 */
export function createClient(options: ClientOptions): Cluster {
  const { token, oblivious = false, timeoutMs = 30_000 } = options;
  const { fetch = (...args) => globalThis.fetch(...args) } = options;
  const nowMs = () => performance.now();
  const getToken = typeof token === "function" ? token : () => token;
  const check = typeof oblivious === "object" ? oblivious.check : null;
  // Without `check`, use only the configured members: a member could list its own host as another member, and so
  // confirm its own keys.
  const members = createMembers(options.members, nowMs, {
    configuredOnly: oblivious !== false && check === null,
    randomStart: oblivious !== false,
  });
  const discover = createDiscovery({ members, fetch }, nowMs);
  const send = oblivious
    ? createObliviousSender({ members, fetch, check }, nowMs)
    : (member: string, path: string, init: RequestInit) => fetch(`${member}${path}`, init);
  // A member ends an anchored call after 60 s, and two blocks of Ethereum can take most of that.
  const onceTimeoutMs = options.timeoutMs ?? 65_000;
  const connection: Connection = {
    members,
    discover,
    send,
    token: getToken,
    timeoutMs,
    onceTimeoutMs,
  };
  const service = {
    async call(route: string, args: CallInput = {}) {
      if (args.anchored === undefined)
        return await callWithRetries(connection, buildRequest(route, args), args, parseResult);
      if (oblivious) throw new TypeError("anchored: expected a client that is not oblivious");
      return await callAnchored(connection, route, args);
    },
    watch(route: string, args: CallInput = {}) {
      if (oblivious) throw new TypeError("watch: expected a client that is not oblivious");
      return watch(connection, buildRequest(route, args), args);
    },
  };
  const fetchText = async (route: string, args: CallInput) =>
    callWithRetries(connection, buildRequest(route, args), args, (response) => response.text());
  return {
    service: <Of extends Declared>() => service as unknown as ServiceClient<Of>,
    signedBy<Of extends Declared>(account: Account, domain: Domain) {
      const call = withSignatures(service.call, account, domain);
      return { call } as unknown as SignedClient<Of>;
    },
    receipt: (index, callOptions) =>
      fetchText("GET /receipts/:index", { ...callOptions, params: { index: String(index) } }),
    proof: (key, callOptions) => fetchText("GET /proof", { ...callOptions, query: { key } }),
  };
}

// biome-ignore lint/performance/noBarrelFile: the one entry of a package
export { type Domain, type TypedCall, typedCall } from "../src/services/typedCall.ts";
export {
  CallError,
  type Problem,
  RefusedError,
  UnansweredError,
  UnconfirmedError,
} from "./errors.ts";
export type { Account, Change, KeyCheck };
