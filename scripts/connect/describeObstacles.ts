/** Puts a workload's obstacles into words, each with its remedy. */
import { findProductionImageName, findWeakImage } from "../release/osImages.ts";
import type { Obstacles, OwnWorkload } from "./obstacles.ts";

type Context = {
  readonly hasNamespace: boolean;
  /** The options with which `workload` reaches the cluster's contract, each after a space. */
  readonly ownerOptions: string;
};

/** `option` is set if that option of `workload` clears the obstacle. */
type Description = { readonly lines: readonly string[]; readonly option?: string };

export function describeObstacles(
  workload: OwnWorkload,
  { grantKind, missing }: Obstacles,
  context: Context,
): string {
  const { appId, composeHash } = workload;
  const user = `${appId}/${composeHash}`;
  const descriptions = missing.map((obstacle) => describeObstacle(obstacle, workload, context));
  const list = descriptions.flatMap(({ lines }) => lines.map((line) => `  ${line}`));
  const options = descriptions.flatMap(({ option }) => option ?? []);
  if (options.length === 0 || missing.includes("kms"))
    return [
      `Waiting for the app's owner, because the workload ${user} cannot sign in:`,
      ...list,
    ].join("\n");
  const name = grantKind === "byId" ? appId : user;
  return [
    `Waiting for the contract's owner to allow the workload ${user}:`,
    ...list,
    "The cluster's owner needs one command, which is one operation of a timelock:",
    `  dstack-cluster workload ${name} ${options.join(" ")}${context.ownerOptions}`,
    ...(grantKind === "byId" && missing.includes("grant")
      ? [
          "That grants every version that the app's contract allows. To grant only this one, use the workload's full name.",
        ]
      : []),
  ].join("\n");
}

function describeObstacle(
  obstacle: Obstacles["missing"][number],
  { appId, composeHash, deviceId, osImageHash, kmsRoot }: OwnWorkload,
  { hasNamespace }: Context,
): Description {
  switch (obstacle) {
    case "kms":
      return {
        lines: [
          `KMS: its keys come from a root that is not the cluster's (${kmsRoot}), or from an app epoch above 0. Never allow another KMS's root.`,
          "  If the app has private state, keep its id, and restart no CVM that still has access: no other id can read that state.",
          "  Its keys were rotated: see docs/build/sidecar.md#obstacles.",
          "  Otherwise deploy it again with the cluster's on-chain KMS, such as by `phala deploy --compose FILE --kms base`.",
          "  It gets a new id and new keys, so grant nothing yet. The new sidecar prints the command.",
        ],
      };
    case "grant":
      return {
        lines: [
          hasNamespace
            ? "grant: with --namespace it needs the role `private`, which gives it keys that nobody else can read."
            : "grant: it has no role. `private` gives it keys that nobody else can read, and any other role lets it sign in too.",
        ],
        option: "--role private",
      };
    case "version":
      return {
        lines: [
          "version: the app's own contract does not allow this compose hash. Unless it was removed on purpose, the app's owner runs:",
          `  cast send 0x${appId} 'addComposeHash(bytes32)' 0x${composeHash} --rpc-url URL --account APP_OWNER`,
          "  A contract with app epochs has addComposeHashAtEpoch(0, HASH) instead.",
        ],
      };
    case "device":
      return {
        lines: [`machine: the cluster's contract does not allow the device 0x${deviceId}.`],
        option: `--device 0x${deviceId}`,
      };
    case "osImage":
      return describeImage(osImageHash);
  }
}

function describeImage(hash: string | null): Description {
  const remedy =
    "  Move the app to the members' image, with `phala deploy --cvm-id NAME --compose FILE --image IMAGE --wait`.";
  if (hash === null)
    return { lines: ["OS image: this machine has not measured its image.", remedy] };
  const weak = findWeakImage(`0x${hash}`);
  if (weak !== null)
    return { lines: [`OS image: ${weak.name} is ${weak.kind}, and must not be allowed.`, remedy] };
  const problem = `OS image: the cluster's contract does not allow 0x${hash}.`;
  // A hash does not show whether its image has a root shell, and no list of those that do stays complete.
  if (findProductionImageName(`0x${hash}`) === null)
    return { lines: [`${problem} It is unknown, and may be for development.`, remedy] };
  const condition = "  Allowing it helps only if a member has run it. Otherwise:";
  return { lines: [problem, condition, remedy], option: `--os-image 0x${hash}` };
}
