/** Warns while the leader commits writes on its own machine alone. */
import { z } from "zod";
import { type Diagnosis, doubtful } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

const statusSchema = z.object({ writesOnOneMachine: z.boolean().optional() });

export async function checkOneMachine(
  members: readonly { readonly name: string; readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const checks = members.map(async ({ name, member: { endpoint } }) => {
    const status = await createNodeClient(endpoint, timeoutMs).fetchJson(statusSchema, "/status");
    if (status.kind === "none" || status.value.writesOnOneMachine !== true) return [];
    return doubtful(
      "second machine",
      `writes are stored only on the machine of ${name}, because no member on another machine keeps up`,
      "restart or replace the members on the other machines; until then, the loss of that machine loses writes",
    );
  });
  return (await Promise.all(checks)).flat();
}
