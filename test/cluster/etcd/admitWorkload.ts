/** A workload that asks a cluster for admission, and the owner who grants it. */
import { expect } from "vitest";
import { guestSocket } from "../../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { main as workload } from "../../../scripts/owner/workload.ts";
import { main as admission } from "../../../scripts/signIn/admission.ts";
import type { useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";

export const patience = { timeout: patienceMs, interval: 200 };

export function createWorkload(cluster: ReturnType<typeof useCluster>) {
  /**
   * Requests admission with a quote of the simulated guest agent.
   * @returns the output, with the reason for a refusal
   */
  const admit = () => {
    const agent = guestSocket(readRecord(cluster.layout.record)?.socketDir ?? "", "node1");
    return admission([
      cluster.nodes[0]?.url ?? "",
      "--agent",
      agent,
      "--dir",
      cluster.layout.dataDir,
    ]).then(
      () => "admitted",
      (error: Error) => error.message,
    );
  };

  /** The workload's user name, and how the contract's owner changes its permissions. */
  async function discoverWorkload() {
    const { contract } = cluster.deployment;
    await expect.poll(admit, patience).toContain("expected a user");
    const [, user = ""] = /([0-9a-f]{40}\/[0-9a-f]{64}), expected a user/.exec(await admit()) ?? [];
    const owner = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266";
    const chainArgs = [
      "--contract",
      contract,
      "--rpc",
      cluster.rpcUrl,
      "--unlocked",
      owner,
      "--yes",
    ];
    const change = async (...options: readonly string[]) =>
      expect(await workload([user, ...options, ...chainArgs])).toMatchObject({ exitCode: 0 });
    return { user, change };
  }

  return { admit, discoverWorkload };
}
