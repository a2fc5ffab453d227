/** Asks the provider whether the members can boot, and whether it could replace a member, or run a recovery, today. All requests are free. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { membershipReader } from "../contracts/membership.ts";
import {
  adviseNewDevice,
  findChangedDevices,
  findDevice,
  newDeviceAdvice,
} from "../deploy/cvms/changedDevices.ts";
import {
  findDeadMachines,
  findLostMembers,
  formatReplacement,
  type LostMember,
} from "../deploy/cvms/lostMembers.ts";
import { openProvider } from "../deploy/cvms/openProvider.ts";
import type { Cvm } from "../deploy/cvms/provider.ts";
import {
  formatDeployCommand,
  judgeImage,
  judgeRecoveryRoom,
  judgeReplacement,
  listHomes,
  type Readiness,
  type ReadinessQuery,
} from "../deploy/cvms/readiness.ts";
import type { Address, Bytes32, Deployment } from "../deploymentState/deployment.ts";
import { readAllowlists } from "../deploymentState/membership.ts";
import { type Diagnosis, doubtful, failure, healthy, unjudged } from "../diagnoses/diagnosis.ts";
import { describeError } from "../lib/failure.ts";
import { readOwnerDelayMs } from "./chainGrace.ts";
import { isCheckout } from "./target.ts";

export type ProviderQuery = {
  readonly deployment: Deployment & { readonly contract: Address };
  readonly dir: string;
  readonly environment: NodeJS.ProcessEnv;
  readonly timeoutMs: number;
};

const subject =
  "whether it offers the members' image, and has room for a replacement or a recovery";
/** The time of this many responses limits the whole check, because a provider's client retries for minutes. */
const timeoutsMax = 3;

/** Only a member that cannot boot is a failure. The other results are advice. */
export async function checkProvider(
  rpc: Endpoint,
  query: ProviderQuery,
): Promise<readonly Diagnosis[]> {
  const { hosting, recovery } = query.deployment;
  // During a recovery the folder describes the new members, which `deploy` checks.
  if (hosting === undefined || recovery?.unfinished !== undefined) return [];
  // A holder's DSTACK_VMM_TOKEN must not be sent to the owner's hosts.
  if (hosting.provider === "vmm" && isCheckout(query.dir, query.deployment)) {
    const reason = "this folder has no .env files, so the owner's hosts were not asked";
    return [unjudged("provider", reason, "the owner's `doctor` checks them")];
  }
  const missing = findMissingKey(hosting.provider, query.environment);
  if (missing !== null)
    return [unjudged("provider", `without a key, it was not asked ${subject}`, `set ${missing}`)];
  const limitMs = timeoutsMax * query.timeoutMs;
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(() => late.reject(new Error(`no result in ${limitMs} ms`)), limitMs);
  try {
    return await Promise.race([askProvider(rpc, query), late.promise]);
  } catch (error) {
    return [unjudged("provider", describeError(error), `run this again to learn ${subject}`)];
  } finally {
    clearTimeout(timer);
  }
}

function findMissingKey(
  provider: "phala" | "vmm",
  { PHALA_CLOUD_API_KEY, DSTACK_VMM_TOKEN, DSTACK_VMM_AUTH_PASSWORD }: NodeJS.ProcessEnv,
): string | null {
  if (provider === "phala") return PHALA_CLOUD_API_KEY ? null : "PHALA_CLOUD_API_KEY";
  if (DSTACK_VMM_TOKEN || DSTACK_VMM_AUTH_PASSWORD) return null;
  return "DSTACK_VMM_TOKEN, to any value if your VMMs need none";
}

