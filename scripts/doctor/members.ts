/**
 * Checks the members: their wallets' balances, whether they are reachable at their registered endpoints, and whether
 * the contract still allows what they run.
 */

import { z } from "zod";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { MemberRecord } from "../../node/src/runtime/ports.ts";
import { exitReportSchema } from "../../node/src/runtime/report/memberLog.ts";
import { readCertificateKey } from "../../node/src/transport/identity.ts";
import { anyKey, connectTls } from "../clusterAccess/tls.ts";
import type { MemberAddress } from "../deploy/cvms/memberAddresses.ts";
import { findMissingEntries, type Measurements } from "../deploy/plan/allowlists.ts";
import { earlyRemovalRemedy } from "../deploy/plan/kmsRoots.ts";
import { fetchAttestation, readAllowedIssuers } from "../deploy/plan/running.ts";
import { estimateDailyCost, readPrices } from "../deploy/transactions/gas.ts";
import { formatEther } from "../deploy/transactions/report.ts";
import type { Address, Bytes32, Deployment } from "../deploymentState/deployment.ts";
import { readAllowlists } from "../deploymentState/membership.ts";
import { checkAppOs } from "../diagnoses/appOs.ts";
import { checkDeadlines } from "../diagnoses/deadlines.ts";
import { type Diagnosis, doubtful, failure, healthy } from "../diagnoses/diagnosis.ts";
import { describeError } from "../lib/failure.ts";
import { isTooOld, oldestRelease } from "../lib/oldestRelease.ts";
import { createViemActions } from "../lib/viem.ts";
import type { AuditSources } from "../verify/audit/audit.ts";
import { openContract } from "../verify/contract.ts";
import { createNodeClient } from "../verify/node.ts";
import {
  createFailureAwareClient,
  describeLastExit,
  describeStartFailure,
} from "../verify/startFailure.ts";
import { checkWeaknesses } from "./audit.ts";
import { checkBehind, holderUpdate, readWantedCode } from "./behind.ts";
import { checkChainAccess } from "./chainAccess.ts";
import { checkChainGrace, readOwnerDelayMs } from "./chainGrace.ts";
import { checkEffects } from "./effects.ts";
import { checkFiles } from "./files.ts";
import { checkGrants } from "./grants.ts";
import { checkOwnSeats, checkSeats, type NamedMember, nameMembers } from "./holders.ts";
import { checkIntelUpdates, type UpdateSettings } from "./intelUpdates.ts";
import { checkOneMachine } from "./oneMachine.ts";
import { checkPlainVariables } from "./plainVariables.ts";
import { checkPublishedSecrets } from "./publishedSecrets.ts";
import { checkRecovery } from "./recovery.ts";
import { checkShares } from "./shares.ts";
import { checkSpeed } from "./speed.ts";
import { checkStandby } from "./standby.ts";
import { checkSuspensions } from "./suspensions.ts";
import { checkTimelock } from "./timelock.ts";

const fundedDaysMin = 30;
/** An older exit is no longer worth a warning. */
const recentExitMs = 24 * 3_600_000;
const recoveryRemedy = "run `dstack-cluster deploy` again, with that backup in --recover";
const fundRemedy = "send it ether, or run `dstack-cluster deploy`";
const foreignRemedies = {
  gas: "send it ether, or its holder runs `dstack-cluster join --vmm`",
  lists: `${holderUpdate}; the owner allows a new machine with \`deploy --invite\``,
  unreachable:
    "its holder checks its CVM and its gateway, and replaces a lost CVM with `dstack-cluster join --vmm HOST --replace`",
};

export type MembersOptions = AuditSources & {
  readonly contract: Address;
  /** null inside a CVM. */
  readonly deployment: Pick<
    Deployment,
    "members" | "lost" | "osImages" | "invited" | "recovery"
  > | null;
  /** By name. They lead to the members that have not registered. */
  readonly addresses?: ReadonlyMap<string, MemberAddress> | null;
  /** The hash of the deployment's app-compose.json; null if there is none. */
  readonly composeHash: Bytes32 | null;
  /** All hashes that the deployment has allowed. */
  readonly composeHashes: readonly Bytes32[];
  /** For the timelock's operations, which some endpoints cannot show. */
  readonly otherEndpoints: readonly Endpoint[];
  readonly attestation: UpdateSettings;
  readonly anchorEveryMs: number | null;
  /** The command that gives this cluster a value, such as `NAME=1`. */
  readonly formatCommand: (assignment: string) => string;
  readonly timeoutMs: number;
};

