/** What to verify, and against which policy. */
import type { TcbStatus } from "../../node/src/runtime/attestation.ts";
import type { LocalOptions } from "../clusterAccess/options.ts";

/** The options that `withAttestationOptions` defines. */
export type AttestationPolicy = Omit<
  VerifyOptions,
  | "target"
  | "rpc"
  | "rpcKeys"
  | "rpcPlaintext"
  | "contract"
  | "quorum"
  | "verbose"
  | "strict"
  | "cluster"
  | keyof LocalOptions
>;
export type VerifyOptions = LocalOptions & {
  /** A node's URL, or the contract's address in lower case; absent: the local cluster's. */
  readonly target?: string;
  /** In place of `target`: the URLs of several nodes, of which a healthy one is asked. */
  readonly cluster?: readonly string[];
  /** These may be shown, because they have the placeholder `{key}` in place of each of `rpcKeys`. */
  readonly rpc: readonly string[];
  readonly rpcKeys?: readonly string[];
  /** Whether plain HTTP to another machine counts like any other endpoint. */
  readonly rpcPlaintext?: boolean;
  readonly contract?: string;
  /** A file, or `dev`; absent: Intel's root. */
  readonly root?: string;
  /** The URL of a PCCS. If absent, the newest collateral that any member serves is checked and used. */
  readonly pccs?: string;
  readonly tcbPolicy: readonly TcbStatus[];
  readonly tcbGraceDays: number;
  readonly measurements?: string;
  /** Lower-case hex without 0x. */
  readonly composeHash: readonly string[];
  /** null if a quote's block may have any age. */
  readonly maxAgeMs: number | null;
  readonly timeoutMs: number;
  readonly quorum: boolean;
  readonly verbose: boolean;
  /** Whether a warning of the audit fails the verification. */
  readonly strict?: boolean;
};
