/** Warns of a member that runs other code than the folder describes. The owner and the holder read the same words. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Measurements } from "../deploy/plan/allowlists.ts";
import type { Address, Bytes32 } from "../deploymentState/deployment.ts";
import { readAllowlists } from "../deploymentState/membership.ts";
import { type Diagnosis, doubtful } from "../diagnoses/diagnosis.ts";

export const holderUpdate = "its holder runs `git pull` and `dstack-cluster join --vmm`";

/** No member is behind a file that the contract does not allow yet. */
export async function readWantedCode(
  rpc: Endpoint,
  contract: Address,
  composeHash: Bytes32 | null,
  osImages: readonly Bytes32[],
) {
  const composeHashes = composeHash === null ? [] : [composeHash];
  const allowed = await readAllowlists(rpc, contract, { composeHashes, devices: [], osImages: [] });
  return {
    composeHash: allowed.composeHashes.find((hash) => hash === composeHash) ?? null,
    osImages,
  };
}

export function checkBehind(
  member: Measurements & { readonly name: string; readonly isForeign?: boolean },
  folder: { readonly composeHash: Bytes32 | null; readonly osImages: readonly Bytes32[] },
): readonly Diagnosis[] {
  const { name, isForeign, composeHash, osImageHash } = member;
  if (folder.composeHash === null) return [];
  const hasImage =
    folder.osImages.length === 0 || folder.osImages.some((hash) => hash === osImageHash);
  const differences = [
    ...(composeHash === folder.composeHash ? [] : [`the compose hash ${composeHash}`]),
    ...(hasImage ? [] : [`the OS image ${osImageHash ?? "(not measured)"}`]),
  ];
  if (differences.length === 0) return [];
  const remedy = isForeign
    ? `${holderUpdate}, or the owner evicts it with \`dstack-cluster deploy --prune\``
    : "if `git pull` brings no newer folder, the owner finishes the change with `dstack-cluster deploy`";
  const found = `it runs ${differences.join(" and ")}, which this folder does not describe`;
  return [doubtful(`${name}: code`, found, remedy)];
}