export async function checkMembers(
  rpc: Endpoint,
  { contract, deployment, addresses, composeHash, anchorEveryMs, ...auditOptions }: MembersOptions,
): Promise<readonly Diagnosis[]> {
  const { timeoutMs, formatCommand, otherEndpoints, attestation } = auditOptions;
  const cluster = await openContract([rpc], contract).read();
  const { members } = cluster;
  const issuers = await readAllowedIssuers(rpc, contract);
  const dailyCost = estimateDailyCost(anchorEveryMs, await readPrices(rpc));
  const { namedMembers, holders } = await nameMembers(rpc, cluster, deployment);
  const folder = await readWantedCode(rpc, contract, composeHash, deployment?.osImages ?? []);
  const delayMs = await readOwnerDelayMs(rpc, contract);
  const checks = namedMembers.map(async (namedMember) => {
    const { name, member } = namedMember;
    const isForeign = namedMember.otherHolder !== undefined;
    const ifUnreachable = isForeign ? foreignRemedies.unreachable : unreachableRemedy;
    const { id: wallet, endpoint } = member;
    const { measurements, kmsRoot, quote } = await fetchAttestation(member, issuers);
    // A member that does not report its measurements does not serve clients either, and another check reports that.
    const reported = "unknown" in measurements ? [] : [{ ...measurements, name }];
    const diagnoses = [
      checkGas(
        namedMember,
        await createViemActions(rpc).getBalance({ address: wallet as Address }),
        dailyCost,
        isForeign ? foreignRemedies.gas : fundRemedy,
      ),
      await checkClientEndpoint(namedMember, timeoutMs, ifUnreachable),
      await checkPeerEndpoint(namedMember, timeoutMs, ifUnreachable),
      ...(await Promise.all(
        reported.map((each) => checkAllowlists(rpc, contract, each, isForeign)),
      )),
      ...reported.flatMap((each) => checkBehind({ ...each, isForeign }, folder)),
      ...(quote ? await checkIntelUpdates(name, quote, attestation, timeoutMs) : []),
      ...checkMemberRoot(name, kmsRoot, issuers.roots.length === 0 ? null : issuers.roots),
    ];
    const measured = reported.map((each) => ({ ...each, endpoint, kmsRoot: kmsRoot ?? "" }));
    return { diagnoses, measured };
  });
  const newcomerChecks = [...(addresses ?? [])]
    .filter(([name]) => namedMembers.every((registered) => registered.name !== name))
    .map(([name, { url }]) => checkClientEndpoint({ name, member: { endpoint: url } }, timeoutMs));
  const checkedNames = [...namedMembers.map(({ name }) => name), ...(addresses?.keys() ?? [])];
  const [results, ...others] = await Promise.all([
    Promise.all(checks),
    checkSuspensions(namedMembers, timeoutMs),
    checkOneMachine(namedMembers, timeoutMs),
    checkChainAccess(rpc, namedMembers, timeoutMs),
    checkDeadlines(namedMembers, timeoutMs),
    checkAppOs(namedMembers, timeoutMs),
    checkChainGrace(namedMembers, { delayMs, formatCommand, timeoutMs }),
    checkSpeed(namedMembers, timeoutMs),
    // Another holder's node that waits for admission is in no quorum.
    checkFiles(
      namedMembers.filter((each) => !each.otherHolder || members.includes(each.member)),
      timeoutMs,
    ),
    checkShares(namedMembers, timeoutMs),
    checkEffects(namedMembers, timeoutMs),
    checkPlainVariables(namedMembers, timeoutMs),
    checkStandby(namedMembers, timeoutMs),
    checkGrants({ endpoints: [rpc], cluster, members, timeoutMs }),
  ]);
  const measured = results.flatMap((result) => result.measured);
  const otherMembers = namedMembers.flatMap(({ name }, index) =>
    results[index]?.measured.length === 0 ? name : [],
  );
  const weaknesses = await checkWeaknesses(
    { ...auditOptions, endpoints: [rpc], cluster, members: measured, otherMembers },
    composeHash,
  );
  return [
    ...(await checkTimelock([rpc, ...otherEndpoints], contract, { members, timeoutMs })),
    ...(await checkRecovery(rpc, contract, cluster, recoveryRemedy)),
    ...holders,
    ...checkSeats(deployment ?? {}, namedMembers),
    ...(deployment && members.length > 0 ? checkOwnSeats(deployment, checkedNames) : []),
    ...results.flatMap(({ diagnoses }) => diagnoses),
    ...(await Promise.all(newcomerChecks)),
    ...others.flat(),
    ...(await checkPublishedSecrets(measured, timeoutMs)),
    ...weaknesses,
  ];
}

