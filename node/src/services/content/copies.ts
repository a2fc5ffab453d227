/** Distributes the copies of files: members make sure that there are enough, and that they are intact. */
import { setImmediate as others, setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../errors.ts";
import { z } from "../../framework/service.ts";
import { cid } from "./cid.ts";
import { checked, type PartAt } from "./parts.ts";
import type { Kept, MemberContext } from "./table.ts";

const tendMs = 10_000;

const request = z.union([
  z.strictObject({ part: cid, at: z.int().min(0) }),
  z.strictObject({ take: cid, from: z.string() }),
]);
const encodeRequest = (what: z.output<typeof request>): Uint8Array =>
  Buffer.from(JSON.stringify(what));

/** Encrypting a part takes a millisecond or more, so one is sent in each turn of the event loop. */
let nextSent: Promise<unknown> = Promise.resolve();

/** Answers the requests of other members. */
export async function answer(bytes: Uint8Array, at: MemberContext): Promise<Uint8Array> {
  const wanted = request.parse(JSON.parse(Buffer.from(bytes).toString("utf8")));
  if ("part" in wanted) {
    const part = await at.files.part(wanted.part, wanted.at);
    if (part === null) throw new Error(`${wanted.part} is not here`);
    nextSent = nextSent.then(() => others());
    await nextSent;
    return part;
  }
  await take(wanted.take, at, [wanted.from]);
  return new Uint8Array(0);
}

/** Has other members store the file as well. @returns how many have it, including this one */
export async function handOut(name: string, wanted: number, at: MemberContext): Promise<number> {
  let kept = 1;
  for (const member of inOrder(name, at).filter((each) => each !== at.member)) {
    if (kept >= wanted) break;
    const taken = at.ask(member, encodeRequest({ take: name, from: at.member }));
    kept += await taken.then(
      () => 1,
      () => 0,
    );
  }
  return kept;
}

/**
 * Calls `look` with the first member that has the file, starting with its known holders.
 *
 * @throws Error with the members' reasons
 */
export async function atAny<Found>(
  name: string,
  at: MemberContext,
  look: (partAt: PartAt) => Promise<Found>,
  first: readonly string[] = at.read(({ files }) => files.get(name)?.holders) ?? [],
): Promise<Found> {
  const reasons = new Set<string>();
  for (const member of new Set([...first, ...at.members()])) {
    try {
      return await look((from) => at.ask(member, encodeRequest({ part: name, at: from })));
    } catch (error) {
      reasons.add(reasonOf(error));
    }
  }
  throw new Error([...reasons].join("; "));
}

export async function tendAll(at: MemberContext): Promise<never> {
  for (let round = 0; ; round += 1) {
    const known = at
      .read((c) => [...c.files.entries()])
      .filter(([name]) => cid.safeParse(name).success);
    const own = known.filter(([, { holders }]) => holders.includes(at.member));
    // One file a round, because this costs time on disk and processor.
    for (const [name] of own.slice(round % own.length).slice(0, 1)) {
      if (!(await isWhole(name, at))) await take(name, at).catch(() => report(name, false, at));
    }
    for (const [name, file] of known) await tend(name, file, at);
    await pause(tendMs, undefined, { signal: at.signal });
  }
}

/** Makes sure that enough members have a file, and takes a copy if it is this member's turn. */
async function tend(name: string, file: Kept, at: MemberContext): Promise<void> {
  const members = at.members();
  const holders = file.holders.filter((member) => members.includes(member));
  const isHolder = holders.includes(at.member);
  if (at.hasPassed(file.expiresMs)) {
    await at.files.forget(name);
    // The others had time to delete it by then.
    const isOver = at.hasPassed(file.expiresMs + 6 * tendMs);
    if (isOver && (isHolder || holders.length === 0)) {
      await at.report(at.reports.expired, { cid: name });
    }
    return;
  }
  if (isHolder && !(await at.files.has(name))) await report(name, false, at);
  const missing = Math.min(file.copies, members.length) - holders.length;
  if (isHolder || missing <= 0) return;
  const next = inOrder(name, at).filter((member) => !holders.includes(member));
  // If nobody hands it over now, a later round tries again.
  if (next.slice(0, missing).includes(at.member)) await take(name, at).catch(() => undefined);
}

/** @throws Error if nobody hands it over, or this member cannot store it */
async function take(name: string, at: MemberContext, from?: readonly string[]): Promise<void> {
  if (!(await isWhole(name, at))) {
    const parts: Uint8Array[] = [];
    await atAny(
      name,
      at,
      (partAt) => {
        parts.length = 0;
        return checked(name, partAt, (part) => parts.push(part));
      },
      from,
    );
    await at.files.write(name, parts);
  }
  await report(name, true, at);
}

/** @throws Error if this member's file store is not available */
async function isWhole(name: string, { files }: MemberContext): Promise<boolean> {
  if (!(await files.has(name))) return false;
  const partAt = async (from: number) => (await files.part(name, from)) ?? new Uint8Array(0);
  return checked(name, partAt).then(
    () => true,
    () => false,
  );
}

const report = (name: string, isHeld: boolean, at: MemberContext): Promise<void> =>
  at.report(at.reports.held, { cid: name, isHeld });

/** The members in the order in which they store a file: another one for each file (rendezvous hashing). */
function inOrder(name: string, at: MemberContext): readonly string[] {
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
