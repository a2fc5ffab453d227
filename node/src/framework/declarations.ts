/** The types that a service's declarations and the code that runs them share. Authors import them from `service.ts`. */
import type { z } from "zod";
import type { AddedFieldsByRoute } from "./addedFields.ts";

export type ServiceOptions = {
  /** For a service whose code never takes long. It is then never cut off, which saves 10 to 50 µs of CPU each time. */
  readonly endsSurely?: boolean;
  /** Further fields in responses, for the clients of a system that this service replaces. */
  readonly addedFields?: AddedFieldsByRoute;
};

/** Describes one call. Its route, the schemas and `about` also make its page in `/docs`. */
export type CallOptions<Body extends z.ZodType, Query extends z.ZodType> = {
  /** Schema of the JSON body. Without it the call takes no body. */
  readonly body?: Body;
  /** Schema of the URL's query, where each parameter is a text. */
  readonly query?: Query;
  /** Schema of the response, for readers of `/docs`. Nothing checks it. */
  readonly returns?: z.ZodType;
  /** One line for people. */
  readonly about?: string;
  /** Anyone may call it, whatever the store's permissions: because it is public, or checks a signature itself. */
  readonly open?: boolean;
};

export type Asking<Params, Query> = {
  readonly params: Params;
  readonly query: Query;
  /** A user of the store; null for anyone else. */
  readonly caller: string | null;
  /**
   * Ends the call with a problem document. Nothing is written.
   *
   * @param status an HTTP status from 400 to 499
   * @param code for programs, such as "lot.unknown"
   * @param more further fields of the document; `detail` is a sentence for people
   */
  refuse(status: number, code: string, more?: Readonly<Record<string, unknown>>): never;
};

/** The cluster that runs this service, as the leader reads it from the contract. */
export type Cluster = {
  readonly chainId: number;
  /** The membership contract. Like the wallets, it is 0x-hex in lower case. */
  readonly contract: string;
  /** The members' wallets, by which their quotes name them. */
  readonly members: readonly string[];
  /** Members that are about to leave. Each is removed as soon as the others can spare it. */
  readonly departing: readonly string[];
  /** Maps each wallet to its slot on the contract. */
  readonly slots: Readonly<Record<string, number>>;
  /** Maps each wallet to the name by which people know the member, such as "node2". */
  readonly names?: Readonly<Record<string, string>>;
};

/** The membership contract and its chain. The contract is 0x-hex in lower case. */
export type Chain = Pick<Cluster, "chainId" | "contract">;

export type Report<Input> = { readonly report: string; readonly schema: z.ZodType<Input> };
