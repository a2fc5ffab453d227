import type { NodeApi } from "../../runtime/nodeApi.ts";
import type { Count, Observe } from "../../runtime/ports.ts";
import type { FindClient } from "../clientAddress.ts";
import type { RateLimit } from "../load/rateLimit.ts";
import type { LazySignal } from "./callSignal.ts";

export type GrpcOptions = {
  readonly service: NodeApi;
  readonly count: Count;
  readonly observe: Observe;
  readonly rateLimit: RateLimit | null;
  readonly findClient?: FindClient | null;
};

export type AdmittedCaller = {
  /** A user's name; null for an anonymous caller, or while auth is disabled. */
  readonly caller: string | null;
  readonly token: string | undefined;
  /** Counts a message towards the caller's rate limit. */
  readonly countMessage: () => void;
};

/** A call whose caller is not known yet. */
export type OpenedCall = {
  readonly signal: LazySignal;
  start(admitted: AdmittedCaller): void;
  fail(error: unknown): void;
};
