/**
 * Stores files in a Kubo node, by its RPC API. They are pinned, so that it never drops them by itself.
 *
 * Safety assumes: nothing about that node. Its data is checked like a disk's, and is never longer than requested.
 *
 * @see https://docs.ipfs.tech/reference/kubo/rpc/
 */
import { unescape as percentDecoded } from "node:querystring";
import { reasonOf } from "../../errors.ts";
import { chunkSize, cid as cidSchema, maxChildrenPerNode } from "./cid.ts";
import type { Files } from "./files.ts";
import { partBytes } from "./parts.ts";

/** Shorter than members wait for each other, so that they still learn the reason. */
const answerMsMax = 20_000;

/** Everything that a CID depends on, because the node may have other defaults. */
const asCids = {
  "cid-version": "1",
  "raw-leaves": "true",
  hash: "sha2-256",
  trickle: "false",
  chunker: `size-${chunkSize}`,
  "max-file-links": String(maxChildrenPerNode),
};

/** @param url the http origin of its API, with user and password if it has `API.Authorizations` */
export function filesAt(url: string): Files {
  const { origin, username, password } = new URL(url);
  const login = Buffer.from(percentDecoded(`${username}:${password}`)).toString("base64");
  const headers = username + password === "" ? {} : { authorization: `Basic ${login}` };
  const ask = (command: string, query: Readonly<Record<string, string>>, body?: FormData) =>
    askKubo(`${origin}/api/v0/${command}?${new URLSearchParams(query)}`, headers, body);
  const has = async (cid: string) =>
    (await ask("pin/ls", { arg: cidSchema.parse(cid), type: "recursive" })).isDone;
  return {
    has,
    async part(cid, from) {
      // For a missing file, the node would search the whole network.
      if (from === 0 && !(await has(cid))) return null;
      const range = { offset: String(from), length: String(partBytes) };
      const { isDone, bytes } = await ask("cat", { arg: cid, offline: "true", ...range });
      if (isDone) return bytes;
      // Some nodes refuse to read at a file's end. A node that lacks a part fails the check of the whole file.
      return from === 0 ? null : new Uint8Array(0);
    },
    async write(cid, parts) {
      const body = new FormData();
      body.set("file", new Blob(parts.map((part) => new Uint8Array(part))));
      const { isDone, bytes } = await ask("add", { ...asCids, pin: "true", quieter: "true" }, body);
      if (isDone && (await has(cid))) return;
      throw new Error(`the Kubo node of IPFS_API_URL has not kept ${cid}: ${Buffer.from(bytes)}`);
    },
    async forget(cid) {
      await ask("pin/rm", { arg: cidSchema.parse(cid) });
    },
  };
}

type Answer = { readonly isDone: boolean; readonly bytes: Uint8Array };

/** @throws Error if no Kubo node answers */
async function askKubo(
  url: string,
  headers: Readonly<Record<string, string>>,
  body: FormData | null = null,
): Promise<Answer> {
  // A redirect would lead to a server that nobody configured.
  const options = { method: "POST", headers, body, redirect: "error" } as const;
  const signal = AbortSignal.timeout(answerMsMax);
  const response = await fetch(url, { ...options, signal }).catch((error: Error) => {
    throw away(reasonOf(error.cause ?? error), error);
  });
  // Kubo answers 500 if it cannot carry out a command.
  if (!response.ok && response.status !== 500) throw away(`it answers ${response.status}`);
  // The body breaks off if the node finds that it lacks a block.
  const bytes = await bytesOf(response).catch(() => null);
  return { isDone: response.ok && bytes !== null, bytes: bytes ?? new Uint8Array(0) };
}

const away = (reason: string, cause?: Error) =>
  new Error(`the Kubo node of IPFS_API_URL is away: ${reason}`, { cause });

async function bytesOf({ body }: Response): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > partBytes) throw new Error(`it answers with more than ${partBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
