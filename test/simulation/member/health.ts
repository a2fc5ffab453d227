/** Waits until all members report that they are healthy. */
import { letterAt } from "../names.ts";
import { connect } from "./clients/client.ts";
import type { Cluster } from "./cluster/cluster.ts";
import type { Machine } from "./cluster/machine.ts";
import { requireEventually } from "./eventually.ts";
import { note, outside, post } from "./system/scheduler.ts";

export function requireStart(cluster: Cluster): Promise<void> {
  return requireEventually("the cluster starts", () => findUnhealthy(cluster));
}

export async function requireRecovery(
  cluster: Cluster,
): Promise<{ readonly waitsForOperator: boolean }> {
  note(() => "everything is repaired");
  let waitsForOperator = false;
  await requireEventually("the cluster recovers", async () => {
    const problem = await findUnhealthy(cluster);
    waitsForOperator = problem !== null && mayWaitForOperator(cluster, problem);
    return waitsForOperator ? null : problem;
  });
  return { waitsForOperator };
}

/** A cold start must wait if the disks that are damaged may have been a quorum. */
function mayWaitForOperator(cluster: Cluster, problem: string): boolean {
  const damaged = cluster.machines.filter(({ isDamaged }) => isDamaged);
  return damaged.length > cluster.machines.length / 2 && problem.includes("operator");
}

/** @returns the members that are not healthy, with their reasons; null if there are none */
async function findUnhealthy(cluster: Cluster): Promise<string | null> {
  const problems = await Promise.all(cluster.machines.map(checkHealth));
  return problems.filter((problem) => problem !== null).join("; ") || null;
}

function checkHealth(machine: Machine): Promise<string | null> {
  return new Promise((resolve) => {
    let problem: string | null = "no response";
    const connection = connect(machine, null, () =>
      resolve(problem === null ? null : `${letterAt(machine.site)}: ${problem}`),
    );
    connection.send(({ service }) => {
      const health = service.health();
      connection.reply(() => {
        problem = health.ok ? null : health.reason;
        machine.isDamaged &&= !health.ok;
        connection.close();
      });
    });
    post(outside, 1_000, connection.close);
  });
}
