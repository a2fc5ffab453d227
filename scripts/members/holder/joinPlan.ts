/** Decides what a holder's `join` will do. It asks the chain, the members and the hosts, and changes nothing. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { chooseImageChange } from "../../deploy/cvms/imageChanges.ts";
import { buildEnvironment } from "../../deploy/cvms/memberEnvironment.ts";
import { describeOldDisks, findOldDisks } from "../../deploy/cvms/oldDisks.ts";
import { findOldMemberRefusals } from "../../deploy/cvms/oldMembers.ts";
import { openProvider } from "../../deploy/cvms/openProvider.ts";
import type { OtherMember } from "../../deploy/cvms/otherMembers.ts";
import { chooseImage, claimCvms, placeMembers } from "../../deploy/cvms/placement.ts";
import { type Cvm, type Image, nameCvm } from "../../deploy/cvms/provider.ts";
import { listMembers, type Member, type Rollout } from "../../deploy/cvms/rollout.ts";
import { fetchAttestation, readAllowedIssuers } from "../../deploy/plan/running.ts";
import { memberName } from "../../deploymentState/deployment.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import { UsageError } from "../../lib/command.ts";
import { printLine } from "../../lib/terminal.ts";
import { auditCluster } from "../../verify/auditCluster.ts";
import type { VerifyOptions } from "../../verify/options.ts";
import { formatReport, isGenuine } from "../../verify/report.ts";
import type { HeldToken, HolderOptions, Holding } from "./holding.ts";
import { chooseFile } from "./ownersFile.ts";

export type JoinOptions = HolderOptions & {
  readonly vmm: readonly string[];
  readonly replace: boolean;
  /** The file that lists the releases. */
  readonly record: string;
  readonly fund?: bigint;
  readonly verification: VerifyOptions;
};

export type JoinPlan = Awaited<ReturnType<typeof planJoin>>;

/** A token, and the member that is to run with it. */
export type Seat = {
  readonly token: HeldToken;
  readonly name: string;
  readonly isAssigned: boolean;
  /** Whether the member counts for the quorum. */
  readonly isActive: boolean;
};

type Situation = {
  readonly members: readonly OtherMember[];
  readonly cvms: readonly Cvm[];
  /** Why no member can be added now. */
  readonly obstacle: string | null;
};

export async function planJoin(holding: Holding, options: JoinOptions) {
  const { rpc, contract, deployment, membership, record } = holding;
  const { memberDir: dir, vmm } = options;
  const file = await chooseFile(holding, options);
  const { values, osImages } = file;
  const members = await holding.observe([]);
  const obstacle = await checkCluster(holding, options, members, file.allowedHashes);
  const provider = await openProvider(
    { ...deployment, values, osImages },
    { dir, vmm },
    process.env,
  );
  const machines = await provider.listMachines();
  const bare = machines.find((machine) => chooseImage(machine, osImages) === null);
  if (bare !== undefined)
    throw new UsageError(
      `${bare.name} lacks the cluster's OS image, ${osImages.join(" or ")}: install it there`,
    );
  const cvms = await provider.listCvms(contract);
  record.placed = claimCvms(record.placed, cvms, Object.keys(record.placed));
  // After a `leave` or a replacement that stopped before its first transaction, the former member still has the token.
  for (const { wallet, tokenId, departing, state } of members) {
    const name = memberName(record.wallets, wallet);
    if (name === null || departing) continue;
    if (state.problem === null || cvms.some(({ id }) => id === record.placed[name]?.cvm))
      record.tokens[`${tokenId}`] = name;
  }
  const outcomes = holding.tokens
    .filter(({ id }) => options.token !== undefined || record.tokens[`${id}`] !== null)
    .map((token) => planSeat(holding, options, token, { members, cvms, obstacle }));
  const seats = outcomes.filter((outcome) => typeof outcome !== "string");
  const problems = outcomes.filter((outcome) => typeof outcome === "string");
  if (seats.length === 0)
    throw new Error(
      problems.join("; ") || "this folder has left all your tokens: --token brings one back",
    );
  const names = seats.map(({ name }) => name);
  const present = holding.liveIds.flatMap((id) => record.tokens[id] ?? []);
  const hosted = present.filter((name) => names.includes(name) || record.placed[name]?.cvm);
  const request = {
    members: hosted,
    placed: record.placed,
    machines,
    osImages,
    shareMachines: true,
  };
  const placements = placeMembers(request);
  // The root signs the key for the holder's secrets, so the cluster's contract must allow it.
  const root = await kmsReader(rpc, deployment.kms).root();
  const source: Rollout = {
    ...file,
    contract,
    owner: membership.owner,
    kmsRoot: membership.kmsRoots?.includes(root) ? root : membership.kmsRoot,
    dir,
    environment: process.env,
    members: names,
    formerMembers: Object.keys(record.placed).toReversed(),
    provider,
    machines,
    gateway: "gateway.invalid",
    fetchOthers: () =>
      holding.observe(
        Object.entries(record.wallets).flatMap(([name, wallet]) =>
          names.includes(name) ? wallet : [],
        ),
      ),
    replacementAdvice: "if the machine is lost, run `join --replace` without its host",
  };
  for (const placement of placements) {
    await buildEnvironment(source, placement.member, placement.machine.gateway);
    await provider.offerCvm(source, placement);
  }
  const { rollout, existing } = await surveyMembers(holding, source, osImages);
  const retired = existing.filter(({ isRetired }) => isRetired);
  if (retired.length > 0) problems.push(describeOldDisks(retired));
  const imageChanges = await planImageChanges(holding, rollout, existing, osImages);
  const unused = Object.entries(record.placed).flatMap(([name, { cvm, machine }]) => {
    const isGone = vmm.includes(machine) && !cvms.some(({ id }) => id === cvm);
    return cvm === null || isGone || present.includes(name) ? [] : `${cvm} on ${machine}`;
  });
  const { changes } = file;
  return {
    rollout,
    changes,
    seats,
    problems,
    obstacle,
    placements,
    existing,
    imageChanges,
    unused,
  };
}

