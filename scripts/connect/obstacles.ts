/**
 * Finds all that keeps a workload from signing in. A member names only the first check that fails, and under a timelock
 * each fix takes days. So the sidecar compares its own quote with the contracts. The result is only used for messages.
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import { createAdmissionReader } from "../../node/src/chain/contract/admission.ts";
import { createVersionStatusReader } from "../../node/src/chain/contract/appContract.ts";
import { readNewestBlock } from "../../node/src/chain/contract/contractReader.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import { readWorkloads, workloadsContract } from "../../node/src/chain/contract/workloads.ts";
import { withCombinedViews } from "../../node/src/chain/endpoints/combinedViews.ts";
import { readWithQuorum } from "../../node/src/chain/endpoints/quorumRead.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { withSharedBlockReads } from "../../node/src/chain/endpoints/sharedBlockReads.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import type {
  Admission,
  AppVersion,
  Machine,
  VersionStatus,
} from "../../node/src/runtime/attestation.ts";
import type { WorkloadRole } from "../../node/src/runtime/ports.ts";
import {
  chooseWorkloadUser,
  isAnyVersionUser,
} from "../../node/src/stateMachine/etcd/anyVersion.ts";
import { privateRole } from "../../node/src/stateMachine/etcd/reservedNames.ts";
import { readEventLog } from "../../node/src/tee/eventLog.ts";
import { recoverKeyIssuer } from "../../node/src/tee/keyProof.ts";
import { readPck } from "../../node/src/tee/quote/pck.ts";
import { parseQuote } from "../../node/src/tee/quote/quote.ts";
import { proveWorkload } from "../../node/src/tee/workload.ts";
import { findLocalDefaults, resolveTarget, resolveVerifyTarget } from "../verify/findTarget.ts";
import type { VerifyOptions } from "../verify/options.ts";

export type OwnWorkload = AppVersion & Machine & { readonly kmsRoot: string };

/** What the cluster's contract and the app's say about this workload. */
export type Standing = {
  readonly workload: OwnWorkload;
  readonly grants: readonly WorkloadRole[];
  readonly admission: Pick<
    Admission,
    "deviceAllowed" | "osImageAllowed" | "kmsRoot" | "laterKmsRoots"
  >;
  readonly versionStatus: VersionStatus;
};

export type Obstacles = {
  /** The kind of grant that the workload has, or should get. */
  readonly grantKind: "byId" | "exact";
  readonly missing: readonly ("kms" | "grant" | "version" | "device" | "osImage")[];
};

export type Needs = {
  /** Whether it needs the role `private`. Otherwise any role is enough. */
  readonly hasNamespace: boolean;
  /** Whether the members know its user, which root may have created. */
  readonly isKnownUser: boolean;
};

export function findObstacles(
  { workload, grants, admission, versionStatus }: Standing,
  { hasNamespace, isKnownUser }: Needs,
): Obstacles {
  const user = chooseWorkloadUser(grants, workload);
  const roles = grants.flatMap((each) => (each.user === user ? each.role : []));
  const hasRole = hasNamespace ? roles.includes(privateRole) : isKnownUser || roles.length > 0;
  const keepsExactName = !isAnyVersionUser(user) && (hasRole || roles.length > 0);
  const isById = !keepsExactName && versionStatus !== "noContract";
  const roots: readonly string[] = [admission.kmsRoot, ...admission.laterKmsRoots];
  const missing = [
    !roots.includes(workload.kmsRoot) && "kms",
    (!hasRole || (isAnyVersionUser(user) && !isById)) && "grant",
    isById && versionStatus === "notAllowed" && "version",
    !admission.deviceAllowed && "device",
    !admission.osImageAllowed && "osImage",
  ] as const;
  return {
    grantKind: isById ? "byId" : "exact",
    missing: missing.filter((each) => each !== false),
  };
}

/**
 * @param agent the guest agent's endpoint; undefined for dstack's default
 * @returns a function that throws ChainError, EnclaveError
 */
export function createStandingReader(
  options: VerifyOptions,
  agent: string | undefined,
): () => Promise<Standing> {
  let read: (() => Promise<Standing>) | undefined;
  return async () => {
    read ??= await openContracts(await resolveTarget(options), agent);
    return await read();
  };
}

async function openContracts(options: VerifyOptions, agent: string | undefined) {
  const target = await resolveVerifyTarget(options, await findLocalDefaults(options));
  const { contract } = target;
  const workload = await inspectOwnWorkload(agent, contract);
  const endpoints = target.endpoints.map((rpc) => withCombinedViews(withSharedBlockReads(rpc)));
  const quorum = quorumSize(endpoints.length);
  const chain = { endpoints, quorum, contract, newestBlockNumber: () => 0n };
  const readAdmission = createAdmissionReader(chain);
  const readVersionStatus = createVersionStatusReader(chain);
  let turn = 0;

  async function readGrants(rpc: Endpoint): Promise<readonly WorkloadRole[]> {
    const { hash: blockHash } = await readNewestBlock(rpc);
    return await readWorkloads(createViewCalls(rpc, workloadsContract), contract, { blockHash });
  }

  return async (): Promise<Standing> => {
    turn += 1;
    const [grants, admission, versionStatus] = await Promise.all([
      readWithQuorum(endpoints, quorum, { query: readGrants, toKey: JSON.stringify, turn }),
      readAdmission(workload, turn),
      readVersionStatus(workload),
    ]);
    return { workload, grants, admission, versionStatus };
  };
}

/** Reads a proof as a member would. The proof is for no key, and is never sent. */
async function inspectOwnWorkload(
  agent: string | undefined,
  contract: string,
): Promise<OwnWorkload> {
  const statement = { publicKey: "", nonce: "00".repeat(32) };
  const { quote, eventLog, keyProof } = await proveWorkload(
    agent,
    { chainId: 0, contract },
    statement,
  );
  const { appId, composeHash, osImageHash } = readEventLog(eventLog).facts;
  if (appId === null || composeHash === null) throw new Error("the event log names no app");
  return {
    appId,
    composeHash,
    osImageHash,
    deviceId: readPck(parseQuote(hexToBytes(quote))).deviceId,
    kmsRoot: recoverKeyIssuer(keyProof, appId, { roots: [] }).kmsRoot,
  };
}
