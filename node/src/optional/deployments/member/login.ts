/** The socket through which a replica uses the store as a workload. */
import { join } from "node:path";
import type { At } from "../../../framework/service.ts";
import { socketMount } from "./containerConfig.ts";

export type ReplicaLogin = {
  /**
   * Closes the connections of any other workload. Call it only when no container of another workload sees the folder.
   * @param workload null closes the socket
   */
  serve(workload: string | null): Promise<void>;
};

const socketName = "etcd.sock";

export function createReplicaLogin(
  context: Pick<At<never>, "serveAs">,
  folder: string,
): ReplicaLogin {
  let current: { readonly workload: string; readonly close: () => void } | null = null;
  return {
    async serve(workload) {
      if (workload === (current?.workload ?? null)) return;
      current?.close();
      current = null;
      if (workload === null) return;
      current = { workload, close: await context.serveAs(workload, join(folder, socketName)) };
    },
  };
}

/** The same variables as `dstack-cluster app` sets, so that a program runs unchanged in both places. */
export function buildLoginEnv(workload: string): Readonly<Record<string, string>> {
  const endpoint = `unix://${socketMount}/${socketName}`;
  const [appId = ""] = workload.split("/");
  return {
    ETCDCTL_API: "3",
    ETCDCTL_ENDPOINTS: endpoint,
    ETCD_ENDPOINT: endpoint,
    DSTACK_APP_ID: appId,
  };
}
