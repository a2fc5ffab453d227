/** Decides what to deploy, from earlier decisions and the present options. */

import { UsageError } from "../../lib/command.ts";
import { type ClusterValues, findValueProblems } from "../release/appCompose.ts";
import { readFurtherServices } from "../release/furtherServices.ts";
import type { Address, Bytes32, Deployment } from "./deployment.ts";
import type { DeployOptions } from "./options.ts";

const memberCount = 3;

/** @throws UsageError naming what is missing or not possible */
export function chooseDeployment(
  before: Deployment | null,
  options: DeployOptions,
  chainId: number,
): Deployment {
  if (before !== null && before.chainId !== chainId) {
    throw new UsageError(
      `--rpc leads to chain ${chainId}, and ${options.dir} is of chain ${before.chainId}`,
    );
  }
  const isSameContract = options.contract === undefined || options.contract === before?.contract;
  return {
    chainId,
    kms: options.kms ?? before?.kms ?? throwMissing("--kms, dstack's KMS contract"),
    contract: options.contract ?? before?.contract ?? null,
    ...(options.contract === undefined && before?.creation ? { creation: before.creation } : {}),
    release: options.release ?? before?.release ?? throwMissing("--release, what the nodes run"),
    values: checkValues({ ...before?.values, ...options.values }),
    ...chooseFurtherServices(before, options),
    gateway: chooseGateway(before, options),
    devices: chooseDevices(before?.devices ?? [], options),
    osImages: union(before?.osImages ?? [], options.osImage),
    composeHashes: union(before?.composeHashes ?? [], options.composeHash),
    members: chooseMembers(before?.members ?? {}, options),
    instances: before?.instances ?? {},
    jobBook: options.jobBook || (before?.jobBook ?? false),
    founder: chooseFounder(before?.founder ?? null, options),
    contracts: isSameContract ? (before?.contracts ?? {}) : {},
    lost: union(before?.lost ?? [], findWallets(before?.members ?? {}, options.remove)),
  };
}

export function union<Entry>(first: readonly Entry[], second: readonly Entry[]): Entry[] {
  return [...new Set([...first, ...second])];
}

function checkValues(values: ClusterValues): Deployment["values"] {
  if ("CONTRACT_ADDRESS" in values) {
    throw new UsageError("CONTRACT_ADDRESS follows from the deployment; expected --contract");
  }
  // Any valid address will do here, because the contract's real address is determined later.
  const problems = findValueProblems({ ...values, CONTRACT_ADDRESS: `0x${"11".repeat(20)}` });
  if (problems.length > 0) throw new UsageError(problems.join("\nerror: "));
  return values;
}

function chooseFurtherServices(
  before: Deployment | null,
  { with: file }: DeployOptions,
): Pick<Deployment, "furtherServices"> {
  if (typeof file === "string") return { furtherServices: readFurtherServices(file) };
  const { furtherServices } = before ?? {};
  return file === false || furtherServices === undefined ? {} : { furtherServices };
}

/**
 * The first deployment must name a gateway or opt out. Otherwise no node would accept the members' environment files.
 */
function chooseGateway(before: Deployment | null, { gateway }: DeployOptions): string | null {
  if (gateway === false) return null;
  if (gateway !== undefined) return gateway;
  return before === null
    ? throwMissing("--gateway, the domain of the gateway before the CVMs, or --no-gateway")
    : before.gateway;
}

function chooseDevices(
  before: Deployment["devices"],
  { anyDevice, device }: DeployOptions,
): "any" | Bytes32[] {
  if (anyDevice === true && device.length > 0) {
    throw new UsageError("--any-device allows each --device already: expected one of them");
  }
  const listedDevices = before === "any" ? [] : before;
  return (anyDevice ?? before === "any") ? "any" : union(listedDevices, device);
}

function chooseMembers(
  before: Deployment["members"],
  { members, member, remove }: DeployOptions,
): Deployment["members"] {
  const known = Object.keys(before);
  const unknownName = remove.find((name) => !known.includes(name));
  if (unknownName !== undefined) {
    throw new UsageError(`--remove names ${unknownName}: expected one of ${known.join(", ")}`);
  }
  const staying = known.filter((name) => !remove.includes(name));
  if (known.length > 0 && staying.length === 0)
    throw new UsageError("the last member cannot be removed");
  const count = members ?? (staying.length || memberCount);
  if (count < staying.length) {
    throw new UsageError(`there are ${staying.length} members already: use --remove to remove one`);
  }
  // The number of a removed member is never reused.
  const highestNumber = Math.max(0, ...known.map((name) => Number(name.replace("node", ""))));
  const added = Array.from(
    { length: count - staying.length },
    (_, index) => highestNumber + index + 1,
  );
  const names = [...staying, ...added.map((number) => `node${number}`)];
  const unknown = Object.keys(member).find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new UsageError(`--member names ${unknown}: expected one of ${names.join(", ")}`);
  }
  return Object.fromEntries(names.map((name) => [name, before[name] ?? null]));
}

/** The founder cannot change, because the voting tokens are handed out only once. */
function chooseFounder(before: Address | null, { governed }: DeployOptions): Address | null {
  if (governed === undefined || before === null || governed === before)
    return before ?? governed ?? null;
  throw new UsageError(`--governed names ${governed}, and ${before} got the tokens already`);
}

function findWallets(members: Deployment["members"], names: readonly string[]): readonly Address[] {
  return names.flatMap((name) => members[name] ?? []);
}

function throwMissing(missingOption: string): never {
  throw new UsageError(`this is the folder's first deployment: expected ${missingOption}`);
}
