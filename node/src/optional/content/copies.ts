/** Replicates files between members, and keeps enough intact copies of each file. */

import { setImmediate as others, setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import { z } from "../../framework/service.ts";
import { cid } from "../../services/cid.ts";
import { type ReadPart, verifyFile } from "./parts.ts";
import { createStrayCollector } from "./strays.ts";
import type { FileRow, MemberContext } from "./table.ts";

const repairIntervalMs = 10_000;
const roundsPerStrayCheck = 60;

/**
 * `part` requests the bytes of that file from the offset `at`. `take` asks the receiver to fetch a copy of that file
 * from the member `from`. `keep` does the same during a restore, when the receiver cannot report its copy yet.
 */
const request = z.union([
  z.strictObject({ part: cid, at: z.int().min(0) }),
  z.strictObject({ take: cid, from: z.string() }),
  z.strictObject({ keep: cid, from: z.string() }),
]);
const encodeRequest = (message: z.output<typeof request>): Uint8Array =>
  Buffer.from(JSON.stringify(message));

/** Encrypting a part takes a millisecond or more, so one is sent in each turn of the event loop. */
let sendQueue: Promise<unknown> = Promise.resolve();

/** Handles the requests of other members. */
export async function handlePeerRequest(
  bytes: Uint8Array,
  context: MemberContext,
): Promise<Uint8Array> {
  const parsed = request.parse(JSON.parse(Buffer.from(bytes).toString("utf8")));
  if ("part" in parsed) {
    const part = await context.files.readPart(parsed.part, parsed.at);
    if (part === null) throw new Error(`${parsed.part} is not stored at this member`);
    sendQueue = sendQueue.then(() => others());
    await sendQueue;
    return part;
  }
  if ("take" in parsed) await fetchCopy(parsed.take, context, [parsed.from]);
  else await storeCopy(parsed.keep, context, [parsed.from]);
  return new Uint8Array(0);
}

/**
 * Asks other members to store the file too.
 * @returns how many members have the file, including this member
 */
export async function replicate(
  name: string,
  copies: number,
  context: MemberContext,
  kind: "take" | "keep" = "take",
): Promise<number> {
  const from = context.member;
  const message = encodeRequest(kind === "take" ? { take: name, from } : { keep: name, from });
  let copyCount = 1;
  for (const member of rankMembers(name, context).filter(
    (candidate) => candidate !== context.member,
  )) {
    if (copyCount >= copies) break;
    copyCount += await context.ask(member, message).then(
      () => 1,
      () => 0,
    );
  }
  return copyCount;
}

/**
 * Calls `read` with the first member that has the file, starting with its known holders.
 *
 * @throws Error with the members' reasons
 */
export async function readFromAnyHolder<Result>(
  name: string,
  context: MemberContext,
  read: (readPart: ReadPart) => Promise<Result>,
  preferredMembers: readonly string[] = context.read(({ files }) => files.get(name)?.holders) ?? [],
): Promise<Result> {
  const reasons = new Set<string>();
  for (const member of new Set([...preferredMembers, ...context.members()])) {
    try {
      return await read((offset) => context.ask(member, encodeRequest({ part: name, at: offset })));
    } catch (error) {
      reasons.add(getErrorMessage(error));
    }
  }
  throw new Error([...reasons].join("; "));
}

export async function runRepairLoop(context: MemberContext): Promise<never> {
  const collectStrays = createStrayCollector(context);
  for (let round = 0; ; round += 1) {
    const allFiles = context
      .read((tables) => [...tables.files.entries()])
      .filter(([name]) => cid.safeParse(name).success);
    const localFiles = allFiles.filter(([, { holders }]) => holders.includes(context.member));
    // Verify only one file per round, because verification costs disk and CPU time.
    for (const [name] of localFiles.slice(round % localFiles.length).slice(0, 1)) {
      if (!(await isIntact(name, context)))
        await fetchCopy(name, context).catch(() => reportHolding(name, false, context));
    }
    for (const [name, file] of allFiles) await repairFile(name, file, context);
    await maskOneFile(round, context).catch((error: unknown) =>
      context.warn({ reason: getErrorMessage(error) }, "an uploaded file could not be masked"),
    );
    if ((round + 1) % roundsPerStrayCheck === 0) {
      await collectStrays(performance.now()).catch((error: unknown) =>
        context.warn({ reason: getErrorMessage(error) }, "unlisted files could not be deleted"),
      );
    }
    await pause(repairIntervalMs, undefined, { signal: context.signal });
  }
}

/** Writes one of the files from before masks again. They take turns, so that a damaged file holds up no other. */
async function maskOneFile(round: number, context: MemberContext): Promise<void> {
  const unmasked = await context.files.listUnmasked();
  const names = context.read(({ files }) => unmasked.filter((name) => files.has(name)));
  const name = names[round % names.length];
  if (name === undefined) return;
  await context.files.write(name, await readVerifiedParts(name, context, [context.member]));
}

/**
 * Checks that enough members have a file. If copies are missing and this member is next in the ranking, it fetches a
 * copy.
 */
async function repairFile(name: string, file: FileRow, context: MemberContext): Promise<void> {
  const members = context.members();
  const holders = file.holders.filter((member) => members.includes(member));
  const isHolder = holders.includes(context.member);
  if (context.hasPassed(file.expiresMs)) {
    await context.files.delete(name);
    // After this grace period, the other holders have had time to delete the file.
    const isPastGrace = context.hasPassed(file.expiresMs + 6 * repairIntervalMs);
    if (isPastGrace && (isHolder || holders.length === 0)) {
      await context.report(context.reports.expired, { cid: name });
    }
    return;
  }
  if (isHolder && !(await context.files.has(name))) await reportHolding(name, false, context);
  const missingCopies = Math.min(file.copies, members.length) - holders.length;
  if (isHolder || missingCopies <= 0) return;
  const candidates = rankMembers(name, context).filter((member) => !holders.includes(member));
  // If no member can send it now, a later round tries again.
  if (candidates.slice(0, missingCopies).includes(context.member))
    await fetchCopy(name, context).catch(() => undefined);
}

/** @throws Error if no member can send it, or this member cannot store it */
async function fetchCopy(
  name: string,
  context: MemberContext,
  preferredMembers?: readonly string[],
): Promise<void> {
  await storeCopy(name, context, preferredMembers);
  await reportHolding(name, true, context);
}

async function storeCopy(
  name: string,
  context: MemberContext,
  preferredMembers?: readonly string[],
): Promise<void> {
  if (await isIntact(name, context)) return;
  await context.files.write(name, await readVerifiedParts(name, context, preferredMembers));
}

/** Reads a whole file into memory. @throws Error if no member can send it */
export function readVerifiedParts(
  name: string,
  context: MemberContext,
  preferredMembers?: readonly string[],
): Promise<readonly Uint8Array[]> {
  async function readAll(readPart: ReadPart): Promise<readonly Uint8Array[]> {
    const parts: Uint8Array[] = [];
    await verifyFile(name, readPart, (part) => parts.push(part));
    return parts;
  }
  return readFromAnyHolder(name, context, readAll, preferredMembers);
}

/** @throws Error if this member's file store is not available */
async function isIntact(name: string, { files }: MemberContext): Promise<boolean> {
  if (!(await files.has(name))) return false;
  const readPart = async (offset: number) =>
    (await files.readPart(name, offset)) ?? new Uint8Array(0);
  return verifyFile(name, readPart).then(
    () => true,
    () => false,
  );
}

const reportHolding = (name: string, isHeld: boolean, context: MemberContext): Promise<void> =>
  context.report(context.reports.holdingChanged, { cid: name, isHeld });

/** Ranks the members for storing a file. The order is different for each file (rendezvous hashing). */
function rankMembers(name: string, context: MemberContext): readonly string[] {
  const rank = (member: string) => fnv(name + member);
  return [...context.members()].sort((a, b) => rank(a) - rank(b));
}

/** FNV-1a, 32 bits. */
function fnv(text: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  }
  return hash >>> 0;
}
