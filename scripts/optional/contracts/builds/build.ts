/**
 * A build is the bytecode and settings from which one version of this project creates contracts. Contract addresses are
 * derived from the build, so contracts that hold money stay at the addresses of the version that created them.
 *
 * The builds of past releases are therefore kept. To find a contract, look for the first build whose address for it has
 * code.
 */
import { isDeepStrictEqual } from "node:util";
import { inflateRawSync } from "node:zlib";
import type * as Hex from "ox/Hex";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { governedParameters } from "../../../../node/src/optional/governance/parameters.ts";
import { type Creation, findMissingContracts } from "../../../contracts/factory.ts";
import { receiptVerifierBytecode } from "../../../contracts/receiptVerifier.ts";
import { deploymentBookBytecode } from "../deploymentBook.bytecode.ts";
import { clusterGovernanceBytecode, clusterTokenBytecode } from "../governance.bytecode.ts";
import { jobBookBytecode } from "../jobBook.bytecode.ts";
import { reputationBookBytecode } from "../reputationBook.bytecode.ts";
import { release as release070 } from "./8db5591e.ts";
import { release as release030 } from "./90b2704d.ts";
import { release as release020 } from "./4838b3b4.ts";
import { release as release010 } from "./e48c7c7e.ts";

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
    /** The timing of votes. */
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
    // Three consecutive proposals take less time than the unstaking cool-down, so voters for a harmful proposal can
    // still be slashed.
    pace: { votingDelay: day, votingPeriod: 5 * day, delay: 2 * day },
    developmentPace: { votingDelay: 1, votingPeriod: 30, delay: 1 },
  },
};

/**
 * What each release after the first changed in the build before it, oldest first. Each file is named after the release's
 * commit. A release that changed nothing has no file.
 */
const releasedChanges: readonly BuildChanges[] = [release020, release030, release070];

/**
 * @param getCreation returns the contract's address and creation data for a given build
 * @returns the first build from which the contract was created on this chain, or the current build if the contract does
 * not exist yet
 * @throws ChainError, RpcRefusal
 */
export async function findDeployedBuild(
  rpc: Endpoint,
  getCreation: (build: Build) => Creation,
): Promise<Build> {
  // The current build often equals the last released one, and each address costs a hash of the whole bytecode.
  const builds = [...releasedBuilds(), currentBuild].filter(
    (build, index, all) => !isDeepStrictEqual(build, all[index - 1]),
  );
  const creations = builds.map(getCreation);
  const missing = await findMissingContracts(rpc, creations);
  return builds.find((_, index) => !missing.includes(creations[index] as Creation)) ?? currentBuild;
}

/** Oldest first. Releases with the same build share an entry. */
export function releasedBuilds(): readonly Build[] {
  let packed: PackedBuild = release010;
  const builds = [unpack(packed)];
  for (const changes of releasedChanges) {
    packed = { ...packed, ...changes, bytecode: { ...packed.bytecode, ...changes.bytecode } };
    builds.push(unpack(packed));
  }
  return builds;
}

type PackedBuild = Settings & { readonly bytecode: Readonly<Record<Contract, string>> };
type BuildChanges = Partial<Settings> & { readonly bytecode: Partial<PackedBuild["bytecode"]> };

function unpack({ bytecode, ...settings }: PackedBuild): Build {
  const inflateCode = (contract: Contract): Hex.Hex =>
    `0x${inflateRawSync(Buffer.from(bytecode[contract], "base64")).toString("hex")}`;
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
