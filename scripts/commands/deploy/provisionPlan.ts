/** Decides what `deploy --phala` or `deploy --vmm` will do. It asks the chain and the provider, and changes nothing. */

import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { phalaKmsContracts } from "../../contracts/phalaKms.ts";
import { UsageError } from "../../lib/command.ts";
import { createViemActions } from "../../lib/viem.ts";
import { phalaEpochProblem, readEpochs } from "../../operations/deploy/appKeyRotation.ts";
import { chooseRemovedImages, readApps } from "../../operations/deploy/apps.ts";
import { chooseDeployment, union } from "../../operations/deploy/chooseDeployment.ts";
import { isDerivedFrom } from "../../operations/deploy/confirmKmsRoot.ts";
import {
  type Address,
  type Bytes32,
  type Deployment,
  fileNames,
  type Hosting,
  readDeployment,
} from "../../operations/deploy/deployment.ts";
import { findQuorumProblem } from "../../operations/deploy/endpointQuorum.ts";
import { buildAppCompose, buildSentFile } from "../../operations/deploy/files.ts";
import { readPrices } from "../../operations/deploy/gas.ts";
import { kmsReader } from "../../operations/deploy/kms.ts";
import { readAllowlists } from "../../operations/deploy/membership.ts";
import type { DeployOptions } from "../../operations/deploy/options.ts";
import { readStartingDeployment } from "../../operations/deploy/recoveryFolder.ts";
import { fetchAttestation, readAllowedIssuers } from "../../operations/deploy/running.ts";
import { openSigner } from "../../operations/deploy/signer.ts";
import { requireNoHolder } from "../../operations/holder/accounts.ts";
import {
  chooseDefaults,
  chooseRelease,
  type Defaults,
} from "../../operations/provision/defaults.ts";
import { chooseImageChange } from "../../operations/provision/imageChanges.ts";
import {
  chooseKmsPin,
  describeRetired,
  requirePresentKey,
} from "../../operations/provision/kmsPin.ts";
import { openProvider } from "../../operations/provision/openProvider.ts";
import { createOthersObserver } from "../../operations/provision/otherMembers.ts";
import { claimCvms, isRemoved, placeMembers } from "../../operations/provision/placement.ts";
import type { Cvm, Image, Machine, Placement } from "../../operations/provision/provider.ts";
import { listMembers, type Member, type Rollout } from "../../operations/provision/rollout.ts";
import type { Choices } from "./chainPhase.ts";
import { type ChainPlan, planChain } from "./chainPlan.ts";
import type { Mismatches } from "./mismatches.ts";
import { requireProviderOptions } from "./providerOptions.ts";
import { adviseRevocation, type Holders, noHolders, readHolders } from "./provisionHolders.ts";
import { checkLoss } from "./provisionLoss.ts";
import { checkOffers, chooseDevices, findRemovedOffers, placeAnywhere } from "./provisionOffers.ts";
import { buildPlacementRequest } from "./provisionPlacement.ts";
import { type ResolvedOptions, resolveOptions } from "./resolveOptions.ts";
import type { Run } from "./run.ts";
import { findWayBack } from "./wayBack.ts";

