/** Distributes the copies of files: members make sure that there are enough, and that they are intact. */
import { setImmediate as others, setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import { z } from "../../framework/service.ts";
import { cid } from "./cid.ts";
import { type ReadPart, verifyFile } from "./parts.ts";
import type { FileRow, MemberContext } from "./table.ts";

const repairIntervalMs = 10_000;

const request = z.union([
  z.strictObject({ part: cid, at: z.int().min(0) }),
  z.strictObject({ take: cid, from: z.string() }),
]);
const encodeRequest = (what: z.output<typeof request>): Uint8Array =>
  Buffer.from(JSON.stringify(what));

/** Encrypting a part takes a millisecond or more, so one is sent in each turn of the event loop. */
let nextSent: Promise<unknown> = Promise.resolve();

/** Answers the requests of other members. */
export async function handlePeerRequest(bytes: Uint8Array, at: MemberContext): Promise<Uint8Array> {
  const parsed = request.parse(JSON.parse(Buffer.from(bytes).toString("utf8")));
  if ("part" in parsed) {
    const part = await at.files.part(parsed.part, parsed.at);
    if (part === null) throw new Error(`${parsed.part} is not here`);
    nextSent = nextSent.then(() => others());
    await nextSent;
    return part;
  }
  await fetchCopy(parsed.take, at, [parsed.from]);
  return new Uint8Array(0);
}

/** Has other members store the file as well. @returns how many have it, including this one */
export async function replicate(name: string, copies: number, at: MemberContext): Promise<number> {
  let stored = 1;
  for (const member of rankMembers(name, at).filter((each) => each !== at.member)) {
    if (stored >= copies) break;
    const taken = at.ask(member, encodeRequest({ take: name, from: at.member }));
    stored += await taken.then(
      () => 1,
      () => 0,
    );
  }
  return stored;
}

/**
 * Calls `read` with the first member that has the file, starting with its known holders.
 *
 * @throws Error with the members' reasons
 */
export async function readFromAnyHolder<Found>(
  name: string,
  at: MemberContext,
  read: (partAt: ReadPart) => Promise<Found>,
  first: readonly string[] = at.read(({ files }) => files.get(name)?.holders) ?? [],
): Promise<Found> {
  const reasons = new Set<string>();
  for (const member of new Set([...first, ...at.members()])) {
    try {
      return await read((from) => at.ask(member, encodeRequest({ part: name, at: from })));
    } catch (error) {
      reasons.add(getErrorMessage(error));
    }
  }
  throw new Error([...reasons].join("; "));
}

export async function runRepairLoop(at: MemberContext): Promise<never> {
  for (let round = 0; ; round += 1) {
    const known = at
      .read((c) => [...c.files.entries()])
      .filter(([name]) => cid.safeParse(name).success);
    const own = known.filter(([, { holders }]) => holders.includes(at.member));
    // One file a round, because this costs time on disk and processor.
    for (const [name] of own.slice(round % own.length).slice(0, 1)) {
      if (!(await isIntact(name, at)))
        await fetchCopy(name, at).catch(() => reportHolding(name, false, at));
    }
    for (const [name, file] of known) await repairFile(name, file, at);
    await pause(repairIntervalMs, undefined, { signal: at.signal });
  }
}

/** Makes sure that enough members have a file, and takes a copy if it is this member's turn. */
async function repairFile(name: string, file: FileRow, at: MemberContext): Promise<void> {
  const members = at.members();
  const holders = file.holders.filter((member) => members.includes(member));
  const isHolder = holders.includes(at.member);
  if (at.hasPassed(file.expiresMs)) {
    await at.files.delete(name);
    // The others had time to delete it by then.
    const isPastGrace = at.hasPassed(file.expiresMs + 6 * repairIntervalMs);
    if (isPastGrace && (isHolder || holders.length === 0)) {
      await at.report(at.reports.expired, { cid: name });
    }
    return;
  }
  if (isHolder && !(await at.files.has(name))) await reportHolding(name, false, at);
  const missing = Math.min(file.copies, members.length) - holders.length;
  if (isHolder || missing <= 0) return;
  const next = rankMembers(name, at).filter((member) => !holders.includes(member));
  // If no member can send it now, a later round tries again.
  if (next.slice(0, missing).includes(at.member)) await fetchCopy(name, at).catch(() => undefined);
}

/** @throws Error if no member can send it, or this member cannot store it */
async function fetchCopy(name: string, at: MemberContext, from?: readonly string[]): Promise<void> {
  if (!(await isIntact(name, at))) {
    const parts: Uint8Array[] = [];
    await readFromAnyHolder(
      name,
      at,
      (partAt) => {
        parts.length = 0;
        return verifyFile(name, partAt, (part) => parts.push(part));
      },
      from,
    );
    await at.files.write(name, parts);
  }
  await reportHolding(name, true, at);
}

/** @throws Error if this member's file store is not available */
async function isIntact(name: string, { files }: MemberContext): Promise<boolean> {
  if (!(await files.has(name))) return false;
  const partAt = async (from: number) => (await files.part(name, from)) ?? new Uint8Array(0);
  return verifyFile(name, partAt).then(
    () => true,
    () => false,
  );
}

const reportHolding = (name: string, isHeld: boolean, at: MemberContext): Promise<void> =>
  at.report(at.reports.held, { cid: name, isHeld });

/** The members in the order in which they store a file: another one for each file (rendezvous hashing). */
function rankMembers(name: string, at: MemberContext): readonly string[] {
  const rank = (member: string) => fnv(name + member);
  return [...at.members()].sort((a, b) => rank(a) - rank(b));
}

/** FNV-1a, 32 bits. */
function fnv(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  return hash >>> 0;
}
