/** Parses the requests of VeriFrame and Fog Compute clients. */
import { z } from "zod";
import { RefusedError } from "../../../../node/client/errors.ts";
import { parseSteps } from "../../../../node/src/http/message/parse.ts";
import { vramInMb } from "../../../../node/src/optional/workers/aliasResponses.ts";
import { finish } from "../../../../node/src/store/steps.ts";

export type Fields = Readonly<Record<string, unknown>>;

/** @param detail what was wrong, and what was expected */
export function refuse(status: number, code: string, detail: string, fields: Fields = {}): never {
  const outcome = "definite";
  const problem = { ...fields, status, code, title: code, outcome, detail } as const;
  throw new RefusedError(problem, { outcome, idempotencyKey: null });
}

/** Integers that JavaScript would round are kept as strings, because rewards in wei must be exact. */
export function parseBody(body: string): Fields {
  const parseNumber = (digits: string) =>
    /^\d+$/.test(digits) && !Number.isSafeInteger(Number(digits)) ? digits : Number(digits);
  const input = finish(parseSteps(body || "{}", parseNumber));
  if (typeof input === "object" && input !== null && !Array.isArray(input)) return input as Fields;
  return refuse(400, "request.invalid", "the body: expected a JSON object");
}

/** @throws RefusedError request.invalid */
export function parseFields<Schema extends z.ZodType>(
  schema: Schema,
  input: unknown,
): z.output<Schema> {
  const { data, error } = schema.safeParse(input);
  if (error === undefined) return data;
  const problems = error.issues.map(
    ({ path, message }) => `${path.join(".") || "body"}: ${message}`,
  );
  return refuse(400, "request.invalid", problems.join("; "));
}

const text = z.string().optional();
const amount = z.number().positive().optional();
const expectedWei = "expected a whole number of wei, written in digits without an exponent";
/** In wei. Numbers that are too large for JavaScript arrive here as strings of digits. */
const reward = z
  .union(
    [z.int(expectedWei).min(0, expectedWei), z.string().regex(/^\d{1,77}$/, expectedWei)],
    expectedWei,
  )
  .transform(BigInt)
  .optional();
/** Python writes times in UTC without a zone. */
const seconds = z.union(
  [
    z.int(),
    z.iso
      .datetime({ offset: true, local: true })
      .transform((time) => Date.parse(/(Z|[+-]\d\d:\d\d)$/.test(time) ? time : `${time}Z`))
      .transform((ms) => Math.floor(ms / 1_000)),
  ],
  "expected a time such as 2030-01-31T12:00:00Z, or seconds since the Unix epoch",
);

/** VeriFrame's clients send objects as JSON text. */
function jsonText<Schema extends z.ZodType>(schema: Schema) {
  return z.preprocess((input) => {
    try {
      return typeof input === "string" ? JSON.parse(input || "{}") : input;
    } catch {
      return input;
    }
  }, schema.optional());
}

export const hardware = z.object({
  cpu: amount,
  cpu_cores: amount,
  memory_mb: amount,
  memory_gb: amount,
  ram_gb: amount,
  gpu_model: text,
  vram_mb: amount,
  vram_gb: amount,
  gpu: z.union([z.boolean(), z.string()]).optional(),
});

/** If the client gives no figures, the default for both jobs and workers is one core and 512 MB. */
export function toCapabilities(input: z.output<typeof hardware>) {
  const inMb = (gb: number | undefined) => gb && Math.ceil(gb * 1_024);
  return {
    cpu: input.cpu ?? input.cpu_cores ?? 1,
    memoryMb: input.memory_mb ?? inMb(input.memory_gb ?? input.ram_gb) ?? 512,
    gpuModel: input.gpu_model ?? (typeof input.gpu === "string" ? input.gpu : null),
    vramMb: input.vram_mb ?? inMb(input.vram_gb) ?? (input.gpu || input.gpu_model ? 1 : 0),
  };
}

export const worker = z.object({
  address: text,
  capabilities: jsonText(hardware),
  hardware_specs: jsonText(hardware),
  contact_info: text,
});

const tiers = { platinum: "fast", gold: "standard", silver: "standard", bronze: "batch" } as const;

const requirements = hardware
  .extend({
    /** As the form in VeriFrame's front end suggests it. */
    ram: z
      .string()
      .regex(/^[1-9]\d* ?GB$/i, 'expected a size such as "32GB"')
      .optional(),
  })
  .strict()
  .transform(({ ram, ...rest }) => (ram ? { ram_gb: Number.parseInt(ram, 10), ...rest } : rest));

export const job = z.object({
  chain_job_id: z.int().optional(),
  creator_address: text,
  asset_cid: text,
  asset_cid_part1: text,
  asset_cid_part2: text,
  reward,
  reward_amount: reward,
  deadline: seconds.optional(),
  min_reputation: z.int().optional(),
  // Unknown fields are refused, because ignoring a requirement would pay a worker that does not meet it.
  required_capabilities: jsonText(requirements),
  requirements: jsonText(requirements),
  sla_tier: z
    .enum(["platinum", "gold", "silver", "bronze"])
    .transform((name) => tiers[name])
    .optional(),
  cpu_required: amount,
  /** A value below 512 is in GB. Any other value is in MB. */
  memory_required: amount.transform((input) => vramInMb(input) as number | undefined),
  gpu_required: z.number().min(0).optional(),
});

export const change = z.object({
  status: text,
  worker_address: text,
  result_cid: text,
  result_cid_part1: text,
  result_cid_part2: text,
  quality_score: z.number().min(0).max(100).optional(),
  error: text,
});
export type Change = z.output<typeof change>;

/** A StarkNet field element is too short for a CID, so clients may send a CID in two parts. */
export function joinCid(whole?: string, first = "", second = ""): readonly string[] {
  const cid = whole ?? first + second;
  return cid === "" ? [] : [cid];
}
