/** Decides what `deploy --phala` or `deploy --vmm` will do. It asks the chain and the provider, and changes nothing. */
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { phalaKmsContracts } from "../../contracts/phalaKms.ts";
import { UsageError } from "../../lib/command.ts";
import { createViemActions } from "../../lib/viem.ts";
import { chooseDeployment, union } from "../../operations/deploy/chooseDeployment.ts";
import { isDerivedFrom } from "../../operations/deploy/confirmKmsRoot.ts";
import {
  type Address,
  type Bytes32,
  type Deployment,
  type Hosting,
  readDeployment,
} from "../../operations/deploy/deployment.ts";
import { findQuorumProblem } from "../../operations/deploy/endpointQuorum.ts";
import { buildAppCompose } from "../../operations/deploy/files.ts";
import { kmsReader } from "../../operations/deploy/kms.ts";
import { readAllowlists } from "../../operations/deploy/membership.ts";
import type { DeployOptions } from "../../operations/deploy/options.ts";
import { openSigner } from "../../operations/deploy/signer.ts";
import {
  chooseDefaults,
  chooseRelease,
  type Defaults,
} from "../../operations/provision/defaults.ts";
import { buildEnvironment } from "../../operations/provision/memberEnvironment.ts";
import { requireOffer, requireProviderForm } from "../../operations/provision/offers.ts";
import { openPhala } from "../../operations/provision/phala.ts";
import { claimCvms, placeMembers } from "../../operations/provision/placement.ts";
import type { Placement, Provider } from "../../operations/provision/provider.ts";
import { listMembers, type Member, type Rollout } from "../../operations/provision/rollout.ts";
import { openVmm } from "../../operations/provision/vmm.ts";
import { requireProviderOptions } from "./providerOptions.ts";
import { type ResolvedOptions, resolveOptions } from "./resolveOptions.ts";

export type ProvisionPlan = {
  /** With all choices made, for `deploy`. */
  readonly options: DeployOptions & { readonly hosting: Hosting };
  readonly deployment: ResolvedOptions["deployment"];
  /** What the folder recorded before this run. */
  readonly previous: Deployment | null;
  readonly rollout: Rollout;
  /** The signer; null if the calls are only printed. */
  readonly payer: Address | null;
  readonly secrets: Defaults["secrets"];
  /** The CVMs to create. */
  readonly placements: readonly Placement[];
  /** The members whose CVMs get another file or environment. */
  readonly outdated: readonly Member[];
  /** Allowed compose hashes that no member will need. */
  readonly formerHashes: readonly Bytes32[];
};

/** Stands in until a machine is chosen. */
const unknownGateway = "gateway.invalid";

/** @throws UsageError; Error if the provider would boot something else than the release */
export async function planProvision(
  rpc: Endpoint,
  given: DeployOptions,
  environment: NodeJS.ProcessEnv,
): Promise<ProvisionPlan> {
  const { dir, record } = given;
  const previous = await readDeployment(dir);
  requireProviderOptions(given, previous);
  const chainId = await createViemActions(rpc).getChainId();
  const { draftOptions, secrets } = await addDefaults(rpc, given, previous, chainId);
  const draft = chooseDeployment(previous, draftOptions, chainId);
  const members = Object.keys(draft.members);
  const { vmm: urls } = given;
  const provider =
    urls === undefined
      ? await openPhala({ ...draft, dir, environment })
      : openVmm({ ...draft, urls, dir, environment });
  const machines = await provider.listMachines();
  const cvms = draft.contract === null ? [] : await provider.listCvms(draft.contract);
  const placed = claimCvms(previous?.hosting?.members ?? {}, cvms, members);
  const shareMachines = given.shareMachines === true;
  const placements = placeMembers({
    members,
    placed,
    machines,
    osImages: draft.osImages,
    shareMachines,
  });
  const gateway =
    previous?.gateway ?? placements[0]?.machine.gateway.split(":")[0] ?? unknownGateway;

  const signer = await openSigner(given, { rpc, priceMax: 0n });
  const { deployment, isDeployed } = await resolveOptions(
    rpc,
    { ...draftOptions, gateway },
    signer?.address ?? null,
  );
  const { contract } = deployment;
  const { hosting: recorded, ...unhosted } = deployment;
  const { text: appCompose } = await buildAppCompose(record, unhosted);
  const source = {
    dir,
    environment,
    values: deployment.values,
    contract,
    provider,
    machines,
    members,
    gateway,
  };
  for (const { member, machine } of placements)
    await buildEnvironment(source, member, machine.gateway);
  const existing = await listMembers(
    { ...source, composeHash: (await buildAppCompose(record, deployment)).hash },
    placed,
  );
  const { form, devices } = await checkOffers(provider, { contract, appCompose }, placements, {
    stale: existing.filter(({ hasOtherFile }) => hasOtherFile),
    recorded,
  });
  const hosting: Hosting = {
    provider: urls === undefined ? "phala" : "vmm",
    members: {
      ...placed,
      ...Object.fromEntries(
        placements.map(({ member, machine }) => [
          member,
          { ...placed[member], machine: machine.name, cvm: null },
        ]),
      ),
    },
    ...(form === undefined ? {} : { form }),
    kmsRoot: await readAppKmsRoot(rpc, given, { deployment, isDeployed }),
    hasServed: recorded?.hasServed ?? false,
  };
  const { hash: composeHash } = await buildAppCompose(record, { ...deployment, hosting });
  const current = await listMembers({ ...source, composeHash }, placed);
  // An upgrade that has begun must not keep the operator from replacing a member that is lost meanwhile.
  const beginsUpgrade =
    previous !== null &&
    !previous.composeHashes.includes(composeHash) &&
    Object.values(previous.members).some(Boolean);
  if (beginsUpgrade && placements.length + draftOptions.remove.length > 0) {
    throw new UsageError(
      "this would change the members and the release or a value at once: change the members first, in a run of its own",
    );
  }
  const query = { composeHashes: previous?.composeHashes ?? [], devices: [], osImages: [] };
  const allowed = isDeployed ? (await readAllowlists(rpc, contract, query)).composeHashes : [];
  const owner = deployment.creation?.owner ?? signer?.address ?? contract;
  return {
    options: {
      ...draftOptions,
      gateway,
      hosting,
      isQuiet: true,
      osImage: union(
        given.osImage,
        placements.map(({ image }) => image.hash),
      ),
      ...chooseDevices(given, previous, { placements, devices, existing }),
    },
    deployment,
    previous,
    rollout: { ...source, appCompose, composeHash, owner, kmsRoot: hosting.kmsRoot },
    payer: signer?.address ?? null,
    secrets,
    placements,
    outdated: current.filter(({ isOutdated }) => isOutdated),
    formerHashes: allowed.filter((hash) => hash !== composeHash),
  };
}

