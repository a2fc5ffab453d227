/**
 * Stores files by CID, each at as many members as requested. The replicated state lists the files and their holders.
 * The files themselves are on the members' disks, or in a Kubo node.
 *
 * A member checks every file that it gets, whether from a client, from another member or from its own disk.
 */

import { getErrorMessage } from "../../errors.ts";
import { type Served, service } from "../../framework/service.ts";
import { describeLimit, recordRefusal } from "../../lib/loadLimits.ts";
import { sizeBudget } from "../../lib/memoryLimit.ts";
import { cid, computeCid, fileBytesMax } from "../../services/cid.ts";
import { secrecyVersion } from "../../stateMachine/clusterVersion.ts";
import { isProven } from "../market/workers.ts";
import { clearHolders, createUploads } from "./backup.ts";
import { handlePeerRequest, readFromAnyHolder, replicate, runRepairLoop } from "./copies.ts";
import { createDiskFileStore } from "./files.ts";
import { createKuboFileStore, KuboUnreachableError } from "./kubo.ts";
import { streamVerifiedFile, verifyAndDigest } from "./parts.ts";
import {
  declareReports,
  fields,
  hasRoom,
  type MemberContext,
  provenWorkersBytes,
  quotaExceeded,
} from "./table.ts";
import { findUploader, hasSigned } from "./uploaders.ts";

const copiesMin = 2;
const daySeconds = 86_400;
const signedUploadDaysMax = 30;
/** The limit on the total size of uploads in progress, which are held in memory. */
const incomingBytesMax = sizeBudget((4 * fileBytesMax) / 2 ** 20);

/** @param ipfsApiUrl the Kubo node that stores this member's files; null to store them on its disk */
export function createContentService(ipfsApiUrl: string | null) {
  const content = service("content", fields, { uploads: createUploads(toMemberContext) });
  const reports = declareReports(content);
  content.restored(clearHolders);
  function toMemberContext(context: Omit<MemberContext, "files" | "reports">): MemberContext {
    const isMasking = () => context.clusterVersion() >= secrecyVersion;
    const files =
      ipfsApiUrl === null
        ? createDiskFileStore(context.folder, isMasking)
        : createKuboFileStore(ipfsApiUrl);
    return { ...context, files, reports };
  }
  content.query("GET /api/v1/content", { about: "lists the files" }, ({ files }) =>
    [...files.entries()].map(([name, file]) => ({ cid: name, ...file })),
  );
  content.command(
    "DELETE /api/v1/content/:cid",
    { about: "expires the file: members delete it within a minute" },
    ({ files, params, now, refuse }) => {
      const file = files.get(params.cid) ?? refuse(404, "content.unknown", params);
      files.set(params.cid, { ...file, expiresMs: now });
    },
  );
  const uploadOptions = {
    open: true,
    repeatable: true,
    about:
      "stores the body as a file; ?copies=2&days=30; a job's creator or worker signs with by and signature",
    parameters: {
      copies: `how many members store it, by default ${copiesMin}`,
      days: "how long it is kept, by default 30",
      by: "the address of a job's creator or worker, who then needs no permission",
      signature: "the signature of `by` for this file",
    },
  };
  let incomingBytes = 0;
  content.raw("POST /api/v1/content", uploadOptions, async (request, context) => {
    const length = request.request.headers.get("content-length") ?? String(fileBytesMax);
    const declaredBytes = Number(length);
    // Reject NaN, because adding it to `incomingBytes` would disable the limit permanently.
    if (!(declaredBytes >= 0)) {
      const detail = `content-length: expected a number of bytes, got ${JSON.stringify(length)}`;
      request.refuse(400, "request.invalid", { detail });
    }
    const bytes = Math.min(declaredBytes, fileBytesMax);
    if (incomingBytes + bytes > incomingBytesMax) {
      recordRefusal("uploads");
      request.unavailable("content.busy", { detail: describeLimit("uploads") });
    }
    incomingBytes += bytes;
    try {
      return await handleUpload(request, toMemberContext(context));
    } finally {
      incomingBytes -= bytes;
    }
  });
  const downloadOptions = { open: true, about: "downloads a file by its CID" };
  content.raw("GET /ipfs/:cid", downloadOptions, (request, context) =>
    handleDownload(request, toMemberContext(context)),
  );
  content.answer((request, context) => handlePeerRequest(request, toMemberContext(context)));
  content.daemon("tending", (context) =>
    runRepairLoop(toMemberContext(context)).catch((error: unknown) => {
      // Members may share a Kubo node, so its outage must not make them unhealthy. The daemon is restarted later.
      if (!(error instanceof KuboUnreachableError)) throw error;
      context.warn({ reason: error.message }, "this member cannot check its files");
    }),
  );
  return content;
}

