/** The writes of earlier systems, each as the signed calls that it stands for. Nothing else is signed. */
import type { z } from "zod";
import type { viewOf } from "../../../node/src/services/jobs/views.ts";
import type { Program } from "../../commands/adapter/cli.ts";
import { type Parts, postFunded } from "../jobs/post.ts";
import type { Market } from "../worker/market.ts";
import * as fields from "./fields.ts";
import { type Change, cidsOf, type Fields, hardwareOf, read, refuse } from "./fields.ts";
import type { Leases } from "./leases.ts";
import type { Payments } from "./payments.ts";

/** @param id the path's parameter, if it has one @param key the call's `Idempotency-Key` */
export type Write = (given: Fields, id: string, key?: string) => Promise<object>;

type Adapter = {
  readonly parts: Parts;
  readonly program: Program;
  readonly leases: Pick<Leases, "renew">;
  readonly payments: Pick<Payments, "once">;
  readonly say: (sentence: string) => void;
};
type Job = ReturnType<typeof viewOf>;

/** For jobs without a deadline. The slowest tier begins within a day. */
const dueSeconds = 2 * 86_400;
const reviewSeconds = 3_600;

/** @returns them by their routes */
export function writesOf(adapter: Adapter): Readonly<Record<string, Write>> {
  const post = poster(adapter);
  const moveTo = (status?: string) =>
    write(fields.change, (given, id) =>
      move(adapter, id, { ...given, status: status ?? given.status }),
    );
  return {
    ...workerWrites(adapter),
    "POST /api/v1/jobs": post,
    "POST /api/v1/jobs/:id/assign": moveTo("assigned"),
    "POST /api/v1/jobs/:id/complete": moveTo("completed"),
    "PUT /api/jobs/:id/status": moveTo(),
    "POST /api/scheduler/jobs": post,
    "PATCH /api/scheduler/jobs/:id": moveTo(),
    "DELETE /api/scheduler/jobs/:id": moveTo("cancelled"),
  };
}

/** Those clients send null for a field without a value. */
function write<Schema extends z.ZodObject>(
  schema: Schema,
  run: (given: z.output<Schema>, id: string, key?: string) => Promise<object>,
): Write {
  return async (given, id, key) => {
    const sent = Object.entries(given).filter(([, value]) => value !== null);
    const ignored = sent.flatMap(([name]) => (Object.hasOwn(schema.shape, name) ? [] : name));
    const answer = await run(read(schema, Object.fromEntries(sent)), id, key);
    return { ...answer, success: true, ...(ignored.length > 0 && { ignored }) };
  };
}

function requireOwn({ address }: Market, name: string, given = address): void {
  if (given.toLowerCase() === address) return;
  refuse(403, "address.foreign", `${name}: expected the adapter's own, ${address}, got ${given}`);
}

function workerWrites({ parts: { market }, program }: Adapter): Readonly<Record<string, Write>> {
  const kinds = { docker: program.module === undefined, wasm: program.module !== undefined };
  const register = (hardware: Parameters<typeof hardwareOf>[0], more: object) => {
    const capabilities = { ...hardwareOf(hardware), ...kinds };
    return market.speak<object>("POST /api/v1/workers/register", { capabilities, ...more });
  };
  const devices = "/api/idle-compute/devices";
  const own = { address: market.address };
  let deviceId: string | null = null;
  /** The cluster knows a device by its address, so a second one would replace the first. */
  async function asDevice(id: string, call: () => Promise<object>) {
    if (deviceId !== null && deviceId !== id && id.toLowerCase() !== market.address) {
      refuse(409, "device.other", `this adapter is the device ${deviceId}: expected one for ${id}`);
    }
    const answer = await call();
    if (id.toLowerCase() !== market.address) deviceId = id;
    return { ...answer, deviceId: id };
  }
  const beat = (free: boolean) =>
    market.speak<object>(`POST ${devices}/:address/heartbeat`, { free }, own);
  return {
    "POST /api/v1/workers/register": write(fields.worker, (given) => {
      requireOwn(market, "address", given.address);
      const hardware = { ...given.hardware_specs, ...given.capabilities };
      return register(hardware, { contact: given.contact_info });
    }),
    "POST /api/v1/workers/heartbeat": write(fields.worker.pick({ address: true }), (given) => {
      requireOwn(market, "address", given.address);
      return market.speak("POST /api/v1/workers/heartbeat");
    }),
    [`POST ${devices}`]: write(fields.device, (given) =>
      asDevice(given.device_id, async () => {
        const registered = await register(given, { whenIdle: true });
        await beat(given.is_charging);
        return { ...registered, free: given.is_charging };
      }),
    ),
    [`POST ${devices}/:id/heartbeat`]: write(fields.deviceBeat, (given, id) =>
      asDevice(id, () => beat(given.is_charging)),
    ),
    [`DELETE ${devices}/:id`]: write(fields.deviceBeat.pick({}), async (_given, id) => {
      const answer = await asDevice(id, () => market.speak(`DELETE ${devices}/:address`, {}, own));
      deviceId = null;
      return answer;
    }),
  };
}

