/**
 * The adapter's records of its payments: one small file for each transaction, which is on the disk before the
 * transaction is sent. They are kept beside the key, not in the cluster, because a creator may lack permission to write
 * there.
 *
 * Several adapters may share the folder. A file is replaced only as a whole, and is never deleted.
 */
import { access, constants, readdir, readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { z } from "zod";
import { writeDurably } from "../../../../node/src/lib/durableFile.ts";
import { makePrivateFolder } from "../../../../node/src/lib/folder.ts";
import { describeError } from "../../../lib/failure.ts";
import { readJson } from "../../../lib/readJson.ts";

const paymentRecord = z.object({
  format: z.literal(1),
  /** The transaction's hash. A job without a reward has a random value here. */
  hash: z.string().regex(/^0x[0-9a-f]{64}$/),
  /** null for a job without a reward, which is recorded only for its `chainJobId`. */
  nonce: z.int().nullable(),
  signedMs: z.number(),
  /** What is paid for, such as "job". */
  what: z.string(),
  /** The client's identifiers for the request. */
  names: z.array(z.string()),
  /** The id of what was paid for; null until the adapter has finished the request. */
  result: z.string().nullable(),
  /** Whether the adapter has sent the result to a client. */
  isAnswered: z.boolean(),
  /** Only for jobs. */
  post: z
    .object({
      /** A hash of the client's request. */
      fingerprint: z.string(),
      /** The client's own number for the job. */
      chainJobId: z.int().nullable(),
      /** The description whose hash is in the transaction. */
      description: z.looseObject({ deadline: z.int() }),
    })
    .nullable(),
});
export type PaymentRecord = z.output<typeof paymentRecord>;
export type PaymentRecords = Awaited<ReturnType<typeof openPaymentRecords>>;

/**
 * The records are beside the key. A key in a read-only folder, such as a container's secret, has them in the user's
 * folder for state, and they stay there if its folder becomes writable.
 *
 * @param name identifies the chain, the cluster and the key
 */
export async function findDefaultFolder(keyFile: string, name: string): Promise<string> {
  const { XDG_STATE_HOME: stateHome = join(homedir(), ".local", "state") } = process.env;
  const besideKey = join(`${keyFile}.payments`, name);
  const inStateHome = join(stateHome, "dstack-cluster", "payments", name);
  if (await canAccess(besideKey)) return besideKey;
  if (await canAccess(inStateHome)) return inStateHome;
  return (await canAccess(dirname(keyFile), constants.W_OK)) ? besideKey : inStateHome;
}

function canAccess(path: string, mode?: number): Promise<boolean> {
  return access(path, mode).then(
    () => true,
    () => false,
  );
}

/** The folder is created with the first record. @throws Error if a record cannot be read */
export async function openPaymentRecords(folder: string) {
  const records = new Map<string, PaymentRecord>();

  /** The hashes of the records that were there at the start, or that this adapter has written. */
  const ownHashes = new Set<string>();

  /** Reads the records that other adapters have added or finished. @returns all records, newest first */
  async function refresh(): Promise<readonly PaymentRecord[]> {
    for (const name of await listFiles(folder)) {
      if (!name.endsWith(".json") || toStage(records.get(name)) === stages.finished) continue;
      const record = await readRecord(join(folder, name));
      if (toStage(record) > toStage(records.get(name))) records.set(name, record);
    }
    return list();
  }

  function list(): readonly PaymentRecord[] {
    return [...records.values()].sort((one, other) => other.signedMs - one.signedMs);
  }

  /** Resolves once the record would survive a power cut. */
  async function save(record: PaymentRecord): Promise<void> {
    const name = `${record.hash}.json`;
    records.set(name, record);
    ownHashes.add(record.hash);
    await replaceFile(resolve(folder, name), `${JSON.stringify(record)}\n`).catch((cause) => {
      const remedy = "expected a writable folder, which --payments can name";
      throw new Error(`cannot write to ${folder} (${describeError(cause)}): ${remedy}`);
    });
  }

  for (const { hash } of await refresh()) ownHashes.add(hash);
  return {
    refresh,
    list,
    save,
    /** Whether another adapter has added the record since this one started. */
    isForeign: ({ hash }: PaymentRecord): boolean => !ownHashes.has(hash),
  };
}

const stages = { missing: 0, signed: 1, unanswered: 2, finished: 3 };

function toStage(record: PaymentRecord | undefined): number {
  if (record === undefined) return stages.missing;
  if (record.result === null) return stages.signed;
  return record.post === null || record.isAnswered ? stages.finished : stages.unanswered;
}

async function listFiles(folder: string): Promise<readonly string[]> {
  return await readdir(folder).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return [];
    throw error;
  });
}

/** An unreadable record is not skipped, because its payment could then be repeated. */
async function readRecord(file: string): Promise<PaymentRecord> {
  const parsed = readJson(await readFile(file, "utf8"), paymentRecord);
  if (parsed.ok) return parsed.value;
  throw new Error(
    `${file}: expected a payment record of format 1 (${parsed.problem}). If a later release wrote it, use that ` +
      "release. If it is damaged, restore it, or delete it if its request will not be repeated",
  );
}

async function replaceFile(file: string, text: string): Promise<void> {
  const createdFolders = await makePrivateFolder(dirname(file));
  await writeDurably(file, text, { mode: 0o600, createdFolders });
}
