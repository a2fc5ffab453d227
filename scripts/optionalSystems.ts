/**
 * The table through which the core's commands use the optional systems. The core works without any of its rows.
 *
 * The systems' own commands are in `commands/table.ts`. They import the core, so they would close a cycle here.
 */
import type * as AbiError from "ox/AbiError";
import type { Endpoint } from "../node/src/chain/endpoints/rpc.ts";
import type { Layout } from "./clusterAccess/layout.ts";
import type { Contracts } from "./clusterAccess/record.ts";
import type { NamedCreation } from "./contracts/factory.ts";
import type { DevelopmentChain, Outbox } from "./contracts/outbox.ts";
import type { OwnerCall } from "./contracts/proposal.ts";
import type { DatabaseOptions, Diagnosis } from "./diagnoses/diagnosis.ts";
import type { StoreClientOptions } from "./lab/chaos/clients/storeClients.ts";
import type { JobEvidence } from "./lab/chaos/judge/findings.ts";
import type { NodeUnderTest } from "./lab/clusterUnderTest.ts";
import type { Cluster, Stakes, Unsettled } from "./move/cluster.ts";
import { currentBuild, releasedBuilds } from "./optional/contracts/builds/build.ts";
import { developmentChain } from "./optional/contracts/developmentChain.ts";
import { computeVoteContracts, findGovernance } from "./optional/contracts/governance.ts";
import { findJobContracts } from "./optional/contracts/jobBook.ts";
import { describeRevert } from "./optional/governance/describeRevert.ts";

export const optional: Partial<Hooks> = {
  findJobContracts,
  findGovernance,
  computeVoteContracts,
  describeRevert,
  developmentChain,
  builds: { currentBuild, releasedBuilds },
  loadFollower: () => import("./optional/governance/followLocally.ts"),
  loadMintVote: () => import("./optional/governance/mintVote.ts"),
  loadContainers: () => import("./optional/deployments/removeWorkloads.ts"),
  loadMoveChecks: () => import("./optional/moveChecks.ts"),
  loadJobClients: () => import("./optional/jobs/chaos/jobClients.ts"),
  checkEngine: async (socket) =>
    (await import("./optional/deployments/checkEngine.ts")).checkEngine(socket),
  checkDatabase: async (url, options) =>
    (await import("./optional/mirror/checkDatabase.ts")).checkDatabase(url, options),
};

type Address = `0x${string}`;
type Creations = Promise<readonly NamedCreation[]>;
type Build = { readonly bytecode: Readonly<Record<string, Address>> };

export type VoteContracts = {
  readonly governance: Address;
  /** Owns the contracts that are governed. */
  readonly timelock: Address;
};

type Hooks = {
  findJobContracts(rpc: Endpoint, membership: string): Creations;
  findGovernance(rpc: Endpoint, membership: string, founder: string): Creations;
  computeVoteContracts(membership: string, founder: string, recorded?: Address): VoteContracts;
  describeRevert(data: string, otherErrors: readonly AbiError.AbiError[]): string;
  developmentChain: {
    findContracts(rpc: Endpoint, membership: string): Promise<Contracts>;
    deployContracts(rpc: Endpoint, membership: string, outbox: Outbox): Promise<Contracts>;
    computeTimelock(membership: string): Address;
  };
  builds: { currentBuild: Build; releasedBuilds(): readonly Build[] };
  loadFollower(): Promise<{
    lacksEvents(member: string): Promise<boolean>;
    followGovernance(chain: DevelopmentChain, member: string): Promise<void>;
    followDeploymentBook(chain: DevelopmentChain, member: string): Promise<void>;
  }>;
  loadMintVote(): Promise<{
    describeVote(rpc: Endpoint, owner: string, call: OwnerCall, at: Layout): Promise<string | null>;
  }>;
  loadContainers(): Promise<{
    removeWorkloads(layout: Layout, onlyNumber?: number): Promise<readonly string[]>;
  }>;
  loadMoveChecks(): Promise<{
    findUnsettled(oldCluster: Cluster): Promise<Unsettled>;
    readStakes(rpc: Endpoint, staking: Address): Promise<Stakes>;
  }>;
  loadJobClients(): Promise<{
    startJobClients(
      options: StoreClientOptions,
      members: readonly NodeUnderTest[],
    ): { settled(): Promise<JobEvidence> };
  }>;
  checkEngine(socket: string): Promise<readonly Diagnosis[]>;
  checkDatabase(url: string, options: DatabaseOptions): Promise<readonly Diagnosis[]>;
};