function poster({ parts, program: { image, module }, payments, say }: Adapter): Write {
  const { market } = parts;
  return write(fields.job, async (given, _id, key) => {
    requireOwn(market, "creator_address", given.creator_address);
    if (image === undefined && module === undefined) {
      refuse(
        409,
        "program.none",
        "a job names no program: expected the adapter's --image or --module",
      );
    }
    const body = {
      ...(module === undefined ? { kind: "docker", image } : { kind: "wasm", module }),
      inputs: cidsOf(given.asset_cid, given.asset_cid_part1, given.asset_cid_part2),
      requirements: hardwareOf({
        cpu: given.cpu_required,
        memory_mb: given.memory_required,
        gpu: Boolean(given.gpu_required),
        ...given.required_capabilities,
        ...given.requirements,
      }),
      deadline: given.deadline ?? Math.floor(Date.now() / 1_000) + dueSeconds,
      minReputation: given.min_reputation,
      tier: given.sla_tier,
      reviewSeconds,
    };
    const reward = given.reward_amount ?? given.reward ?? 0n;
    if (reward === 0n) return await market.speak("POST /api/v1/jobs", body);
    const names = [
      ...(given.chain_job_id === undefined ? [] : [`chain_job_id ${given.chain_job_id}`]),
      ...(key === undefined ? [] : [`Idempotency-Key ${key}`]),
    ];
    const funded = { body, reward, files: new Map() };
    return await payments.once(names, async (account) => {
      const { id } = await postFunded({ ...parts, account }, funded, say);
      // An error would have the client pay again.
      return await jobAt(market, id).catch(() => ({ id, jobId: id }));
    });
  });
}

const jobAt = (market: Market, id: string): Promise<Job> =>
  market.ask("GET /api/v1/jobs/:id", { params: { id } });

/** The same status means one call for the job's creator, and others for its worker. The adapter may be both. */
async function move({ parts: { market }, leases }: Adapter, named: string, given: Change) {
  const job = await jobAt(market, named);
  const { id } = job;
  const { status, worker_address: worker = market.address, quality_score: quality } = given;
  const isCreator = job.creator === market.address;
  const isBegun = job.worker === market.address && job.fence !== null;
  const setStatus = (to: string | undefined, more: object = {}) =>
    market.speak<Job>("PUT /api/jobs/:id/status", { status: to, ...more }, { id });
  /** Claims the job, unless that has happened. */
  async function asWorker(to: string, more: object = {}): Promise<Job> {
    requireOwn(market, "worker_address", worker);
    const { fence } = isBegun ? job : await setStatus("preparing");
    if (fence !== null) leases.renew(id, fence);
    return await setStatus(to, { fence, ...more });
  }

  if (
    isCreator &&
    job.status === "paused" &&
    ["open", "pending", "running"].includes(status ?? "")
  ) {
    return await setStatus(status);
  }
  switch (status) {
    case "assigned":
    case "preparing":
    case "running": {
      const isOwn = worker.toLowerCase() === market.address;
      if (!isOwn || (isCreator && job.status === "open")) await setStatus("assigned", { worker });
      if (isOwn) await asWorker("running");
      return await jobAt(market, id);
    }
    case "completed":
    case "submitted": {
      const result = cidsOf(given.result_cid, given.result_cid_part1, given.result_cid_part2);
      const isThere = job.status === "submitted" || job.status === "confirmed";
      if (isThere && result.length > 0 && result.join() !== job.result.join()) {
        refuse(409, "result.other", `expected the result that was submitted, ${job.result.join()}`);
      }
      if (isThere && !isCreator) requireOwn(market, "the job's worker", job.worker ?? "");
      const done = isThere ? job : await asWorker("completed", { result, exitCode: 0 });
      const isJudged = isCreator && quality !== undefined && done.status === "submitted";
      return isJudged ? await setStatus("confirmed", { quality }) : done;
    }
    case "failed":
      return await asWorker(status, { error: given.error ?? "its worker gave no reason" });
    case "open":
    case "pending":
      return await (isBegun ? asWorker(status) : setStatus(status));
    case "confirmed":
    case "disputed":
      return await setStatus(status, { quality });
    case "expired":
      return await market.ask<Job>("POST /api/v1/jobs/:id/expire", { params: { id } });
    default:
      return await setStatus(status);
  }
}