/** @returns a rollout that restarts no member with an old disk @throws Error if the others cannot restart one by one */
async function surveyMembers(
  { rpc, contract, deployment: { kms }, record }: Holding,
  source: Rollout,
  osImages: readonly Image["hash"][],
) {
  const listed = await listMembers(source, record.placed);
  const oldDisks = await findOldDisks(rpc, { contract, kms, osImages: [...osImages] }, listed);
  const rollout: Rollout = { ...source, oldDisks };
  const existing = oldDisks.length === 0 ? listed : await listMembers(rollout, record.placed);
  if (existing.some(({ isOutdated }) => isOutdated)) {
    const [refusal] = findOldMemberRefusals(await rollout.fetchOthers());
    if (refusal !== undefined) throw new Error(refusal);
  }
  return { rollout, existing };
}

/**
 * A cluster that is down cannot be verified, and may be waiting for the holder's members.
 *
 * @returns why no member can be added now; null if one can
 * @throws Error if the cluster serves, and the holder's members do not explain why it fails verification
 */
async function checkCluster(
  { contract, rpcUrl, deployment, membership, tokens }: Holding,
  { verification, record }: JoinOptions,
  members: readonly OtherMember[],
  allowedHashes: readonly string[],
): Promise<string | null> {
  const wait = "wait until the owner's `deploy` has finished, and run `git pull`";
  if (membership.mandate === 0) return `the cluster has not started: ${wait}`;
  const composeHash = allowedHashes.map((hash) => hash.slice(2));
  const target = { target: contract, rpc: [rpcUrl], composeHash, quorum: true };
  const report = await auditCluster(
    { ...verification, ...target },
    { record, kms: deployment.kms },
  );
  printLine(`${formatReport(report)}\n`);
  if (!isGenuine(report) && members.some(({ state }) => state.problem === null)) {
    const { members: verdicts, logs } = report.verdict;
    const trusted = verdicts.filter(
      ({ passes, wallet }) => passes || tokens.some((token) => token.wallet === wallet),
    );
    if (logs.forks.length > 0 || trusted.length < quorumSize(verdicts.length))
      throw new Error(
        "the cluster fails verification, so nothing was done: check --root, and tell the owner",
      );
  }
  if (deployment.recovery?.unfinished) return `the owner's recovery is unfinished: ${wait}`;
  return isGenuine(report)
    ? null
    : "no quorum passes verification: wait until the cluster serves again";
}

/** Enters a new member in the record, which is saved later. @returns the reason if nothing can be done for the token */
function planSeat(
  { record, signer, contract }: Holding,
  { replace, memberDir }: JoinOptions,
  token: HeldToken,
  { members, cvms, obstacle }: Situation,
): Seat | string {
  const current = record.tokens[`${token.id}`] ?? null;
  const { cvm = null, machine } = record.placed[current ?? ""] ?? {};
  const active = members.find(({ tokenId }) => tokenId === token.id);
  const isLost = cvm !== null && !cvms.some(({ id }) => id === cvm);
  const isForeign =
    token.wallet !== signer.address && memberName(record.wallets, token.wallet) === null;
  if (isLost || isForeign) {
    const found = isForeign
      ? `${token.name} is run from another folder than ${memberDir}: pass that as --member-dir`
      : `these hosts lack the CVM of ${current}, ${cvm} on ${machine}: add its host to --vmm`;
    if (active?.state.problem === null)
      return `${found}. It is healthy, so --replace refuses it; to move it, run \`leave\` first`;
    if (!replace) return `${found}, or pass --replace if the member is lost`;
  }
  const kept = isLost ? null : current;
  const isAssigned = kept !== null && record.wallets[kept] === token.wallet;
  if (!isAssigned && obstacle !== null)
    return `${token.name} gets no member yet, because ${obstacle}`;
  const isTaken = (name: string) =>
    Object.hasOwn(record.placed, name) ||
    Object.values(record.tokens).includes(name) ||
    cvms.some((one) => one.name === nameCvm(contract, name));
  let name = kept ?? token.name;
  for (let number = 2; kept === null && isTaken(name); number += 1)
    name = `${token.name}-${number}`;
  record.tokens[`${token.id}`] = name;
  return { token, name, isAssigned, isActive: isAssigned && active !== undefined };
}

async function planImageChanges(
  { rpc, contract }: Holding,
  { machines }: Rollout,
  existing: readonly Member[],
  osImages: readonly Image["hash"][],
): Promise<ReadonlyMap<string, Image>> {
  const changes = new Map<string, Image>();
  const issuers = await readAllowedIssuers(rpc, contract);
  for (const member of osImages.length === 0
    ? []
    : existing.filter(({ isRetired }) => !isRetired)) {
    const { measurements } =
      member.url === null ? {} : await fetchAttestation({ endpoint: member.url }, issuers);
    const running =
      measurements === undefined || "unknown" in measurements ? null : measurements.osImageHash;
    const image = chooseImageChange(member, running, { osImages, machines });
    if (image !== null) changes.set(member.name, image);
  }
  return changes;
}
