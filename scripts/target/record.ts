/** `cluster.json`: the content of a data directory, and the processes that run on it. */
import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { z } from "zod";
import { StartError } from "../lib/failure.ts";
import { readJson } from "../lib/readJson.ts";
import { nodeNumberMax } from "./ports.ts";

const processSchema = z.object({
  name: z.string(),
  pid: z.number().int().positive(),
  bornAt: z.string(),
});

const nodeSchema = z.object({
  /** The node's name is `node` and this. No other node of the data directory ever gets it. */
  number: z.number().int().min(1).max(nodeNumberMax),
  /** `null` until the set-up has asked its guest agent. */
  wallet: z.string().nullable(),
  /** The node was asked to leave. It runs until the others have gone on without it. */
  leaving: z.boolean(),
});

const formatVersion = 2;
const recordSchema = z.object({
  format: z.literal(formatVersion),
  /** Ascending by number, without those that have left. */
  nodes: z.array(nodeSchema).min(1).readonly(),
  /** The highest node number that was ever assigned. */
  lastNumber: z.number().int().min(1).max(nodeNumberMax),
  /** All ports follow from this one. */
  basePort: z.number().int().positive(),
  /** Whether nodes serve clients with TLS, with keys of their own. */
  tls: z.boolean().default(false),
  /** `null`: a block per transaction. */
  blockTimeSeconds: z.number().int().positive().nullable(),
  /** Absolute path of the container engine's socket; absent: the nodes run no deployments. */
  dockerSocket: z.string().optional(),
  /** The folder with the guest agents' sockets and the starter's own. */
  socketDir: z.string(),
  /** `null` until the set-up has deployed the contract. */
  deployment: z.object({ chainId: z.number(), contract: z.string(), appId: z.string() }).nullable(),
  /** The process that started the others and watches over them; `null` once all are stopped. */
  supervisor: processSchema.nullable(),
  processes: z.array(processSchema).readonly(),
});
const anyFormatSchema = z.object({ format: z.number() });

export type ClusterRecord = Readonly<z.infer<typeof recordSchema>>;
export type RecordedNode = Readonly<z.infer<typeof nodeSchema>>;

/**
 * @returns `null` if the directory holds no cluster yet
 * @throws StartError if the file is not one of ours, or of another version
 */
export function readRecord(path: string): ClusterRecord | null {
  const text = readOrNull(path);
  if (text === null) return null;
  const any = readJson(text, anyFormatSchema);
  if (any.ok && any.value.format !== formatVersion) {
    throw new StartError(
      `${path} is of format ${any.value.format}, of another version of this project; expected ` +
        `${formatVersion}; --fresh starts over without its data`,
    );
  }
  const read = readJson(text, recordSchema);
  if (read.ok) return read.value;
  throw new StartError(
    `${path} is damaged (${read.problem}); --fresh starts over without its data`,
  );
}

/** Replaces the file in one step: nobody reads half of it, even after a crash. */
export async function writeRecord(path: string, record: ClusterRecord): Promise<void> {
  const next = `${path}.next`;
  await writeFile(next, `${JSON.stringify(record, null, 2)}\n`);
  await rename(next, path);
}

export function nodeNumbers({ nodes }: Pick<ClusterRecord, "nodes">): readonly number[] {
  return nodes.map(({ number }) => number);
}

function readOrNull(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}
