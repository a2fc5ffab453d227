/** Reports the grace periods that are running out. It asks only the members, so it works without the chain. */

import { z } from "zod";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { formatDuration } from "../lib/duration.ts";
import { createNodeClient } from "../verify/node.ts";
import { type Diagnosis, doubtful, failure } from "./diagnosis.ts";

export type NamedEndpoint = {
  readonly name: string;
  readonly member: { readonly endpoint: string };
};

const deadlineSchema = z.object({
  cause: z.string(),
  subject: z.string(),
  remainingMs: z.number(),
  deviceIds: z.array(z.string()).optional(),
});
type Deadline = z.infer<typeof deadlineSchema>;

const statusSchema = z.object({ deadlines: z.array(deadlineSchema) });

/** With less time left, a warning becomes a failure. */
const urgentMs = 3 * 86_400_000;
export const updateRemedy =
  "have the host install Intel's updates and restart the CVM, or move to another machine";

export async function checkDeadlines(
  members: readonly NamedEndpoint[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const checks = members.map(async ({ name, member: { endpoint } }) => {
    const status = await createNodeClient(endpoint, timeoutMs).fetchJson(statusSchema, "/status");
    // Another check reports a member that does not respond.
    if (status.kind === "none") return [];
    return status.value.deadlines.map((deadline) => diagnose(name, deadline));
  });
  const diagnoses = (await Promise.all(checks)).flat();
  // Several members may report the same peer.
  return [...new Map(diagnoses.map((each) => [each.check + each.found, each])).values()];
}

function diagnose(name: string, deadline: Deadline): Diagnosis {
  const { remainingMs } = deadline;
  const duration = formatDuration(Math.abs(remainingMs) / 1_000);
  const when = remainingMs < 0 ? `ended ${duration} ago` : `ends in ${duration}`;
  const [what, remedy] = explain(deadline);
  const report = remainingMs < urgentMs ? failure : doubtful;
  return report(`${name}: deadline`, printable(`${what} ${when}`), remedy);
}

function explain({
  cause,
  subject,
  deviceIds = [],
}: Deadline): readonly [what: string, remedy: string] {
  switch (cause) {
    case "chain":
      return [
        `it cannot read the chain, so its service for ${subject === "writes" ? "all writes (MAX_CHAIN_LAG_MS)" : "apps"}`,
        "repair or replace the endpoints in its RPC_URLS",
      ];
    case "collateral":
      return [
        `it gets no new collateral, so its service for machines of the model ${subject}`,
        "repair or replace the server in its PCCS_URL",
      ];
    case "tcb":
      return [
        `the device ${deviceIds.join(", ")} lacks Intel's updates, so the access of ${subject === "member" ? "this member" : `the app ${subject}`}`,
        updateRemedy,
      ];
    default:
      return [`the grace period for ${cause} (${subject})`, "run `doctor` of the members' release"];
  }
}
