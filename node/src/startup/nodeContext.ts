/** The components that a node has from the start. `join.ts` creates the others. */

import type { Config } from "../config/config.ts";
import type { Quotas } from "../config/quotas.ts";
import type { Environment } from "../config/values.ts";
import type { AnyService } from "../framework/anyService.ts";
import type { NodeState } from "../runtime/nodeState.ts";
import type { Journal, Log } from "../runtime/ports.ts";
import type { ElectionLog } from "../runtime/report/electionLog.ts";
import type { VerifierProcess } from "../tee/quote/verifierProcess.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import type { RecentLog } from "../telemetry/recentLog.ts";
import type { BootIdentity } from "../transport/identity.ts";
import type { Adapters } from "./adapters.ts";
import type { Files } from "./configuredFiles.ts";
import type { ProcessRecord } from "./processRecord.ts";

export type NodeOptions = {
  readonly config: Config;
  /** The variables from which `config` was read. */
  readonly environment: Environment;
  readonly files: Files;
  readonly services: readonly AnyService[];
  readonly adapters: Adapters;
  readonly version: string;
  readonly log: Log;
  readonly recentLog: RecentLog;
  readonly processRecord: ProcessRecord;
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
  /** For the parts that start early, and use later parts once those exist. */
  readonly nodeState: NodeState;
  readonly elections: ElectionLog;
  /** Sets what the node waits for, which clients can see; null for nothing. */
  readonly onWaiting: (reason: string | null) => void;
  /** Aborts when the node stops. */
  readonly signal: AbortSignal;
};