async function askProvider(
  rpc: Endpoint,
  { deployment, dir, environment }: ProviderQuery,
): Promise<readonly Diagnosis[]> {
  const { contract, members, hosting } = deployment;
  const hosts = hosting?.provider === "vmm" ? { vmm: [...new Set(listHomes(deployment))] } : {};
  const provider = await openProvider(deployment, { dir, ...hosts }, environment);
  const listed = await provider.listMachines();
  const cvms = await provider.listCvms(contract);
  const dead = findDeadMachines(cvms, []);
  const machines = listed.filter(({ name }) => !dead.includes(name));
  const names = Object.keys(members);
  const lost = findLostMembers(names, hosting?.members ?? {}, cvms, provider.name);
  const devices = [
    ...[...machines, ...cvms].flatMap(({ device }) => device ?? []),
    ...(deployment.devices === "any" ? [] : deployment.devices),
  ];
  const lists = await readAllowlists(rpc, contract, {
    composeHashes: [],
    devices: [...new Set(devices)],
    osImages: [],
  });
  // A holder's machine is not a spare one for the owner.
  const invited = Object.values(deployment.invited ?? {}).flatMap((seat) => seat.devices);
  const isUsable = (device: Bytes32) => devices.includes(device) || !invited.includes(device);
  const allowed = { ...lists, devices: lists.devices.filter(isUsable) };
  const ownWallets = new Set<string | null>([...Object.values(members), ...deployment.lost]);
  const { members: registered } = await membershipReader(rpc, contract).membership();
  const memberCount =
    names.length + registered.filter(({ wallet }) => !ownWallets.has(wallet)).length;
  const query = { deployment, machines, allowed, command: formatDeployCommand(dir, deployment) };
  const image = toDiagnosis("offered image", judgeImage(query));
  const problems = await provider.findLimitProblems(names.length, cvms);
  const isDelayed = (await readOwnerDelayMs(rpc, contract)) > 0;
  return [
    ...checkLost(lost, { own: names.length, all: memberCount }, query.command),
    ...checkBoots({ ...query, allowed: lists }, cvms, deployment.requestedDevices),
    image,
    toDiagnosis("room to recover", judgeRecoveryRoom(query, problems)),
    ...(isDelayed ? [toDiagnosis("replacement", judgeReplacement({ ...query, memberCount }))] : []),
  ];
}

/** The check of the contract reports a device of the folder that the owner has removed. */
function checkBoots(
  { deployment: { members, hosting, devices }, machines, allowed, command }: ReadinessQuery,
  cvms: readonly Cvm[],
  requested: readonly Bytes32[] = [],
): readonly Diagnosis[] {
  const hosted = Object.keys(members).flatMap((name) =>
    cvms.filter(({ id }) => id === hosting?.members[name]?.cvm).map((cvm) => ({ name, cvm })),
  );
  const changed = findChangedDevices(hosted, machines, allowed)
    .filter(({ device }) => !devices.includes(device) || requested.includes(device))
    .map(({ device, found }) => failure("device id", found, adviseNewDevice(command, device)));
  const unexplained = hosted
    .filter(({ cvm }) => cvm.state === "stopped" && cvm.bootError !== null)
    .filter(({ cvm }) => findDevice(cvm, machines) === null)
    .map(({ name, cvm }) =>
      failure(`${name}: boot`, `${cvm.bootError}`, `run \`${command}\`; ${newDeviceAdvice}`),
    );
  return [...changed, ...unexplained];
}

function checkLost(
  lost: readonly LostMember[],
  count: { readonly own: number; readonly all: number },
  command: string,
): readonly Diagnosis[] {
  if (lost.length === 0) return [];
  const options =
    count.all - lost.length < quorumSize(count.all)
      ? "--recover FILE"
      : formatReplacement(
          lost.map(({ name }) => name),
          count.own,
        );
  const found = lost.map(({ description }) => description).join("; ");
  return [doubtful("CVMs", found, `if that is permanent, run \`${command} ${options}\``)];
}

function toDiagnosis(check: string, readiness: Readiness): Diagnosis {
  if (readiness.result === "passed") return healthy(check, readiness.found);
  const { result, found, remedy } = readiness;
  return (result === "refused" ? doubtful : unjudged)(check, found, remedy);
}
