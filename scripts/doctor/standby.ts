/** Checks that a cluster with private state can be recovered, or else has named a standby cluster. */
import { z } from "zod";
import { canRecoverSchema, needsStandby } from "../../node/src/runtime/backup/format.ts";
import { type Diagnosis, doubtful, healthy } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

const keysSchema = z.object({
  hasPrivateKeys: z.boolean(),
  otherRecipients: z.array(z.string()),
  canRecover: canRecoverSchema,
});

/** Any member may write a scheduled backup, so each must name the standby. */
export async function checkStandby(
  members: readonly { readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const responses = await Promise.all(
    members.map(({ member: { endpoint } }) =>
      createNodeClient(endpoint, timeoutMs).fetchJson(keysSchema, "/@cluster/private/keys"),
    ),
  );
  const reports = responses.flatMap((response) => (response.kind === "none" ? [] : response.value));
  if (!reports.some(({ hasPrivateKeys }) => hasPrivateKeys)) return [];
  if (reports.every(({ otherRecipients }) => otherRecipients.length > 0))
    return [healthy("private state", "backups are also sealed to a standby cluster")];
  if (!reports.some(needsStandby)) return [];
  return [
    doubtful(
      "private state",
      "only a cluster under this contract can restore it, so it is lost with most machines",
      "name a standby cluster in PRIVATE_BACKUP_RECIPIENTS, as docs/operate/migrate.md#name-a-standby describes",
    ),
  ];
}