/** For when the contract cannot be read: checks the members at the addresses where `deploy` has reached them. */
export async function checkMembersWithoutChain(
  addresses: ReadonlyMap<string, MemberAddress> | null,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const members = [...(addresses ?? [])].map(([name, { url }]) => ({
    name,
    member: { endpoint: url },
  }));
  const checks = [
    ...members.map((member) => checkClientEndpoint(member, timeoutMs)),
    checkDeadlines(members, timeoutMs),
    checkAppOs(members, timeoutMs),
  ];
  return (await Promise.all(checks)).flat();
}

export function checkGas(
  { name, member: { id } }: NamedMember,
  balance: bigint,
  dailyCost: bigint,
  remedy = fundRemedy,
): Diagnosis {
  const check = `${name}: gas`;
  const days = dailyCost === 0n ? Number.POSITIVE_INFINITY : Number(balance / dailyCost);
  const summary = `${formatEther(balance)} in ${id}, for ${days} days at today's price`;
  if (days >= fundedDaysMin) return healthy(check, summary);
  return days < 1 ? failure(check, summary, remedy) : doubtful(check, summary, remedy);
}

const statusSchema = z.object({
  node: z.object({ version: z.string() }).optional(),
  waitingFor: z.string().optional(),
  attestation: z.string().optional(),
  lastExit: exitReportSchema.optional(),
  unrecorded: z.object({ since: z.string(), reason: z.string() }).optional(),
  away: z
    .array(
      z.object({ part: z.string(), since: z.string(), reason: z.string(), affects: z.string() }),
    )
    .default([]),
});

/** Checks whether the member serves clients. If not, reports the member's own reasons. */
export async function checkClientEndpoint(
  { name, member }: { readonly name: string; readonly member: Pick<MemberRecord, "endpoint"> },
  timeoutMs: number,
  ifUnreachable = unreachableRemedy,
): Promise<Diagnosis> {
  const { endpoint } = member;
  const check = `${name}: clients`;
  const nodeClient = createFailureAwareClient(endpoint, timeoutMs);
  const health = await nodeClient.fetchJson(z.unknown(), "/health");
  const status = await nodeClient.fetchJson(statusSchema, "/status");
  const startFailure = nodeClient.getStartFailure();
  const logsRemedy = `read its log with \`dstack-cluster logs ${name}\``;
  if (startFailure !== null)
    return failure(check, `${endpoint}: ${describeStartFailure(startFailure)}`, logsRemedy);
  const version = status.kind === "none" ? undefined : status.value.node?.version;
  if (version !== undefined && isTooOld(version)) {
    const found = `${endpoint} runs a release before ${oldestRelease}, so the other checks of it are not reliable`;
    return failure(
      check,
      found,
      "upgrade the members, as in docs/operate/upgrade.md#upgrade-from-a-release-before-070",
    );
  }
  const lastExit = status.kind === "none" ? undefined : status.value.lastExit;
  const isRecent = lastExit !== undefined && Date.now() - Date.parse(lastExit.time) < recentExitMs;
  const exit = isRecent ? describeLastExit(lastExit) : null;
  if (health.kind === "answer") {
    const unavailableParts = (status.kind === "none" ? [] : status.value.away).map(
      ({ part, since, reason, affects }) => `the ${part} since ${since} (${reason}): ${affects}`,
    );
    const unrecorded = status.kind === "none" ? undefined : status.value.unrecorded;
    if (unavailableParts.length === 0 && unrecorded !== undefined) {
      return doubtful(
        check,
        `${endpoint} is serving, but its leader has not been recorded on the chain since ${unrecorded.since} (${unrecorded.reason})`,
        "if this lasts, check the members' RPC endpoints and wallets",
      );
    }
    if (unavailableParts.length === 0 && exit !== null)
      return doubtful(check, `${endpoint} is healthy, but ${exit}`, logsRemedy);
    if (unavailableParts.length === 0) return healthy(check, `${endpoint} is healthy`);
    return failure(
      check,
      `${endpoint} is serving, but without ${unavailableParts.join("; and without ")}`,
      "fix that, and run `doctor` again",
    );
  }
  if (status.kind === "none") return failure(check, `${endpoint}${health.reason}`, ifUnreachable);
  const { waitingFor = "", attestation = "" } = status.value;
  const furtherReasons = [
    ...(health.reason.includes(waitingFor) ? [] : [`it is waiting for ${waitingFor}`]),
    ...(health.reason.includes(attestation) ? [] : [attestation]),
    ...(exit === null ? [] : [exit]),
  ];
  const summary = [`${endpoint}${health.reason}`, ...furtherReasons].join("; ");
  return failure(check, summary, "fix that, and run `doctor` again");
}