export type ProvisionPlan = {
  readonly run: Run;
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
  readonly cvmDescription: string | null;
  /** The members that have a CVM. */
  readonly existing: readonly Member[];
  /** The members whose CVMs get another file or environment. */
  readonly outdated: readonly Member[];
  /** The members whose CVMs can only be replaced. */
  readonly retired: readonly Member[];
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

/** Stands in until a machine is chosen. */
const unknownGateway = "gateway.invalid";

/** @param mismatches gets every fault that further checks do not depend on. Unless it stays empty, the plan is not usable. */
export async function planProvision(run: Run, mismatches: Mismatches): Promise<ProvisionPlan> {
  const { rpc, options: given } = run;
  const draft = await draftPlan(run, mismatches);
  const { previous, source, placed, deployment } = draft;
  const { provider, contract, members } = source;
  const { attempt } = mismatches;
  const { hosting: recorded } = deployment;
  const pin = (await attempt(() => chooseKmsPin(rpc, given, draft))) ?? recorded?.pin;
  const retiredHashes = pin?.retiredHashes ?? [];
  const appCompose = await buildSentFile(given.record, deployment, pin);
  const findMembers = async (composeHash: Bytes32) =>
    (await attempt(() => listMembers({ ...source, composeHash, retiredHashes }, placed))) ?? [];
  const { hash: recordedHash } = await buildAppCompose(given.record, deployment);
  const existing = await findMembers(recordedHash);
  const retired = existing.filter(({ isRetired }) => isRetired);
  if (retired.length > 0 && !previous?.composeHashes.includes(recordedHash))
    mismatches.add([`the release and the values cannot change yet: ${describeRetired(retired)}`]);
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
  const { oldHashes, ...ending } = await readFormerEntries(run, draft, composeHash, retiredHashes);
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
    retired,
    imageChanges: await planImageChanges(run, draft, existing, mismatches),
    ...ending,
  };
}

type Draft = Awaited<ReturnType<typeof draftPlan>>;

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

