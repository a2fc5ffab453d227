/** Decides what `deploy --phala` or `deploy --vmm` will do. It asks the chain and the provider, and changes nothing. */

import {
  type Bytes32,
  type Deployment,
  type Hosting,
  readDeployment,
} from "../../deploymentState/deployment.ts";
import { buildAppCompose, buildSentFile } from "../../deploymentState/files.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import { UsageError } from "../../lib/command.ts";
import type { Mismatches } from "../checks/mismatches.ts";
import { union } from "../chooseDeployment.ts";
import type { Defaults } from "../cvms/defaults.ts";
import { chooseImageChange } from "../cvms/imageChanges.ts";
import { chooseKmsPin, describeRetired, requirePresentKey } from "../cvms/kmsPin.ts";
import { describeOldDisks, findOldDisks } from "../cvms/oldDisks.ts";
import { createOthersObserver } from "../cvms/otherMembers.ts";
import type { Cvm, CvmDescription, Image, Machine, Placement } from "../cvms/provider.ts";
import { listMembers, type Member, type Rollout } from "../cvms/rollout.ts";
import type { ProvisionOptions } from "../options.ts";
import { phalaEpochProblem, readEpochs } from "../plan/appKeyRotation.ts";
import type { Choices } from "../plan/chainPhase.ts";
import { type ChainPlan, planChain } from "../plan/chainPlan.ts";
import { fetchAttestation, readAllowedIssuers } from "../plan/running.ts";
import type { ResolvedOptions } from "../resolveOptions.ts";
import type { Run } from "../run.ts";
import { findWayBack } from "../wayBack.ts";
import { type Draft, draftPlan } from "./provisionDraft.ts";
import { adviseRevocation, type Holders } from "./provisionHolders.ts";
import { readAppKmsRoot } from "./provisionKmsRoot.ts";
import { checkOffers, chooseDevices, findRemovedOffers } from "./provisionOffers.ts";
import { readFormerEntries } from "./provisionPruning.ts";

export type ProvisionPlan = {
  readonly run: Run<ProvisionOptions>;
  readonly choices: Choices;
  readonly deployment: ResolvedOptions["deployment"];
  /** What the folder recorded before this run. */
  readonly previous: Deployment | null;
  readonly rollout: Rollout;
  /** The transactions before the CVMs change, and those that admit the newcomers. */
  readonly chain: ChainPlan;
  /** The members that are not admitted yet. */
  readonly newcomers: readonly string[];
  readonly secrets: Defaults["secrets"];
  /** The CVMs to create. */
  readonly placements: readonly Placement[];
  /** All CVMs of the app, also those of former members. */
  readonly cvms: readonly Cvm[];
  readonly deadMachines: readonly string[];
  /** The newcomers that need not wait for the timelock's operation; null if there are none. */
  readonly early: EarlyAdmission | null;
  /** The machines that this operation allows in reserve. */
  readonly spares: readonly Machine[];
  /** The size and price of a CVM; null if none is created. */
  readonly cvmDescription: CvmDescription | null;
  /** The members that have a CVM. */
  readonly existing: readonly Member[];
  /** The members whose CVMs get another file or environment. */
  readonly outdated: readonly Member[];
  /** The members whose CVMs can only be replaced. */
  readonly retired: readonly Member[];
  /** One text for each reason why they can. */
  readonly retirements: readonly string[];
  /** By their names, the members whose CVMs get another OS image. */
  readonly imageChanges: ReadonlyMap<string, Image>;
  /** Allowed OS images to remove at the end. */
  readonly formerImages: readonly Bytes32[];
  /** Allowed compose hashes that no member will need. */
  readonly formerHashes: readonly Bytes32[];
  /** Whether the run ends as with `--prune`. */
  readonly isPruning: boolean;
  /** The members that others run. What they need is not among the former hashes and images. */
  readonly holders: Holders;
};

export type EarlyAdmission = Pick<ProvisionPlan, "rollout" | "placements" | "newcomers">;

