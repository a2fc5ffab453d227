export type ReputationBook = {
  /** 0x-hex in lower case. */
  readonly address: string;
  /**
   * RPC endpoints of the contract's chain, which are never included in messages; undefined for the membership
   * contract's chain.
   */
  readonly rpcUrls: readonly string[] | undefined;
};

/** Systems outside the cluster. Each is null if it is not configured. */
export type ExternalSystems = {
  /** PostgreSQL, for a copy of events and jobs. */
  readonly databaseUrl: string | null;
  /** A Kubo node that stores this member's files. */
  readonly ipfsApiUrl: string | null;
  /** The container engine on which this member runs deployments. */
  readonly dockerSocket: string | null;
  /** How the engine's capacity is published. With `sealed`, only members can read it. */
  readonly capacity: "open" | "sealed";
  /** The memory that this member offers to deployments; null for most of the machine's memory. */
  readonly capacityMemoryMb: number | null;
  /** The range of ports on which this member may load-balance deployments. */
  readonly frontPorts: { readonly first: number; readonly last: number } | null;
  /** A contract that stores workers' reputations. */
  readonly reputationBook: ReputationBook | null;
};

export const noExternalSystems: ExternalSystems = {
  databaseUrl: null,
  ipfsApiUrl: null,
  reputationBook: null,
  dockerSocket: null,
  capacity: "open",
  capacityMemoryMb: null,
  frontPorts: null,
};
