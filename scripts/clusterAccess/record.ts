/** `cluster.json`: describes the cluster in a data directory, and lists its running processes. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { writeDurably } from "../../node/src/lib/durableFile.ts";
import { StartError } from "../lib/failure.ts";
import { readJson } from "../lib/readJson.ts";
import { isForeignSocketDir } from "./layout.ts";
import { nodeNumberMax } from "./ports.ts";

const processSchema = z.object({
  name: z.string(),
  pid: z.number().int().positive(),
  bornAt: z.string(),
});

const nodeSchema = z.object({
  /** The number in the node's name, such as 2 for `node2`. It is never reused within a data directory. */
  number: z.number().int().min(1).max(nodeNumberMax),
  /** `null` until the set-up has fetched the wallet from the node's guest agent. */
  wallet: z.string().nullable(),
  /** The node was asked to leave. It keeps running until the other nodes serve without it. */
  leaving: z.boolean(),
});

const address = z.custom<`0x${string}`>(
  (text) => typeof text === "string" && text.startsWith("0x"),
);
const contractsSchema = z.object({
  contract: z.string(),
  receiptVerifier: address.exactOptional(),
  jobBook: address.exactOptional(),
  deploymentBook: address.exactOptional(),
  governance: address.exactOptional(),
});
export type Contracts = z.infer<typeof contractsSchema>;

const formatVersion = 2;
const recordSchema = z.object({
  format: z.literal(formatVersion),
  /** Sorted by number. Nodes that have left are not listed. */
  nodes: z.array(nodeSchema).min(1).readonly(),
  /** The highest node number that was ever assigned. */
  lastNumber: z.number().int().min(1).max(nodeNumberMax),
  /** The number of the recovery for which the nodes got their simulated machines; absent before the first. */
  generation: z.number().int().positive().optional(),
  /** All other ports are derived from this port. */
  basePort: z.number().int().positive(),
  /** Whether nodes serve clients over TLS, each with its own key. */
  tls: z.boolean().default(false),
  /** Whether the cluster has the production shape: TLS, a root password and three RPC providers. */
  production: z.boolean().optional(),
  /** Whether this start can cut links, for the failure scripts. Absent before 0.6.0. */
  faults: z.boolean().optional(),
  /** `null` means that a block is mined for each transaction. */
  blockTimeSeconds: z.number().positive().nullable(),
  /** The nodes' `CHAIN_GRACE_MS`. A cluster from before that setting has none, and keeps the nodes' default. */
  chainGraceMs: z.number().int().positive().optional(),
  /** The absolute path of the container engine's socket. If it is absent, the nodes run no deployments. */
  dockerSocket: z.string().optional(),
  /** The folder with the guest agents' sockets and the supervisor's control socket. */
  socketDir: z.string(),
  /** `null` until the set-up has deployed the contract. */
  deployment: z.object({ chainId: z.number(), contract: z.string(), appId: z.string() }).nullable(),
  /** What the last set-up found, because a search hashes the contracts of every release. Absent before 0.6.0. */
  contracts: contractsSchema.optional(),
  /** The process that started the other processes and supervises them; `null` once all are stopped. */
  supervisor: processSchema.nullable(),
  processes: z.array(processSchema).readonly(),
});
const anyFormatSchema = z.object({ format: z.number() });

export type ClusterRecord = Readonly<z.infer<typeof recordSchema>>;
export type RecordedNode = Readonly<z.infer<typeof nodeSchema>>;

/**
 * @returns `null` if the directory holds no cluster yet
 * @throws StartError if the file is not a valid cluster record, or has another format version
 */
export function readRecord(path: string): ClusterRecord | null {
  const text = readOrNull(path);
  if (text === null) return null;
  const anyFormat = readJson(text, anyFormatSchema);
  if (anyFormat.ok && anyFormat.value.format !== formatVersion) {
    throw new StartError(
      `${path} has format ${anyFormat.value.format}, from another version of this project; expected ` +
        `${formatVersion}; --fresh starts over without its data`,
    );
  }
  const parsed = readJson(text, recordSchema);
  if (parsed.ok) return withoutOriginal(parsed.value, dirname(path));
  throw new StartError(
    `${path} is damaged (${parsed.problem}); --fresh starts over without its data`,
  );
}

/** In a copy of a data directory, the record names the processes, sockets and containers of the original. */
function withoutOriginal(record: ClusterRecord, dataDir: string): ClusterRecord {
  if (!isForeignSocketDir(record.socketDir, dataDir)) return record;
  const { dockerSocket: _, ...data } = record;
  return { ...data, socketDir: join(dataDir, "sockets"), supervisor: null, processes: [] };
}

/** Replaces the file atomically, so that no reader sees a partial file, even after a crash. */
export async function writeRecord(path: string, record: ClusterRecord): Promise<void> {
  await writeDurably(path, `${JSON.stringify(record, null, 2)}\n`);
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