/** @param mismatches gets every fault that further checks do not depend on. Unless it stays empty, the plan is not usable. */
export async function planProvision(
  run: Run<ProvisionOptions>,
  mismatches: Mismatches,
): Promise<ProvisionPlan> {
  const { rpc, options: given } = run;
  const draft = await draftPlan(run, mismatches);
  const { previous, source, placed, deployment } = draft;
  const { provider, contract, members } = source;
  const { attempt } = mismatches;
  const { hosting: recorded } = deployment;
  const pin = (await attempt(() => chooseKmsPin(rpc, given, draft))) ?? recorded?.pin;
  const retiredHashes = pin?.retiredHashes ?? [];
  const appCompose = await buildSentFile(given.record, deployment, pin);
  const { hash: recordedHash } = await buildAppCompose(given.record, deployment);
  const survey = await surveyMembers(run, draft, { recordedHash, retiredHashes }, mismatches);
  const { existing, oldDisks, findMembers } = survey;
  if (draft.placements.length > 0) await attempt(() => requirePresentKey(source, retiredHashes));
  const hasNewPin = pin?.kmsCaKey !== recorded?.pin?.kmsCaKey;
  const stale = existing.filter(
    ({ hasOtherFile, cvm }) => hasOtherFile && cvm.state !== "unreachable",
  );
  const { form, placements, devices } = await checkOffers(
    { ...draft, ...source, appCompose, stale, recorded: hasNewPin ? undefined : recorded },
    mismatches,
  );
  mismatches.add(findRemovedOffers(draft.request, placements, devices));
  const hosting: Hosting = {
    provider: given.vmm === undefined ? "phala" : "vmm",
    members: addPlacements(placed, placements),
    ...(draft.request.shareMachines && { sharesMachines: true }),
    ...(pin === undefined ? {} : { pin }),
    ...(form === undefined ? {} : { form }),
    kmsRoot:
      (await attempt(() => readAppKmsRoot(rpc, given, draft))) ??
      (await kmsReader(rpc, deployment.kms).root()),
    hasServed: recorded?.hasServed ?? false,
  };
  const { hash: composeHash } = await buildAppCompose(given.record, { ...deployment, hosting });
  if (placements.length + draft.choices.remove.length > 0 && mismatches.isEmpty())
    await attempt(() => requireNoNewUpgrade(previous, hasNewPin ? recordedHash : composeHash));
  const { oldHashes, ...ending } = await readFormerEntries(run, draft, composeHash, survey);
  const { formerHashes, formerImages } = ending;
  mismatches.add(ending.holders.refusals);
  const placedImages = placements.map(({ image }) => image.hash);
  const choices = {
    ...draft.choices,
    hosting,
    osImage: union(given.osImage, placedImages),
    ...(await attempt(() => chooseDevices(run, previous, { placements, devices, existing }))),
    // Otherwise a lack of machines would also be reported as a lack of devices.
    ...(previous === null && !mismatches.isEmpty() ? { anyDevice: true, device: [] } : {}),
    // A failed placement must not look like a change to an operation that is scheduled.
    ...(previous !== null &&
      !mismatches.isEmpty() && { osImage: given.osImage, device: given.device }),
  };
  const former = {
    composeHashes: formerHashes,
    osImages: union(formerImages, given.removeOsImage ?? []),
  };
  const chain = await planChain(run, { name: "plan", choices, former });
  mismatches.add([...chain.refusals, ...chain.problems]);
  const outdated = (await findMembers(composeHash)).filter(({ isOutdated }) => isOutdated);
  if (placements.length + outdated.length > 0)
    await attempt(() => requireEnvironmentKey(run, draft));
  const owner = deployment.creation?.owner ?? chain.signer?.address ?? contract;
  return {
    run,
    choices,
    deployment,
    previous,
    rollout: {
      ...source,
      appCompose,
      composeHash,
      retiredHashes,
      oldDisks,
      bootableHashes: chain.allowed.composeHashes.filter((hash) => !retiredHashes.includes(hash)),
      owner,
      kmsRoot: hosting.kmsRoot,
      fetchOthers: createOthersFetcher(run, source),
      adviseOnOthers: (down) => adviseRevocation(deployment, down),
      wayBack: await findWayBack(given.record, { ...deployment, hosting }, previous, oldHashes),
    },
    chain,
    newcomers: members.filter((name) => deployment.members[name] === null),
    secrets: draft.secrets,
    placements,
    cvms: draft.cvms,
    deadMachines: draft.request.deadMachines ?? [],
    early: null,
    spares: [],
    cvmDescription: placements.length === 0 ? null : await attempt(() => provider.describeCvm()),
    existing,
    outdated,
    retired: survey.retired,
    retirements: survey.retirements,
    imageChanges: await planImageChanges(run, draft, existing, mismatches),
    ...ending,
  };
}

