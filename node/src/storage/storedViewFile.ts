/**
 * The file `stored-view`, which the node's wallet signs. The node needs it only to restart without the chain, so a
 * failure to write it stops nothing.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { bootKey, hash, mandate } from "../consensus/state/ids.ts";
import { getErrorMessage } from "../errors.ts";
import { writeDurably } from "../lib/durableFile.ts";
import {
  admissionSchema,
  blockSchema,
  decimalSchema,
  machineSchema,
  readSignedJson,
  type Signer,
  signJson,
  stringifyWithBigints,
  walletSchema,
} from "../runtime/contract/signedJson.ts";
import type { StoredView } from "../runtime/contract/storedView.ts";
import type { Unconfirmed } from "../runtime/contract/witnesses.ts";
import type { Log } from "../runtime/ports.ts";

export type StoredViewFile = {
  read(): Promise<StoredView | Unconfirmed>;
  /** Writes nothing if only the block has changed. It never rejects. */
  save(stored: StoredView): Promise<void>;
};

const purpose = "dstack-cluster/stored-view";

const hashSchema = z.string().transform(hash);
const mandateSchema = z.number().transform(mandate);
const memberSchema = z.object({
  slot: z.number(),
  id: walletSchema,
  bootKey: z.string().transform(bootKey),
});
const recordSchema = memberSchema.extend({
  tokenId: decimalSchema,
  instanceId: z.string(),
  endpoint: z.string(),
  peerEndpoint: z.string(),
  revoked: z.boolean(),
  departing: z.boolean(),
});
const checkpointSchema = z.object({
  beginning: z.string(),
  index: z.number(),
  logRoot: z.string(),
  stateHash: z.string(),
});
const recoverySchema = z.object({
  number: z.number(),
  checkpoint: checkpointSchema,
  revision: z.number(),
  backupTimeMs: z.number(),
  lostKeys: z.number(),
  ticketHash: z.string(),
  genesisSize: z.number(),
  abandonedAnchor: checkpointSchema.extend({ blockNumber: z.number() }).nullable(),
  lastMandate: z.number(),
  lastTokenId: z.number(),
  block: z.number(),
  timeMs: z.number(),
});
const viewSchema = z.object({
  view: z.object({
    mandate: mandateSchema,
    leader: walletSchema.nullable(),
    roster: z.object({ hash: hashSchema, members: z.array(memberSchema) }),
    genesisSize: z.number(),
    coldMandate: mandateSchema,
    beginnings: z.array(hashSchema),
    revoked: z.array(walletSchema),
    departing: z.array(walletSchema),
    pending: z.array(memberSchema),
    confirmed: z.boolean(),
    anchor: z.object({ beginning: hashSchema, index: z.number(), logRoot: hashSchema }).nullable(),
    acceptsTwoLogs: z.literal(true).exactOptional(),
    recoveries: z.number().exactOptional(),
  }),
  recovery: recoverySchema.optional(),
  members: z.array(recordSchema),
  pending: z.array(recordSchema),
  owner: z.string(),
  workloads: z.array(z.object({ user: z.string(), role: z.string() })),
  block: blockSchema,
});
const fileSchema = z.object({
  /** Format 2 has a recovery. */
  format: z.literal([1, 2]),
  chainId: z.number(),
  contract: z.string(),
  contractVersion: z.number(),
  composeHash: z.string(),
  view: viewSchema,
  admissions: z.array(z.object({ machine: machineSchema, admission: admissionSchema })),
});

export function openStoredViewFile(options: {
  readonly directory: string;
  readonly signer: Signer;
  readonly log: Log;
}): StoredViewFile {
  const { signer, log } = options;
  const path = join(options.directory, "stored-view");
  let savedContent: string | null = null;
  let hasFailed = false;
  let saving = Promise.resolve();

  async function read(): Promise<StoredView | Unconfirmed> {
    let signed: string;
    try {
      signed = await readFile(path, "utf8");
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const state = code === "ENOENT" ? "does not exist" : `cannot be read (${code})`;
      return { problem: `the file stored-view ${state}` };
    }
    const json = readSignedJson(signer, { purpose, wallet: signer.self }, signed);
    if (json === undefined)
      return { problem: "the file stored-view is damaged, or belongs to another wallet" };
    const parsed = fileSchema.safeParse(json);
    if (!parsed.success) return { problem: "the file stored-view is not in format 1 or 2" };
    const { format: _, ...stored } = parsed.data;
    return stored;
  }

  async function write(stored: StoredView): Promise<void> {
    const content = stringifyWithBigints({ ...stored, view: { ...stored.view, block: null } });
    if (content === savedContent) return;
    try {
      const format = stored.view.recovery === undefined ? 1 : 2;
      const signed = signJson(signer, purpose, { format, ...stored });
      await writeDurably(path, signed, { partialPath: `${path}.new` });
      savedContent = content;
      hasFailed = false;
    } catch (error) {
      log[hasFailed ? "debug" : "warn"](
        { path, reason: getErrorMessage(error) },
        "the view of the contract could not be stored, so a restart may need the chain",
      );
      hasFailed = true;
    }
  }

  return {
    read,
    save(stored) {
      saving = saving.then(() => write(stored));
      return saving;
    },
  };
}
