/** Downloads a backup from a member. If that member fails, the download starts again at another one. */
import { createHash } from "node:crypto";
import {
  type BackupSummary,
  downloadFrameKinds,
  summarySchema,
} from "../../node/src/runtime/backup/format.ts";
import { MemberError } from "../clusterAccess/members.ts";
import { describeError } from "../lib/failure.ts";
import { writeNewFile } from "../lib/newFile.ts";
import { readJson } from "../lib/readJson.ts";
import type { Etcd } from "../store/etcd.ts";
import { createByteReader, readFrame } from "./frames.ts";

/** The keys have one character per byte. */
export type Downloaded = BackupSummary & { readonly lostKeys: readonly string[] };

type DownloadRequest = { readonly path: string; readonly body?: object };

/**
 * The backup may be incomplete.
 * @param onBytes called with the number of bytes that have arrived
 */
export async function downloadBackup(
  etcd: Etcd,
  file: string,
  onBytes?: (bytes: number) => void,
  request: DownloadRequest = { path: "/@cluster/backup?lost=skip" },
): Promise<Downloaded> {
  const { summary } = await receiveBackup(
    etcd,
    (chunks) => writeNewFile(file, chunks),
    onBytes,
    request,
  );
  return summary as Downloaded;
}

/**
 * @param store is called again if the member fails
 * @returns no summary if `store` has not read the file to its end
 */
export function receiveBackup<Stored>(
  etcd: Etcd,
  store: (chunks: AsyncIterable<Uint8Array>) => Promise<Stored>,
  onBytes: (bytes: number) => void = () => undefined,
  request: DownloadRequest = { path: "/@cluster/backup" },
): Promise<{ readonly stored: Stored; readonly summary?: Downloaded }> {
  return etcd.stream(
    request.path,
    async (body, url) => {
      const result: { summary?: Downloaded } = {};
      async function* readFile(): AsyncGenerator<Uint8Array, void> {
        try {
          result.summary = yield* readParts(body, onBytes);
        } catch (cause) {
          const message = `${url}: the backup broke off: ${describeError(cause)}`;
          throw new MemberError(message, { cause, isTemporary: true });
        }
      }
      const stored = await store(readFile());
      return { stored, ...result };
    },
    request.body,
  );
}

async function* readParts(
  body: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array, Downloaded> {
  const [input, hash] = [createByteReader(body), createHash("sha256")];
  const lostKeys: string[] = [];
  for (let bytes = 0; ;) {
    const { kind, content } = await readFrame(input, downloadFrameKinds);
    if (kind === "failure") throw new Error(content.toString());
    if (kind === "summary") {
      const summary = readJson(content.toString(), summarySchema);
      if (summary.ok && summary.value.sha256 === hash.digest("hex"))
        return { ...summary.value, lostKeys };
      throw new Error("it changed on its way");
    }
    if (kind === "lostKey") {
      lostKeys.push(content.toString("latin1"));
      continue;
    }
    hash.update(content);
    bytes += content.length;
    onBytes(bytes);
    yield content;
  }
}

/** Tells the cluster that the file is stored, so that it can report its last backup. */
export async function recordBackup(
  etcd: Etcd,
  { time, revision, bytes }: BackupSummary,
): Promise<void> {
  await etcd.call("/@cluster/backup/last", { method: "PUT", body: { time, revision, bytes } });
}
