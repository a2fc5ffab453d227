/** Everything that was recorded during a run, which is the input of the checks. */
import type { Election, NodeExit, Unobserved } from "../../clusterUnderTest.ts";
import type { StoreEvidence } from "../clients/storeClients.ts";
import type { Operation } from "../history.ts";
import type { FaultRecord } from "../nemesis.ts";
import type { LogConflict, LogEntry, UnreadLog } from "../observe/logs.ts";
import type { ProcessorSpan } from "../observe/processor.ts";
import type { ChainHistory } from "./chainHistory.ts";
import type { DeploymentHistory } from "./deploymentHistory.ts";
import type { JobEvidence } from "./findings.ts";
import type { FlagChange } from "./flagHistory.ts";
import type { Tenure } from "./lockHistory.ts";
import type { LongRead } from "./longReads.ts";
import type { ReadAfterPut } from "./ownWrites.ts";

export type Evidence = {
  readonly operations: readonly Operation[];
  readonly store: StoreEvidence;
  readonly longReads: readonly LongRead[];
  readonly readsAfterPuts: readonly ReadAfterPut[];
  readonly tenures: readonly Tenure[];
  readonly flags: readonly FlagChange[];
  readonly jobs: JobEvidence;
  /** null: members ran no containers. */
  readonly deployment: DeploymentHistory | null;
  /** null outside the production shape. */
  readonly chain: ChainHistory | null;
  /** The faults that were injected or skipped, in order. */
  readonly strikes: readonly FaultRecord[];
  readonly entries: readonly LogEntry[];
  readonly conflicts: readonly LogConflict[];
  /** Logs that could not be read to their end after the clients had stopped. */
  readonly unread: readonly UnreadLog[];
  readonly elections: readonly Election[];
  /** Nodes that exited on their own. */
  readonly endings: readonly NodeExit[];
  readonly mandates: readonly number[] | Unobserved;
  /** The state of each node at the end of the run. */
  readonly finals: readonly NodeFinalState[];
  /** Why the cluster was unhealthy at the end, or after a fault. */
  readonly stuck: string | null;
  /** How long this process waited for a CPU, interval by interval. */
  readonly processor: readonly ProcessorSpan[];
};

/** A node at the end of the run, after the clients have stopped. */
export type NodeFinalState = { readonly node: string } & (FinalState | Unobserved);

export type FinalState = {
  readonly appliedIndex: number;
  readonly value: number;
  /** The newest checkpoint that a quorum signed, as this node reports it. */
  readonly checkpoint: {
    readonly index: number;
    readonly logRoot: string;
    readonly stateHash: string;
  } | null;
};
