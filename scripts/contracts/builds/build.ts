/**
 * The bytecode and settings from which a version of this project creates contracts. Their addresses follow from it, so
 * contracts that hold money stay where the version that created them put them.
 *
 * So the builds of releases are kept. To find a contract, take the first build that it was created from.
 */
import { inflateRawSync } from "node:zlib";
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { governedParameters } from "../../../node/src/services/governance/parameters.ts";
import { deploymentBookBytecode } from "../deploymentBook.bytecode.ts";
import { type Creation, findMissingContracts } from "../factory.ts";
import { clusterGovernanceBytecode, clusterTokenBytecode } from "../governance.bytecode.ts";
import { jobBookBytecode } from "../jobBook.bytecode.ts";
import { receiptVerifierBytecode } from "../receiptVerifier.ts";
import { reputationBookBytecode } from "../reputationBook.bytecode.ts";
import { release as e48c7c7e } from "./e48c7c7e.ts";

type Contract =
  | "receiptVerifier"
  | "jobBook"
  | "deploymentBook"
  | "reputationBook"
  | "clusterToken"
  | "clusterGovernance";

/** In seconds. */
export type VoteTiming = {
  readonly votingDelay: number;
  readonly votingPeriod: number;
  /** Time from a successful vote until its decision takes effect. */
  readonly delay: number;
};

type Settings = {
  /** Settings that votes can change, with their values at the creation of the governance. */
  readonly parameters: Readonly<
    Record<string, { readonly value: number; readonly least: number; readonly most: number }>
  >;
  readonly votes: {
    /** In whole tokens. */
    readonly supply: number;
    readonly proposalThreshold: number;
    readonly quorumPercent: number;
    readonly pace: VoteTiming;
    /** Shorter times for development chains. */
    readonly developmentPace: VoteTiming;
  };
};

export type Build = Settings & {
  /** Creation code, without arguments. */
  readonly bytecode: Readonly<Record<Contract, Hex.Hex>>;
};

const day = 86_400;

export const currentBuild: Build = {
  bytecode: {
    receiptVerifier: receiptVerifierBytecode,
    jobBook: jobBookBytecode,
    deploymentBook: deploymentBookBytecode,
    reputationBook: reputationBookBytecode,
    clusterToken: clusterTokenBytecode,
    clusterGovernance: clusterGovernanceBytecode,
  },
  parameters: governedParameters,
  votes: {
    supply: 1_000_000,
    proposalThreshold: 1_000,
    quorumPercent: 10,
    // Three proposals take less time than the stakes' cool-down, so those who voted for harm can still be slashed.
    pace: { votingDelay: day, votingPeriod: 5 * day, delay: 2 * day },
    developmentPace: { votingDelay: 1, votingPeriod: 30, delay: 1 },
  },
};

/** Releases whose contracts differ from those of the release before, oldest first. Their files are named for their commits. */
const released: readonly PackedBuild[] = [e48c7c7e];

/**
 * @param creationOf returns a contract as a build creates it
 * @returns the first build by which the contract was created here; the current one if it does not exist yet
 * @throws ChainError, RpcRefusal
 */
export async function findDeployedBuild(
  rpc: Endpoint,
  creationOf: (build: Build) => Creation,
): Promise<Build> {
  const builds = [...releasedBuilds(), currentBuild];
  const created = builds.map(creationOf);
  const missing = await findMissingContracts(rpc, created);
  return builds.find((_, at) => !missing.includes(created[at] as Creation)) ?? currentBuild;
}

/** Oldest first. */
export function releasedBuilds(): readonly Build[] {
  return released.map(unpack);
}

type PackedBuild = Settings & { readonly bytecode: Readonly<Record<Contract, string>> };

function unpack({ bytecode, ...settings }: PackedBuild): Build {
  const inflateCode = (contract: Contract) =>
    Hex.fromBytes(inflateRawSync(Buffer.from(bytecode[contract], "base64")));
  return {
    ...settings,
    bytecode: {
      receiptVerifier: inflateCode("receiptVerifier"),
      jobBook: inflateCode("jobBook"),
      deploymentBook: inflateCode("deploymentBook"),
      reputationBook: inflateCode("reputationBook"),
      clusterToken: inflateCode("clusterToken"),
      clusterGovernance: inflateCode("clusterGovernance"),
    },
  };
}
