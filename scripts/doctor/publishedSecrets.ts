/** Names the secrets in the app-compose.json of running members, which anyone can fetch. */

import { printable } from "../../node/src/runtime/lib/printable.ts";
import { findPublished } from "../deploy/publishedHashes.ts";
import { readEnvironment } from "../deploymentState/files.ts";
import { type Diagnosis, failure } from "../diagnoses/diagnosis.ts";
import { parseAppCompose } from "../release/composeHash.ts";
import { findSecrets } from "../release/publicSecrets.ts";
import { fetchMeasuredFile } from "../verify/audit/askMembers.ts";
import { recoverInputs } from "../verify/audit/recoverInputs.ts";

export async function checkPublishedSecrets(
  members: Parameters<typeof fetchMeasuredFile>[0],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const groups = [...Map.groupBy(members, ({ composeHash }) => composeHash).values()];
  const checks = groups.map(async (group) => {
    const file = await fetchMeasuredFile(group, timeoutMs);
    // The audit reports a file that cannot be fetched or read.
    const inputs = typeof file === "string" ? readInputs(file) : null;
    if (inputs === null) return [];
    const names = group.map(({ name }) => name).join(", ");
    return findSecrets(inputs.values, inputs.furtherServices ?? inputs).map(({ place }) =>
      failure(
        "published secret",
        printable(`${place} has a password or a key, which anyone can read at ${names}`),
        "replace it at its provider, and run `dstack-cluster deploy` with the new value",
      ),
    );
  });
  return (await Promise.all(checks)).flat();
}

/** For secrets that `deploy` has moved out of the public file, but that have not been replaced since. */
export async function checkMovedSecrets(
  folder: string,
  members: readonly string[],
): Promise<readonly Diagnosis[]> {
  const files = await Promise.all(members.map((name) => readEnvironment(folder, name)));
  return [...new Set(files.flatMap((secrets) => findPublished(folder, secrets)))].map((place) =>
    failure(
      "published secret",
      `${place} was once in the public app-compose.json, and the members still use it`,
      "replace it at its provider, and run `dstack-cluster deploy` with the new value in that variable",
    ),
  );
}

function readInputs(file: string): ReturnType<typeof recoverInputs> {
  try {
    return recoverInputs(parseAppCompose(Buffer.from(file)));
  } catch {
    return null;
  }
}
