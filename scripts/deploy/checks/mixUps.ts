/** Finds values that were pasted into the wrong option. This file does no I/O. */
import { factory } from "../../contracts/factory.ts";
import type { Deployment } from "../../deploymentState/deployment.ts";
import type { DeploymentRequest } from "../chooseDeployment.ts";

type NamedValue = readonly [name: string, value: string | null | undefined];

/** @returns one sentence about the first value that has two meanings, or null */
export function findMixUp(deployment: Deployment, options: DeploymentRequest): string | null {
  const { kms, contract, devices, osImages, composeHashes } = deployment;
  const { owner, governed, member, device, osImage, composeHash } = options;
  const contracts: readonly NamedValue[] = [
    ["the KMS contract", kms],
    ["the membership contract", contract],
    ["the CREATE2 factory", factory.toLowerCase()],
    ["the KMS root", options.kmsRoot],
  ];
  const accounts: readonly NamedValue[] = [
    ["--owner", owner],
    ["--governed", governed],
    ["--timelock", options.timelock],
  ];
  const members = Object.entries(member).map(
    ([name, id]): NamedValue => [`--member ${name}`, id.replace(/^(0x)?/, "0x")],
  );
  const label = (name: string, values: readonly string[]) =>
    values.map((value): NamedValue => [name, value]);
  const hashes = [
    ...label("a device", devices === "any" ? [] : devices),
    ...label("an OS image", osImages),
    ...label("a compose hash", composeHashes),
  ];
  // The folder's lists cannot be shortened, so only a hash of this run is refused.
  const newHashes: readonly unknown[] = [
    ...device,
    ...osImage,
    options.moveToOsImage,
    ...composeHash,
  ];
  return (
    findShared(contracts, contracts) ??
    findShared(accounts, contracts) ??
    findShared(members, [...contracts, ...accounts, ...members]) ??
    findShared(
      hashes.filter(([, hash]) => newHashes.includes(hash)),
      hashes,
    )
  );
}

function findShared(values: readonly NamedValue[], others: readonly NamedValue[]): string | null {
  for (const [name, value] of values) {
    const other = others.find((each) => each[0] !== name && each[1] === value);
    if (typeof value === "string" && other !== undefined)
      return `${value} is given as ${name} and as ${other[0]}: expected different values`;
  }
  return null;
}
