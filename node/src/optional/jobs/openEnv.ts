/**
 * Decrypts a job's sealed variables at a member, and re-encrypts them for the job's worker.
 *
 * Safety assumes: dstack gives the key only to members. Each member relies on its own replicated state to know who has
 * claimed a job, and whether that worker is verified.
 */
import { setTimeout as pause } from "node:timers/promises";
import { fillRouteParams } from "../../framework/route.ts";
import { type At, type Served, z } from "../../framework/service.ts";
import { parseInput } from "../../framework/validation.ts";
import { sealEnv, tryOpenEnv } from "../../services/sealedEnv.ts";
import { requireSignature, signatureFields } from "../../services/signed.ts";
import { isHeld } from "./lifecycle.ts";
import { isTrustedWith } from "./placement.ts";
import type { Job } from "./schema.ts";
import type { jobTables } from "./tables.ts";

type MemberContext = At<typeof jobTables>;

export const envRoute = "POST /api/v1/jobs/:id/env";
const requestSchema = z.strictObject({
  ...signatureFields,
  fence: z.int().min(0),
  /** A key that the worker generates for this request, so that no intermediary can read the response. */
  publicKey: z.string().regex(/^[0-9a-f]{64}$/, "expected 32 bytes, in hex"),
});
const requestBytesMax = 4_096;

/** The call changes nothing. If somebody repeats it, the response is still readable only by the worker. */
export async function serveJobEnv(
  call: Served<{ readonly id: string }>,
  context: MemberContext,
): Promise<Response> {
  const { params, refuse } = call;
  const sent = tryParseJson(await call.read(requestBytesMax));
  const parsed = parseInput(requestSchema, "body", sent);
  if ("problems" in parsed)
    return refuse(400, "request.invalid", { detail: parsed.problems.join("; ") });
  const body = parsed.data as z.output<typeof requestSchema>;
  const route = fillRouteParams(envRoute, params);
  const signer = requireSignature({
    sent: { route, body: sent },
    body,
    cluster: context.chain,
    refuse,
  });
  const { fence, publicKey } = body;
  const job = await waitForFence(context, params.id, fence);
  if (job === undefined || job.worker !== signer || job.fence !== fence || !isHeld(job)) {
    return refuse(409, "fence.old", {
      detail: "expected the worker that has claimed the job, and its current fence",
    });
  }
  const sealed = context.read(({ descriptions }) => descriptions.get(job.id)?.env) ?? null;
  if (sealed === null) return refuse(404, "env.none", { detail: "the job has no variables" });
  if (!context.read((tables) => isTrustedWith(tables, job, tables.workers.get(signer)))) {
    const detail = "expected a verified worker, or the job's provider";
    return refuse(403, "env.unverified", { detail });
  }
  const owner = { ...context.chain, service: "jobs", owner: job.creator } as const;
  const env = await tryOpenEnv(context, sealed, owner);
  if (env === null) {
    const detail = `expected variables that ${job.creator} sealed to this cluster's key`;
    return refuse(422, "env.foreign", { detail });
  }
  const resealed = await sealEnv(env, publicKey, owner).catch(() =>
    refuse(400, "request.invalid", { detail: "body.publicKey: expected an X25519 public key" }),
  );
  return Response.json({ env: resealed });
}

/** Returns null if the bytes are not JSON. The schema then refuses the request. */
function tryParseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return null;
  }
}

const [replicationWaitMsMax, pollIntervalMs] = [3_000, 50];

/** Fences only grow. If the job has an older fence or none, this member may not know about the claim yet. */
async function waitForFence(
  context: MemberContext,
  id: string,
  fence: number,
): Promise<Job | undefined> {
  for (let waitedMs = 0; ; waitedMs += pollIntervalMs) {
    const job = context.read(({ jobs }) => jobs.get(id));
    if ((job?.fence ?? 0) >= fence || waitedMs >= replicationWaitMsMax) return job;
    await pause(pollIntervalMs, undefined, { signal: context.signal });
  }
}
