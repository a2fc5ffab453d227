/** The cluster that `npm start` runs, as its data directory describes it. */
import { ChangeError } from "../lib/failure.ts";
import { patientEndpoint } from "../lib/patientEndpoint.ts";
import { nodeUrl, rpcUrlOf } from "./addresses.ts";
import type { ProcessCluster } from "./cluster.ts";
import { layoutOf } from "./layout.ts";
import { recordOfRunning } from "./runningCluster.ts";

/** @throws ChangeError that says how to start a cluster, if none runs there */
export function openProcessCluster(dataDir: string): ProcessCluster {
  const layout = layoutOf(dataDir);
  const record = recordOfRunning(layout);
  return {
    kind: "processes",
    layout,
    members: record.nodes.map(({ number }) => nodeUrl(record, number)),
    openChain: (timeoutMs) => patientEndpoint(rpcUrlOf(record.basePort), timeoutMs),
    async readContract() {
      if (record.deployment !== null) return record.deployment.contract.toLowerCase();
      throw new ChangeError("the local cluster has no contract yet; try again once it has started");
    },
  };
}
