/** Decides what to deploy, from earlier decisions and the present options. */

import type { Address, Bytes32, Deployment, Hosting } from "../deploymentState/deployment.ts";
import { UsageError } from "../lib/command.ts";
import { type ClusterValues, findValueProblems } from "../release/appCompose.ts";
import { readFurtherServices } from "../release/furtherServices.ts";
import { productionImages } from "../release/osImages.ts";
import type { DeployOptions } from "./options.ts";

/** The requested changes to the folder's deployment. By hand, the user's options say it all. */
export type DeploymentRequest = Omit<
  DeployOptions,
  "prune" | "wait" | "fund" | "yes" | "dryRun"
> & {
  /** Replaces what the folder records. */
  readonly hosting?: Hosting;
  /** Plans with the same salt have the same new contract, even if they save nothing. */
  readonly salt?: Bytes32;
};

export const defaultMemberCount = 3;
export const defaultOsImages: readonly Bytes32[] = productionImages
  .slice(-1)
  .map(({ hash }) => hash);

/** @throws UsageError naming what is missing or not possible */
export function chooseDeployment(
  previous: Deployment | null,
  options: DeploymentRequest,
  chainId: number,
): Deployment {
  if (previous !== null && previous.chainId !== chainId) {
    throw new UsageError(
      `--rpc is on chain ${chainId}, but ${options.dir} is for chain ${previous.chainId}`,
    );
  }
  const isSameContract = options.contract === undefined || options.contract === previous?.contract;
  const publicLogs = options.publicLogs ?? previous?.publicLogs;
  const hosting = options.hosting ?? previous?.hosting;
  const chosen: Deployment = {
    chainId,
    kms: options.kms ?? previous?.kms ?? throwMissing("--kms, dstack's KMS contract"),
    contract: options.contract ?? previous?.contract ?? null,
    ...(options.contract === undefined && previous?.creation
      ? { creation: previous.creation }
      : {}),
    release: options.release ?? previous?.release ?? throwMissing("--release, what the nodes run"),
    values: checkValues({ ...previous?.values, ...options.values }),
    ...chooseFurtherServices(previous, options),
    gateway: chooseGateway(previous, options),
    ...(publicLogs === undefined ? {} : { publicLogs }),
    devices: chooseDevices(previous?.devices ?? [], options),
    ...(previous?.requestedDevices && { requestedDevices: previous.requestedDevices }),
    ...chooseOsImages(previous, options),
    composeHashes: union(previous?.composeHashes ?? [], options.composeHash),
    members: chooseMembers(
      previous?.members ?? {},
      options,
      Object.keys(previous?.hosting?.members ?? {}),
    ),
    instances: previous?.instances ?? {},
    jobBook: options.jobBook || (previous?.jobBook ?? false),
    founder: chooseFounder(previous?.founder ?? null, options),
    contracts: isSameContract ? (previous?.contracts ?? {}) : {},
    lost: union(previous?.lost ?? [], findWallets(previous?.members ?? {}, options.remove)),
    ...(previous?.delayedTokens && { delayedTokens: previous.delayedTokens }),
    ...(isSameContract && previous?.invited ? { invited: previous.invited } : {}),
    ...(isSameContract && previous?.tokenHolder ? { tokenHolder: previous.tokenHolder } : {}),
    ...(hosting === undefined ? {} : { hosting }),
    ...(isSameContract && previous?.recovery ? { recovery: previous.recovery } : {}),
  };
  return withTimelock(chosen, previous?.timelock, options);
}

export function union<Entry>(first: readonly Entry[], second: readonly Entry[]): Entry[] {
  return [...new Set([...first, ...second])];
}

/** @throws UsageError */
export function checkValues(values: ClusterValues): Deployment["values"] {
  if ("CONTRACT_ADDRESS" in values) {
    throw new UsageError("CONTRACT_ADDRESS is set by the deployment; use --contract instead");
  }
  // Any valid address will do here, because the contract's real address is determined later.
  const problems = findValueProblems({ ...values, CONTRACT_ADDRESS: `0x${"11".repeat(20)}` });
  if (problems.length > 0) throw new UsageError(problems.join("\nerror: "));
  return values;
}

function chooseFurtherServices(
  previous: Deployment | null,
  { with: file }: DeploymentRequest,
): Pick<Deployment, "furtherServices"> {
  if (typeof file === "string") return { furtherServices: readFurtherServices(file) };
  const { furtherServices } = previous ?? {};
  return file === false || furtherServices === undefined ? {} : { furtherServices };
}

/**
 * The first deployment must name a gateway or opt out. Otherwise no node would accept the members' environment files.
 */
function chooseGateway(previous: Deployment | null, { gateway }: DeploymentRequest): string | null {
  if (gateway === false) return null;
  if (gateway !== undefined) return gateway;
  return previous === null
    ? throwMissing("--gateway, the domain of the gateway in front of the CVMs, or --no-gateway")
    : previous.gateway;
}