/** A member whose compose hash, device or OS image is not on the contract's allowlists is soon removed. */
async function checkAllowlists(
  rpc: Endpoint,
  contract: Address,
  { name, ...measurements }: Measurements & { readonly name: string },
  isForeign: boolean,
): Promise<Diagnosis> {
  const { composeHash, deviceId, osImageHash } = measurements;
  const lists = await readAllowlists(rpc, contract, {
    composeHashes: [composeHash],
    devices: [deviceId],
    osImages: osImageHash === null ? [] : [osImageHash],
  });
  const missingEntries = findMissingEntries(measurements, lists);
  const check = `${name}: lists`;
  if (missingEntries.length === 0) return healthy(check, "the contract allows what it runs");
  const remedy = isForeign
    ? foreignRemedies.lists
    : `\`dstack-cluster deploy ${missingEntries.join(" ")}\` fixes it`;
  return failure(check, "the contract does not allow what it runs, so it will be removed", remedy);
}

/** @param allowed null if the contract cannot remove a root */
export function checkMemberRoot(
  name: string,
  root: string | undefined,
  allowed: readonly string[] | null,
): readonly Diagnosis[] {
  if (root === undefined || allowed === null || allowed.includes(root)) return [];
  const found = `the contract no longer allows ${root}, so the other members refuse it`;
  return [failure(`${name}: KMS root`, found, earlyRemovalRemedy)];
}

const unreachableRemedy =
  "are its CVM and its gateway running? If so, its code may hang: `deploy` the last version that worked, as in docs/operate/troubleshooting.md";

const bootSchema = z.object({ node: z.object({ bootKey: z.string() }) });

/**
 * Connects as the member's peers do, and expects the boot key that the member reports to clients. The contract's key is
 * only a fallback, because a member that restarts rejoins through the log, without a transaction.
 */
async function checkPeerEndpoint(
  { name, member }: NamedMember,
  timeoutMs: number,
  ifUnreachable: string,
): Promise<Diagnosis> {
  const { endpoint, peerEndpoint } = member;
  const status = await createNodeClient(endpoint, timeoutMs).fetchJson(bootSchema, "/status");
  const { bootKey } = status.kind === "none" ? member : status.value.node;
  const check = `${name}: peers`;
  const options = { pin: anyKey, protocol: null, signal: AbortSignal.timeout(timeoutMs) };
  try {
    const socket = await connectTls(new URL(`https://${peerEndpoint}`), options);
    const certificate = socket.getPeerX509Certificate();
    socket.on("error", () => undefined).destroy();
    const hasBootKey = readCertificateKey(certificate) === bootKey;
    if (hasBootKey) return healthy(check, `${peerEndpoint} has its boot key`);
    const remedy =
      "another machine has this address, or the member has just restarted: run `doctor` again";
    return failure(check, `${peerEndpoint} does not have the member's boot key`, remedy);
  } catch (error) {
    return failure(check, `${peerEndpoint}: ${describeError(error)}`, ifUnreachable);
  }
}
