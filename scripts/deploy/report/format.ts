/**
 * The format of `report.json`. The schema has only the parts that a replay reads.
 *
 * Secrets are removed from a report by field name and by value, but values under four characters are not searched for.
 * The hash of root's password stays only if this run created the password.
 */
import { z } from "zod";
import { readText } from "../../../node/src/lib/textFile.ts";
import { address } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { readJson } from "../../lib/readJson.ts";
import { providerFormSchema } from "../../release/providerFile.ts";

export const reportFormat = 1;

const exchangeSchema = z.object({
  method: z.string(),
  origin: z.string(),
  path: z.string(),
  apiVersion: z.string().optional(),
  body: z.unknown().optional(),
  /** null if there was no response. Then `reply` is the reason. */
  status: z.int().min(200).max(599).nullable(),
  /** JSON, or else a text. */
  reply: z.unknown(),
  /** That of the last repetition. */
  requestId: z.string().nullable(),
  count: z.int().positive(),
  firstAt: z.string(),
  lastAt: z.string(),
});

const bytes32 = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]{64}$/)]);

/** What the run asked its provider for. */
const planSchema = z.object({
  chainId: z.int(),
  kms: address,
  kmsRoot: address.optional(),
  contract: address.nullable(),
  memberCount: z.int().min(1).max(64),
  memoryLimit: z.string().optional(),
  osImages: z.array(bytes32),
  /** The app-compose.json that was sent. */
  sentFile: z.string().optional(),
  /** For each compose hash that the provider offered, how it follows from the sent file; null if it does not. */
  offers: z.record(bytes32, z.union([z.literal("unchanged"), providerFormSchema]).nullable()),
});

const runSchema = z.looseObject({
  format: z.literal(
    reportFormat,
    `expected format ${reportFormat}; use the release that wrote the file`,
  ),
  command: z.string(),
  options: z.looseObject({
    phala: z.boolean().optional(),
    dryRun: z.boolean().optional(),
    shareMachines: z.boolean().optional(),
  }),
  errors: z.array(z.looseObject({ message: z.string() })),
  plan: planSchema.nullable(),
  requests: z.array(exchangeSchema),
});
const reportSchema = runSchema.extend({ lastDeploy: runSchema.optional() });

export type Exchange = z.infer<typeof exchangeSchema>;
export type RecordedPlan = z.infer<typeof planSchema>;
export type RecordedRun = z.infer<typeof runSchema>;

/**
 * @returns the run of `deploy` that the file describes; undefined if it has only one of `doctor`
 * @throws UsageError
 */
export function readDeployRun(path: string): RecordedRun | undefined {
  const parsed = readJson(readText(path), reportSchema);
  if (!parsed.ok) throw new UsageError(`${path} is not a report of \`deploy\`: ${parsed.problem}`);
  return parsed.value.command === "deploy" ? parsed.value : parsed.value.lastDeploy;
}
