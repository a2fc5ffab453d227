/** The options of a tunnel to a cluster, or to the node in the same CVM. */
import type { AuditSources } from "../verify/audit/audit.ts";
import type { VerifyOptions } from "../verify/options.ts";
import type { IdentityFiles } from "./identity.ts";

export type ConnectOptions = VerifyOptions & {
  readonly port: number;
  /** The client certificate and key; null if none is presented to members. */
  readonly identity: IdentityFiles | null;
  /** The options for a tunnel to the node in the same CVM; null for a tunnel to all members that pass verification. */
  readonly ownNode: OwnOptions | null;
  /** Set if the tunnel signs in with this machine's quote. */
  readonly attest: AttestOptions | null;
  /** What `--strict` compares the cluster with; null without that option. */
  readonly audit: AuditSources | null;
  /** It serves nothing if the contract has more recoveries; null to follow every recovery. */
  readonly recoveriesMax: number | null;
  /** Whether to serve each member's metrics, in place of a tunnel. */
  readonly metrics: boolean;
};

export type AttestOptions = {
  /** The guest agent's endpoint; undefined for dstack's default. */
  readonly agent: string | undefined;
  /** Whether the program's whole key space is its private one. */
  readonly namespace: boolean;
};

export type OwnOptions = {
  /** The port of the node on this machine. */
  readonly nodePort: number;
  /** The guest agent's endpoint; undefined for dstack's default. */
  readonly agent: string | undefined;
  readonly secrets: readonly string[];
  readonly secretsDir: string;
};
