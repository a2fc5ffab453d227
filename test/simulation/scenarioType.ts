/** Everything that defines one simulated run, apart from its seed. */
import type { ChainOutage } from "./faults/chainOutages.ts";
import type { Fault } from "./faults/plan.ts";
import type { NetworkSettings } from "./world/network.ts";

/** Its times count like those of faults. */
export type Recovery = {
  readonly atMs: number;
  readonly genesisSize: number;
  /** When the new members start. */
  readonly startMs: number;
  /** If set, a reorganisation takes the declaration back for good, and no new member starts. Only for the last one. */
  readonly takenBackAfterMs: number | null;
};

export type Scenario = {
  readonly seed: number;
  /** Number of members at genesis. */
  readonly memberCount: number;
  /** Number of places for members. Those beyond `memberCount` are for members that join later. */
  readonly siteCount: number;
  readonly coldStart: "all" | "majority";
  readonly heartbeatMs: number;
  /** How long faults occur. Then everything is healed, and the cluster must recover. */
  readonly faultsMs: number;
  readonly network: NetworkSettings;
  /** Mean time of one write to disk. */
  readonly writeMs: number;
  readonly blockMs: number;
  readonly clientCount: number;
  /** How many of these clients do transactions. If any do, there are also leases and watches. */
  readonly storeClientCount: number;
  readonly thinkMs: number;
  readonly snapshotEvery: number;
  readonly retainedEntries: number;
  readonly batchBytesMax: number;
  readonly chunkBytesMax: number;
  readonly batchesInFlightMax: number;
  readonly checkpointEvery: number;
  readonly checkpointMs: number;
  readonly anchorEveryMs: number | null;
  readonly removeAfterMs: number | null;
  readonly suspendAfterMs: number;
  /** Number of blocks that a term must have before members may change in it. */
  readonly confirmations: number;
  /** `CHAIN_WAIT_MS`; null for `forever`. */
  readonly chainWaitMs: number | null;
  /** Without it, channels need no proofs, and stored views no witnesses. */
  readonly attestation?: {
    /** How much faster attestation's clock runs, so that its minutes and hours pass within a run. */
    readonly clockRate: number;
    /** The sites share this many devices, each of which has its own admission. */
    readonly deviceCount: number;
  };
  /** The owner's declarations, oldest first. */
  readonly recoveries?: readonly Recovery[];
  readonly faults: readonly Fault[];
  /**
   * When a majority must serve while all other faults stay: see liveness/check.ts. `only`: after that, the repaired cluster
   * only has to anchor.
   */
  readonly livenessCheck: "none" | "before-healing" | "only";
  /** After recovery, fewer members than a quorum are unreachable for a while: see minority.ts. */
  readonly minorityStaysAway: boolean;
  /** What is wrong with the chain while that minority is away: see withoutChain.ts. */
  readonly chainOutage: ChainOutage | null;
};