async function readFormerEntries(
  run: Run,
  { previous, deployment, isDeployed }: Draft,
  composeHash: Bytes32,
  retiredHashes: readonly Bytes32[],
) {
  const { rpc, options, recovery } = run;
  const neededHashes = [composeHash, ...retiredHashes];
  // A pruning would be a second operation of the timelock, so a recovery leaves it to a later run.
  if (!isDeployed || recovery)
    return {
      oldHashes: [],
      formerHashes: [],
      formerImages: [],
      isPruning: false,
      holders: noHolders,
    };
  const { contract } = deployment;
  const { prune, removeOsImage = [] } = options;
  const apps = await readApps(rpc, deployment);
  const osImages = chooseRemovedImages({ prune: true, removeOsImage }, deployment, apps);
  const query = { composeHashes: previous?.composeHashes ?? [], devices: [], osImages };
  const allowed = await readAllowlists(rpc, contract, query);
  const unneeded = allowed.composeHashes.filter((hash) => !neededHashes.includes(hash));
  // A hash that was allowed in another way may be for the next release, so it alone starts no pruning.
  const isUpgrade = unneeded.some((hash) => query.composeHashes.includes(hash));
  const formerImages = osImages.filter((hash) => allowed.osImages.includes(hash));
  const isPruning =
    isUpgrade || prune || formerImages.some((hash) => !removeOsImage.includes(hash));
  const oldHashes = isPruning ? unneeded : [];
  const holders = await readHolders(run, deployment, composeHash, [...oldHashes, ...formerImages]);
  const isFree = (hash: Bytes32) => !holders.kept.includes(hash);
  const formerHashes = oldHashes.filter(isFree);
  return { oldHashes, formerHashes, formerImages: formerImages.filter(isFree), isPruning, holders };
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

/** Chooses the members, their machines and the contract's address, on which the provider's offers depend. */
async function draftPlan(run: Run, { attempt }: Mismatches) {
  const { rpc, options: given, environment, recorder, recovery } = run;
  const { dir } = given;
  const previous = await readStartingDeployment(dir, recovery);
  requireProviderOptions(given, previous);
  const chainId = await createViemActions(rpc).getChainId();
  const { choices, secrets } = await addDefaults(rpc, given, previous, chainId);
  const draft = chooseDeployment(previous, { ...given, ...choices }, chainId);
  const members = Object.keys(draft.members);
  // The hash of a random password gives nothing away.
  const { ROOT_PASSWORD = "" } = draft.values;
  if (fileNames.rootPassword in secrets) recorder?.secrets.allowHash(ROOT_PASSWORD);
  const provider = await openProvider(draft, { ...given, recorder }, environment);
  const listed = await attempt(() => provider.listMachines());
  const machines = listed ?? [];
  const cvms = draft.contract === null ? [] : await provider.listCvms(draft.contract);
  const placed = claimCvms(previous?.hosting?.members ?? {}, cvms, members);
  const signer = await openSigner(given, { rpc, priceMax: 0n });
  if (given.vmm && signer && previous?.contract && previous.creation === undefined)
    await requireNoHolder(rpc, { ...previous, contract: previous.contract }, signer.address);
  const loss = await checkLoss(run, { previous, members, placed, cvms, provider });
  const request = await buildPlacementRequest(run, draft, { machines, placed, cvms });
  const placements =
    listed === null
      ? []
      : ((await attempt(() => placeMembers(request))) ?? placeAnywhere(members, machines));
  const gateway =
    previous?.gateway ?? placements[0]?.machine.gateway.split(":")[0] ?? unknownGateway;

  const { deployment, isDeployed } = await resolveOptions(
    rpc,
    { ...given, ...choices, gateway },
    signer?.address ?? null,
    recovery,
  );
  const { contract, values } = deployment;
  return {
    previous,
    choices: { ...choices, gateway },
    request,
    cvms,
    secrets,
    source: {
      unset: given.unset,
      loss,
      formerMembers:
        recovery || members.every((name) => !draft.members[name])
          ? Object.keys(placed).toReversed()
          : [],
      dir,
      environment,
      values,
      contract,
      provider,
      // No advice may name a removed machine as an alternative.
      machines: machines.map((one) => (isRemoved(request, one) ? { ...one, hasRoom: false } : one)),
      members,
      gateway,
    },
    placed,
    placements,
    deployment,
    isDeployed,
  };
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

async function addDefaults(
  rpc: Endpoint,
  given: DeployOptions,
  previous: Deployment | null,
  chainId: number,
) {
  const prices = await readPrices(rpc);
  const { values, secrets } =
    previous === null
      ? await chooseDefaults(given.dir, given.values, prices)
      : { values: {}, secrets: {} };
  const kms =
    given.kms ?? previous?.kms ?? (given.phala === true ? phalaKmsContracts[chainId] : undefined);
  const choices = {
    ...(kms === undefined ? {} : { kms }),
    release: await chooseRelease(given, previous),
    values: { ...values, ...given.values },
    gateway: previous?.gateway ?? unknownGateway,
    // A run that was stopped may have removed them already.
    remove: given.remove.filter(
      (name) =>
        previous === null ||
        name in previous.members ||
        !(name in (previous.hosting?.members ?? {})),
    ),
    salt: Hex.random(32),
  };
  return { choices, secrets };
}

/** A new contract's address is the app id of the CVMs, so it must be derived from the confirmed root. */
async function readAppKmsRoot(
  rpc: Endpoint,
  options: DeployOptions,
  { deployment, isDeployed }: Pick<ResolvedOptions, "deployment" | "isDeployed">,
): Promise<Address> {
  const root = await readKmsRoot(rpc, options, deployment);
  if (isDeployed || isDerivedFrom(root, deployment)) return root;
  const source = options.kmsRoot === undefined ? "it reports now" : "--kms-root names";
  throw new Error(
    `--rpc has reported another KMS root than ${root}, which ${source}: expected an endpoint that you trust, and the root that the KMS's operator names`,
  );
}

/** The root signs the key to which the members' secrets are encrypted, so one endpoint's word for it is not enough. */
async function readKmsRoot(
  rpc: Endpoint,
  options: DeployOptions,
  deployment: Deployment,
): Promise<Address> {
  const read = (endpoint: Endpoint) => kmsReader(endpoint, deployment.kms).root();
  // `deploy` compares --kms-root with the endpoint's root.
  const root = options.kmsRoot ?? (await read(rpc));
  if (root === options.kmsRoot || root === deployment.hosting?.kmsRoot) return root;
  const endpoints = {
    rpcUrl: options.rpc,
    dir: options.dir,
    deployment,
    isUnlocked: options.unlocked !== undefined,
  };
  const problem = await findQuorumProblem(endpoints, root, read);
  if (problem === null) return root;
  throw new Error(
    `--rpc reports the KMS root ${root}, ${problem}: expected endpoints that agree, or --kms-root with the root that the KMS's operator names`,
  );
}