async function addDefaults(
  rpc: Endpoint,
  given: DeployOptions,
  previous: Deployment | null,
  chainId: number,
) {
  const gasPrice = await createViemActions(rpc).getGasPrice();
  const { values, secrets } =
    previous === null
      ? await chooseDefaults(given.dir, given.values, gasPrice)
      : { values: {}, secrets: {} };
  const kms =
    given.kms ?? previous?.kms ?? (given.phala === true ? phalaKmsContracts[chainId] : undefined);
  const draftOptions = {
    ...given,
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
  return { draftOptions, secrets };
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

/** Asks what each new CVM, and each CVM with another file, would measure. */
async function checkOffers(
  provider: Provider,
  app: Pick<Rollout, "contract" | "appCompose">,
  placements: readonly Placement[],
  {
    stale,
    recorded,
  }: { readonly stale: readonly Member[]; readonly recorded: Hosting | undefined },
): Promise<{ readonly form: Hosting["form"]; readonly devices: readonly (Bytes32 | null)[] }> {
  const hashes = new Map<string, Bytes32>();
  const devices: (Bytes32 | null)[] = [];
  for (const placement of placements) {
    const offer = await provider.offerCvm(app, placement);
    requireOffer(offer, { ...placement, composeHash: offer.composeHash });
    hashes.set(placement.member, offer.composeHash);
    devices.push(offer.device ?? placement.machine.device);
  }
  for (const { name, cvm } of stale) hashes.set(name, await provider.offerUpdate(app, cvm));
  return {
    form: hashes.size === 0 ? recorded?.form : requireProviderForm(app.appCompose, hashes),
    devices,
  };
}

type NewDevices = {
  readonly placements: readonly Placement[];
  /** For each placement; null if only a quote can show it. */
  readonly devices: readonly (Bytes32 | null)[];
  readonly existing: readonly Member[];
};

/** A new cluster on unknown devices allows any, until its CVMs have shown theirs. It has no secrets before then. */
function chooseDevices(
  { device: named }: DeployOptions,
  previous: Deployment | null,
  { placements, devices, existing }: NewDevices,
): Pick<DeployOptions, "device" | "anyDevice"> {
  const device = union(
    named,
    devices.filter((one) => one !== null),
  );
  const unknown = placements.find(
    ({ machine }, at) =>
      devices[at] === null && !existing.some(({ cvm }) => cvm.machine === machine.name),
  );
  if (unknown === undefined || named.length > 0) return { device };
  if (previous === null || previous.devices === "any") return { device: [], anyDevice: true };
  throw new UsageError(
    `the contract allows only known devices, and ${unknown.machine.name} does not report its own: ` +
      "expected --device with the device_id that the guest agent of any CVM on that host reports",
  );
}