function chooseOsImages(
  previous: Deployment | null,
  options: DeploymentRequest,
): Pick<Deployment, "osImages" | "formerOsImages"> {
  const { osImage, moveToOsImage, removeOsImage = [], contract, phala, vmm } = options;
  const { osImages: before = [], formerOsImages: formerBefore = [] } = previous ?? {};
  // A provider's plan pins the image that its machines offer. An existing contract's members may run any image.
  const isNewByHand = previous === null && (contract ?? phala ?? vmm) === undefined;
  const wanted = isNewByHand && osImage.length === 0 ? defaultOsImages : osImage;
  const osImages = moveToOsImage === undefined ? union(before, wanted) : [moveToOsImage];
  const needed = removeOsImage.find((hash) => osImages.includes(hash));
  if (needed !== undefined) {
    throw new UsageError(
      `--remove-os-image names ${needed}, which is an image of the members: expected --move-to-os-image with another one first`,
    );
  }
  const formerOsImages = union(formerBefore, before).filter((hash) => !osImages.includes(hash));
  return formerOsImages.length === 0 ? { osImages } : { osImages, formerOsImages };
}

function chooseDevices(
  previous: Deployment["devices"],
  { anyDevice, device }: DeploymentRequest,
): "any" | Bytes32[] {
  if (anyDevice === true && device.length > 0) {
    throw new UsageError("--any-device and --device conflict: expected only one of them");
  }
  const listedDevices = previous === "any" ? [] : previous;
  return (anyDevice ?? previous === "any") ? "any" : union(listedDevices, device);
}

/** @param placed the present and former members that a provider has a CVM for */
function chooseMembers(
  previous: Deployment["members"],
  { members, member, remove }: DeploymentRequest,
  placed: readonly string[],
): Deployment["members"] {
  const known = Object.keys(previous);
  const unknownName = remove.find((name) => !known.includes(name));
  if (unknownName !== undefined) {
    throw new UsageError(`--remove names ${unknownName}: expected one of ${known.join(", ")}`);
  }
  const staying = known.filter((name) => !remove.includes(name));
  if (known.length > 0 && staying.length === 0 && members === undefined)
    throw new UsageError(
      "the last member cannot be removed without a successor: expected --members as well",
    );
  const count = members ?? (staying.length || defaultMemberCount);
  if (count < staying.length) {
    throw new UsageError(`there are ${staying.length} members already: use --remove to remove one`);
  }
  // The number of a removed member is never reused.
  const highestNumber = Math.max(
    0,
    ...[...known, ...placed].map((name) => Number(name.replace("node", ""))),
  );
  const added = Array.from(
    { length: count - staying.length },
    (_, index) => highestNumber + index + 1,
  );
  const names = [...staying, ...added.map((number) => `node${number}`)];
  const unknown = Object.keys(member).find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new UsageError(`--member names ${unknown}: expected one of ${names.join(", ")}`);
  }
  return Object.fromEntries(names.map((name) => [name, previous[name] ?? null]));
}

/** The founder cannot change, because the voting tokens are handed out only once. */
function chooseFounder(previous: Address | null, { governed }: DeploymentRequest): Address | null {
  if (governed === undefined || previous === null || governed === previous)
    return previous ?? governed ?? null;
  throw new UsageError(`--governed names ${governed}, and ${previous} got the tokens already`);
}

/** Other terms mean another timelock, so the recorded address is dropped. @throws UsageError */
function withTimelock(
  chosen: Deployment,
  previous: Deployment["timelock"],
  options: DeploymentRequest,
): Deployment {
  const multisig = options.timelock ?? previous?.multisig;
  const delaySeconds = options.timelockDelay ?? previous?.delaySeconds;
  if (multisig === undefined && delaySeconds === undefined) return chosen;
  if (multisig === undefined)
    throw new UsageError(
      "--timelock-delay: expected --timelock as well, with the multisig's address",
    );
  if (delaySeconds === undefined)
    throw new UsageError("--timelock: expected --timelock-delay as well, such as 2d");
  if (chosen.founder !== null)
    throw new UsageError(
      "--timelock and --governed each name an owner: expected only one of them for a deployment",
    );
  const isSame = multisig === previous?.multisig && delaySeconds === previous.delaySeconds;
  const { timelock: _, ...otherContracts } = chosen.contracts;
  return {
    ...chosen,
    timelock: { multisig, delaySeconds },
    contracts: isSame ? chosen.contracts : otherContracts,
  };
}

function findWallets(members: Deployment["members"], names: readonly string[]): readonly Address[] {
  return names.flatMap((name) => members[name] ?? []);
}

function throwMissing(missingOption: string): never {
  throw new UsageError(`this is the folder's first deployment: expected ${missingOption}`);
}
