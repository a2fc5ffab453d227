/** The cluster that `npm start` runs, as its data directory describes it. */
import { ChangeError } from "../lib/failure.ts";
import { createRetryingEndpoint } from "../lib/patientEndpoint.ts";
import { localRpcUrl, nodeUrl } from "./addresses.ts";
import type { ProcessCluster } from "./cluster.ts";
import { createLayout } from "./layout.ts";
import { requireRunningRecord } from "./runningCluster.ts";

/** @throws ChangeError that says how to start a cluster, if none runs there */
export function openProcessCluster(dataDir: string): ProcessCluster {
  const layout = createLayout(dataDir);
  const record = requireRunningRecord(layout);
  return {
    kind: "processes",
    layout,
    members: record.nodes.map(({ number }) => nodeUrl(record, number)),
    openChain: (timeoutMs) => createRetryingEndpoint(localRpcUrl(record.basePort), timeoutMs),
    async readContract() {
      if (record.deployment !== null) return record.deployment.contract.toLowerCase();
      throw new ChangeError("the local cluster has no contract yet; try again once it has started");
    },
  };
}
