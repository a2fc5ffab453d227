/**
 * Tells `run` whether sealed variables have changed. Sealing gives another ciphertext each time, which would replace the
 * replicas at every run. And a stored hash would let every reader test guesses of a password.
 *
 * Safety assumes: the route needs the permission to write. Such a caller could also deploy an image that prints the variables.
 */
import { isDeepStrictEqual } from "node:util";
import { type At, type Served, z } from "../../../framework/service.ts";
import { tryParseJson } from "../../../framework/storedRows.ts";
import { parseInput } from "../../../framework/validation.ts";
import { deriveEnvKey, openEnv, sealedSchema } from "../../../services/sealedEnv.ts";
import { deploymentName } from "../spec.ts";

const sealed = sealedSchema("run --file");
const requestSchema = z.strictObject({ name: deploymentName, before: sealed, after: sealed });
const requestBytesMax = 263_000;

export async function compareEnv(
  { read, refuse }: Pick<Served<unknown>, "read" | "refuse">,
  context: Pick<At<never>, "secret" | "chain">,
): Promise<Response> {
  const sent = tryParseJson(new TextDecoder().decode(await read(requestBytesMax)));
  const parsed = parseInput(requestSchema, "body", sent);
  if ("problems" in parsed)
    return refuse(400, "request.invalid", { detail: parsed.problems.join("; ") });
  const { name, before, after } = parsed.data as z.output<typeof requestSchema>;
  const owner = { ...context.chain, service: "deployments", owner: name } as const;
  // Only the current key is tried, so that the caller replaces what was sealed to a former one.
  const key = await deriveEnvKey(context);
  const isSame = await Promise.all([before, after].map((each) => openEnv(each, key, owner))).then(
    ([first, second]) => isDeepStrictEqual(first, second),
    () => false,
  );
  return Response.json({ isSame });
}
