/** Names the Compose services whose variables an earlier release has stored in clear. */
import { z } from "zod";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import type { NamedEndpoint } from "../diagnoses/deadlines.ts";
import { type Diagnosis, doubtful } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

const spec = z.object({ project: z.object({}).optional(), env: z.record(z.string(), z.string()) });
const listSchema = z.array(z.object({ name: z.string(), spec }));

/** With permissions on, the members refuse the list. `deployment diff --file` then names the variables. */
export async function checkPlainVariables(
  members: readonly NamedEndpoint[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const lists = await Promise.all(
    members.map(({ member: { endpoint } }) =>
      createNodeClient(endpoint, timeoutMs).fetchJson(listSchema, "/api/v1/deployments"),
    ),
  );
  const names = (lists.find((list) => list.kind !== "none")?.value ?? [])
    .filter(({ spec: { project, env } }) => project !== undefined && Object.keys(env).length > 0)
    .map(({ name }) => printable(name));
  if (names.length === 0) return [];
  const found = `the variables of ${names.join(", ")} are stored in clear`;
  return [doubtful("Compose projects", found, "replace their passwords, and repeat `run --file`")];
}