/** Finds the members that have a CVM, and those among them that must not restart. */
async function surveyMembers(
  { rpc }: Run,
  { source, placed, previous, deployment }: Draft,
  { recordedHash, retiredHashes }: { recordedHash: Bytes32; retiredHashes: readonly Bytes32[] },
  { add, attempt }: Mismatches,
) {
  async function list(composeHash: Bytes32, oldDisks: readonly string[]) {
    const rollout = { ...source, composeHash, retiredHashes, oldDisks };
    return (await attempt(() => listMembers(rollout, placed))) ?? [];
  }
  const listed = await list(recordedHash, []);
  const pinned = listed.filter(({ isRetired }) => isRetired);
  const others = listed.filter(({ isRetired }) => !isRetired);
  const oldDisks = await findOldDisks(rpc, deployment, others);
  const existing = oldDisks.length === 0 ? listed : await list(recordedHash, oldDisks);
  const locked = existing.filter(({ cvm }) => oldDisks.includes(cvm.id));
  const retirements = [
    ...(pinned.length === 0 ? [] : [describeRetired(pinned)]),
    ...(locked.length === 0 ? [] : [describeOldDisks(locked)]),
  ];
  if (!previous?.composeHashes.includes(recordedHash))
    add(retirements.map((text) => `the release and the values cannot change yet: ${text}`));
  return {
    existing,
    retired: [...pinned, ...locked],
    retirements,
    retiredHashes,
    oldDisks,
    findMembers: (composeHash: Bytes32) => list(composeHash, oldDisks),
  };
}

/** It reads the folder each time, because the run records the wallets of new members there. */
function createOthersFetcher(
  { rpc }: Run,
  { dir, contract, members }: Draft["source"],
): Rollout["fetchOthers"] {
  const observe = createOthersObserver(rpc, contract);
  return async () => {
    const wallets = (await readDeployment(dir))?.members ?? {};
    return await observe(members.map((name) => wallets[name] ?? null));
  };
}

async function requireEnvironmentKey(
  { rpc, options }: Run,
  { deployment, isDeployed }: Draft,
): Promise<void> {
  if (options.phala !== true || !isDeployed) return;
  if ((await readEpochs(rpc, deployment.contract)).current === 0) return;
  throw new Error(`${phalaEpochProblem}: run \`rotate-app-key cancel\`, or move to a new contract`);
}

async function planImageChanges(
  { rpc, options }: Run,
  { deployment: { contract, osImages, formerOsImages }, source: { machines } }: Draft,
  members: readonly Member[],
  { attempt }: Mismatches,
): Promise<ReadonlyMap<string, Image>> {
  const changes = new Map<string, Image>();
  // An old copy of the folder may have given a new member an image that is kept for apps.
  const isMove = formerOsImages !== undefined || options.moveToOsImage !== undefined;
  if (!isMove || members.length === 0) return changes;
  const issuers = await readAllowedIssuers(rpc, contract);
  for (const member of members.filter(({ isRetired }) => !isRetired)) {
    const { measurements } =
      member.url === null ? {} : await fetchAttestation({ endpoint: member.url }, issuers);
    const running =
      measurements === undefined || "unknown" in measurements ? null : measurements.osImageHash;
    const image = await attempt(() => chooseImageChange(member, running, { osImages, machines }));
    if (image !== null) changes.set(member.name, image);
  }
  return changes;
}

function addPlacements(
  placed: Hosting["members"],
  placements: readonly Placement[],
): Hosting["members"] {
  const added = placements.map(({ member, machine }) => [
    member,
    { ...placed[member], machine: machine.name, cvm: null },
  ]);
  return { ...placed, ...Object.fromEntries(added) };
}

/** An upgrade that has begun must not keep the operator from replacing a member that is lost meanwhile. */
function requireNoNewUpgrade(previous: Deployment | null, composeHash: Bytes32): void {
  if (previous === null || previous.composeHashes.includes(composeHash)) return;
  if (!Object.values(previous.members).some(Boolean)) return;
  throw new UsageError(
    "this would change the members and the release or a value at once: change the members first, in a run of its own",
  );
}
