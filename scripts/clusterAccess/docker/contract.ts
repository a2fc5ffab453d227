/** Reads the address of a Compose cluster's membership contract. */

import { ChangeError } from "../../lib/failure.ts";
import { type ClusterContainers, paths } from "./clusterContainers.ts";
import { runOnVolumes } from "./runOnVolumes.ts";

/** @throws ChangeError */
export async function readContractAddress([node]: ClusterContainers["nodes"]): Promise<string> {
  const text = node === undefined ? "" : await runOnVolumes(node, [`cat ${paths.contractFile}`]);
  const contract = /^CONTRACT_ADDRESS=(0x[0-9a-fA-F]{40})$/m.exec(text)?.[1];
  if (contract !== undefined) return contract;
  throw new ChangeError(`there is no contract yet: ${paths.contractFile} has no CONTRACT_ADDRESS`);
}