export const content = createContentService(null);

async function handleUpload(call: Served<unknown>, context: MemberContext): Promise<Response> {
  const { request, read, refuse, unavailable, requirePermission } = call;
  const { searchParams } = new URL(request.url);
  const copies = parseNumberParam(searchParams, "copies", copiesMin, refuse);
  const seconds = parseNumberParam(searchParams, "days", 30, refuse) * daySeconds;
  const uploader = context.read((tables) => findUploader(searchParams, tables));
  // Checked before the body is read, so that unauthorized callers cost nothing.
  if (uploader === null) await requirePermission();
  else if (seconds > signedUploadDaysMax * daySeconds) {
    const detail = `days: expected at most ${signedUploadDaysMax} for an upload that is authorized by a signature`;
    refuse(400, "request.invalid", { detail });
  }
  const pieces: Uint8Array[] = [];
  pieces.push(await read(fileBytesMax, (piece) => pieces.push(piece)));
  const bytes = pieces.reduce((sum, { length }) => sum + length, 0);
  const name = await computeCid(pieces);
  if (uploader !== null && !hasSigned(uploader, name, searchParams, context.chain)) {
    refuse(401, "signature.wrong", { detail: `expected ${uploader}'s signature for ${name}` });
  }
  const file = { cid: name, bytes, isStrangers: uploader !== null };
  const worker = context.read(({ workers }) => workers.get(uploader ?? ""));
  const reservedBytes = worker !== undefined && isProven(worker) ? 0 : provenWorkersBytes;
  if (!context.read((tables) => hasRoom(tables, file, reservedBytes)))
    refuse(413, "content.full", quotaExceeded);
  await context.files
    .write(name, pieces)
    .catch((error) => unavailable("content.away", { detail: getErrorMessage(error) }));
  await context
    .report(context.reports.uploaded, { ...file, copies, seconds })
    .catch(async (error) => {
      // No table lists the file, so nobody else would ever delete it.
      if (!context.read((tables) => tables.files.has(name))) await context.files.delete(name);
      if (!context.read((tables) => hasRoom(tables, file)))
        refuse(413, "content.full", quotaExceeded);
      throw error;
    });
  // A successful response means that the file survives the loss of this member.
  const copiesRequired = Math.min(copies, context.members().length);
  const copiesStored = await replicate(name, copiesRequired, context);
  if (copiesStored < copiesRequired) {
    const detail = `${copiesStored} of ${copiesRequired} members have stored the file`;
    unavailable("content.tooFew", { detail, outcome: "indefinite", cid: name });
  }
  return Response.json({ cid: name, bytes, copies: copiesStored });
}

async function handleDownload(
  request: Served<{ readonly cid: string }>,
  context: MemberContext,
): Promise<Response> {
  const { params, refuse, unavailable } = request;
  const { success, data: name } = cid.safeParse(params.cid);
  if (!success) return refuse(400, "cid.invalid", { detail: "expected a CID of version 1: baf…" });
  const detail = `no member has ${name}: expected a file that was uploaded with POST /api/v1/content and has not expired`;
  const holders = context.read(({ files }) => files.get(name)?.holders);
  const verifiedSource = await readFromAnyHolder(
    name,
    context,
    async (readPart) => ({ readPart, file: await verifyAndDigest(name, readPart) }),
    [context.member, ...(holders ?? [])],
  ).catch((error) => {
    if (holders === undefined) return refuse(404, "content.unknown", { cid: name, detail });
    return unavailable("content.away", { detail: getErrorMessage(error), cid: name });
  });
  // The content of a CID never changes, so it may be cached. The other headers stop a browser from running the file as
  // a page of this origin.
  const headers = {
    "content-type": "application/octet-stream",
    "content-length": String(verifiedSource.file.bytes),
    "cache-control": "public, max-age=29030400, immutable",
    "content-disposition": "attachment",
    "x-content-type-options": "nosniff",
    etag: `"${name}"`,
  };
  return new Response(streamVerifiedFile(verifiedSource.file, verifiedSource.readPart), {
    headers,
  });
}

function parseNumberParam(
  query: URLSearchParams,
  name: string,
  defaultValue: number,
  refuse: Served<unknown>["refuse"],
): number {
  const text = query.get(name);
  if (text === null) return defaultValue;
  const number = Number(text);
  if (Number.isInteger(number) && number >= 1 && number <= 3_650) return number;
  return refuse(400, "request.invalid", {
    detail: `${name}: expected a whole number from 1 to 3650`,
  });
}
