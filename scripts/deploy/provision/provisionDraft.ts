/** The first half of a provider's plan: the members, their machines, the defaults and the contract's address. */
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { phalaKmsContracts } from "../../contracts/phalaKms.ts";
import { type Deployment, fileNames } from "../../deploymentState/deployment.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Mismatches } from "../checks/mismatches.ts";
import { chooseDeployment } from "../chooseDeployment.ts";
import { chooseDefaults, chooseRelease } from "../cvms/defaults.ts";
import { openProvider } from "../cvms/openProvider.ts";
import { claimCvms, isRemoved, placeMembers } from "../cvms/placement.ts";
import { requireNoHolder } from "../holderAccounts.ts";
import type { ProvisionOptions } from "../options.ts";
import { readStartingDeployment } from "../recovery/recoveryFolder.ts";
import { resolveOptions } from "../resolveOptions.ts";
import type { Run } from "../run.ts";
import { readPrices } from "../transactions/gas.ts";
import { openSigner } from "../transactions/signer.ts";
import { requireProviderOptions } from "./providerOptions.ts";
import { checkLoss } from "./provisionLoss.ts";
import { placeAnywhere } from "./provisionOffers.ts";
import { buildPlacementRequest } from "./provisionPlacement.ts";

export type Draft = Awaited<ReturnType<typeof draftPlan>>;

/** Stands in until a machine is chosen. */
const unknownGateway = "gateway.invalid";

/** Chooses the members, their machines and the contract's address, on which the provider's offers depend. */
export async function draftPlan(run: Run<ProvisionOptions>, { attempt }: Mismatches) {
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

async function addDefaults(
  rpc: Endpoint,
  given: ProvisionOptions,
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
        Object.hasOwn(previous.members, name) ||
        !(name in (previous.hosting?.members ?? {})),
    ),
    salt: Hex.random(32),
  };
  return { choices, secrets };
}
