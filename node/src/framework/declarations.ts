/** The types that a service's declarations and the code that runs them share. Authors import them from `service.ts`. */
import type { z } from "zod";
import type { Steps } from "../store/steps.ts";
import type { AddedFieldsByRoute } from "./addedFields.ts";

export type ServiceOptions = {
  /**
   * Set this for a service whose code always finishes quickly. The code then runs without a time limit, which saves 10
   * to 50 µs of CPU on each run.
   */
  readonly endsSurely?: boolean;
  /** Further fields in responses, for the clients of a system that this service replaces. */
  readonly addedFields?: AddedFieldsByRoute;
  /** Only for the service that stores uploaded files, which are outside the replicated state. */
  readonly uploads?: Uploads;
  /** Only for the service that runs containers. Its daemons must remove those that an abandoned member has left. */
  readonly startsWhileClosed?: boolean;
  /** Only for the stand-in for built-in services that are off: their names. */
  readonly standsInFor?: readonly string[];
};

/** How uploaded files get into a backup and out of one. `context` is the service's context at a member. */
export type Uploads = {
  /** The names of the files that have not expired. */
  list(tables: never, nowMs: number): Steps<readonly string[]>;
  /** Rejects if no member can supply the file. */
  read(name: string, context: never): Promise<readonly Uint8Array[]>;
  /** Resolves once the file survives the loss of this member. No report can be made meanwhile. */
  restore(name: string, parts: readonly Uint8Array[], context: never): Promise<void>;
};

/** Describes one call. The route, the schemas and `about` are also used to generate the call's page in `/docs`. */
export type CallOptions<
  Body extends z.ZodType,
  Query extends z.ZodType,
  SignedIn extends boolean = boolean,
> = {
  /** Schema of the JSON body. Without it the call takes no body. */
  readonly body?: Body;
  /** Schema of the URL's query. Each parameter arrives as a string. */
  readonly query?: Query;
  /** For a raw route, which parses its URL itself: the query's parameters in words, for readers of `/docs`. */
  readonly parameters?: Readonly<Record<string, string>>;
  /** Schema of the response, for readers of `/docs`. Nothing checks it. */
  readonly returns?: z.ZodType;
  /** A one-line description for the API documentation. */
  readonly about?: string;
  /**
   * Anyone may make this call, regardless of the store's permissions. Use it for calls that are public, or that check a
   * signature themselves.
   */
  readonly open?: boolean;
  /**
   * Anyone who has signed in from a web page may make this call, and nobody else. `caller` is their address. The call is
   * only served sealed, so no gateway can read it.
   */
  readonly signedIn?: SignedIn;
  /**
   * For a raw route other than GET: running it twice does no harm, or its handler honours `Idempotency-Key`. Clients may
   * then repeat it. Otherwise the route refuses that header, and the client library sends the call once.
   */
  readonly repeatable?: boolean;
  /**
   * For a command: return its result only once no host can undo it. The value is the number of the owner's recoveries
   * to accept, usually 0. Refusals and the size of the writes are not held, so they must not depend on a secret. All
   * effects of the service then wait for an anchor too.
   */
  readonly anchored?: number;
  /**
   * Accept the command even while some members lack its route or would reject its input. Set this only if it is fine
   * that those members ignore its effects. The rows that it writes are still checked.
   */
  readonly worksWithOlderMembers?: boolean;
  /**
   * For a service with private tables: accept the command although the service has reached its share of the store. This
   * is the default for DELETE.
   */
  readonly freesSpace?: boolean;
  /**
   * The command only shows what another command would do. Although it writes nothing, it is refused like that command
   * while some members would reject its input.
   */
  readonly dryRun?: boolean;
  /**
   * For a command: a check that has to wait for something, such as the chain. The member that receives the request runs
   * it before it passes the command to the leader. It catches a caller's mistakes, but the command cannot rely on it,
   * because that member's host or release may differ.
   */
  precheck?(context: PrecheckContext<z.output<Body>>): Promise<void>;
};

export type EffectOptions = {
  /**
   * Lets the service's own code give up the effect's transactions with `giveUp(id)`. "root" also allows root, which can
   * then stop any of them, so the service must handle that as an ordinary outcome.
   */
  readonly mayGiveUp: "service" | "root";
};

export type TimerOptions = {
  /** The timer fires once `chainNow()` has reached its time. Hosts can delay it, but cannot make it fire early. */
  readonly clock: "chain";
};

export type PrecheckContext<Body> = Pick<
  Asking<Readonly<Record<string, string>>, unknown>,
  "params" | "refuse"
> & {
  readonly body: Body;
  /** Sends a JSON-RPC request to one of this node's endpoints for the membership contract's chain. */
  rpc(method: string, params: readonly unknown[]): Promise<unknown>;
  /** Like `refuse`, but with 503 and `Retry-After`, because the check could not be made. */
  unavailable(code: string, details?: Readonly<Record<string, unknown>>): never;
};

/** The request part of a handler's context: the call's inputs, its caller, and the function that refuses it. */
export type Asking<Params, Query> = {
  readonly params: Params;
  readonly query: Query;
  /**
   * In a `signedIn` route, the address of the page's user. In any other route, the name of the authenticated store user,
   * or null.
   */
  readonly caller: string | null;
  /**
   * Ends the call with a problem document. Nothing is written.
   *
   * @param status an HTTP status from 400 to 499
   * @param code a machine-readable code, such as "lot.unknown"
   * @param details additional fields of the document; `detail` is a human-readable sentence
   */
  refuse(status: number, code: string, details?: Readonly<Record<string, unknown>>): never;
};

/** A `signedIn` route always has a caller: the user's address, in lower case. */
export type SignedInCaller<SignedIn extends boolean> = [SignedIn] extends [true]
  ? { readonly caller: `0x${string}` }
  : unknown;

/** The cluster that runs this service, as the leader reads it from the contract. */
export type Cluster = {
  readonly chainId: number;
  /** The membership contract. Like the wallets, it is 0x-hex in lower case. */
  readonly contract: string;
  /** The members' wallets, which identify the members in their quotes. */
  readonly members: readonly string[];
  /** Members that are about to leave. Each is removed as soon as the remaining members can do without it. */
  readonly departing: readonly string[];
  /** Maps each wallet to its slot on the contract. */
  readonly slots: Readonly<Record<string, number>>;
  /** Maps each wallet to the name by which people know the member, such as "node2". */
  readonly names?: Readonly<Record<string, string>>;
  /** The last recovery; absent if there was none. A `restored` hook has `origin.recovery` instead. */
  readonly recovery?: Recovery;
};

/** The contract's owner has rolled the cluster back to a backup. */
export type Recovery = {
  /** Counts from 1, and never goes back, even if the same backup is used again. */
  readonly number: number;
  /** The cluster time at which it was completed, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
};

/** The membership contract and its chain. The contract is 0x-hex in lower case. */
export type Chain = Pick<Cluster, "chainId" | "contract">;

export type Report<Input> = { readonly report: string; readonly schema: z.ZodType<Input> };

/**
 * What the writes of a caller without a login count against. `share`: the first three quarters of such callers' share
 * of the store. `reserve`: all of that share. `store`: only the store's quota, like a user's writes.
 */
export type Budget = "share" | "reserve" | "store";

export type ReclaimOptions = {
  /** Root has asked for space, so recent rows should go too. */
  readonly isForced: boolean;
  /** Root accepts that addresses with a nonce far in the future can never sign a call again. */
  readonly blockSigners: boolean;
};
