/** The jobs and workers that the scheduler matches. */

export type Resources = {
  /** Rounded to thousandths. */
  readonly cpu: number;
  readonly memoryMb: number;
};

export type Worker = {
  /** The comparison is case-sensitive, so all addresses must use the same case. */
  readonly address: string;
  readonly verified: boolean;
  /** 0 to 1000. */
  readonly reputation: number;
  readonly free: Resources;
  readonly total: Resources;
  readonly docker: boolean;
  readonly wasm: boolean;
  /** Whether jobs may use its network. */
  readonly network: boolean;
  readonly gpuModel: string | null;
  /** The free part of its GPU memory. Jobs share it. */
  readonly vramMb: number;
  readonly latencyMs: number | null;
  /**
   * The lowest reward that it accepts, in a unit that all workers share. 0 means no minimum, which gives no advantage
   * over the others.
   */
  readonly price: number;
  /** The failure domain. Workers in one group may fail together, such as the workers of one machine or zone. */
  readonly group: string;
  /** The names of its running replicas, with one entry for each replica. */
  readonly replicas?: readonly string[];
};

export type Job = {
  readonly id: string;
  readonly kind: "docker" | "wasm";
  readonly needs: Resources;
  readonly gpuModel: string | null;
  readonly vramMb: number;
  readonly network: boolean;
  readonly minReputation: number;
  readonly verifiedOnly: boolean;
  /** Jobs with a higher priority are placed first. On a tie, the job with the earlier `startByMs` is placed first. */
  readonly priority: number;
  /** The time by which the job should start, in milliseconds. Any epoch works, as long as all jobs use the same one. */
  readonly startByMs: number;
  /** Its reward, in the unit of prices. */
  readonly reward: number;
  /** The only worker that may run the job; null for any worker. */
  readonly provider: string | null;
  /** Workers to exclude, because they have already tried or declined the job. */
  readonly avoid: readonly string[];
  /** Jobs with the same value are placed in different groups if possible, or at least on different workers. */
  readonly replicaOf?: string;
};

/** The relative weight of each merit of a worker. */
export type Weights = {
  readonly latency: number;
  /** If positive, jobs go where there is most room; if negative, where there is least. */
  readonly load: number;
  readonly trust: number;
  readonly cost: number;
};
