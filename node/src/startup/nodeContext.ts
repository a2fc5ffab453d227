/** The components that a node has from the start. Further components are added as the chain and the peers respond. */

import type { Watch } from "../chain/contract/watch.ts";
import type { Config } from "../config/config.ts";
import type { Quotas } from "../config/quotas.ts";
import type { Environment } from "../config/values.ts";
import type { AnyService } from "../framework/anyService.ts";
import type { CallContract } from "../lib/walletSignature.ts";
import type { Attestation } from "../runtime/nodeApi.ts";
import type { NodeState } from "../runtime/nodeState.ts";
import type { Journal, Log } from "../runtime/ports.ts";
import type { ElectionLog } from "../runtime/report/electionLog.ts";
import type { ReadAppSecret } from "../runtime/secrets/appSecrets.ts";
import type { SharedSecrets } from "../runtime/secrets/sharedSecrets.ts";
import type { AttestationServices } from "../tee/attestation.ts";
import type { VerifierProcess } from "../tee/quote/verifierProcess.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import type { BootIdentity } from "../transport/identity.ts";
import type { Adapters } from "./adapters.ts";
import type { Files } from "./configuredFiles.ts";

export type NodeOptions = {
  readonly config: Config;
  /** The variables from which `config` was read. */
  readonly environment: Environment;
  readonly files: Files;
  readonly services: readonly AnyService[];
  readonly adapters: Adapters;
  readonly version: string;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly onHalt: (exitCode: number, why: string) => void;
};

export type NodeContext = NodeOptions & {
  readonly identity: BootIdentity;
  /** The hash of the clients' TLS key, as in quotes. */
  readonly tlsKey: string;
  readonly journal: Journal;
  readonly quotas: Quotas;
  readonly signatures: VerifierProcess;
  readonly nodeState: NodeState;
  readonly elections: ElectionLog;
  /** Sets what the node waits for, which clients can see; null for nothing. */
  readonly onWaiting: (reason: string | null) => void;
  /** Aborts when the node stops. */
  readonly signal: AbortSignal;
  /** null until the chain has responded. */
  attestation: NodeAttestation | null;
  /** null until the chain has responded. */
  callContract: CallContract | null;
  /** null until the chain has responded. */
  readAppSecret: ReadAppSecret | null;
  /** null until the chain has responded. */
  secrets: SharedSecrets | null;
  /** null until there are peers. */
  watch: Watch | null;
};

export type NodeAttestation = AttestationServices & {
  /** This boot's proof, for clients. */
  readonly present: (nonce: string | null) => Promise<Attestation>;
};
