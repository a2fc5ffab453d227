/**
 * Finds out whether a job book can split a reward. The book of 0.1.0 has no `VERSION` function, and rejects the outcome
 * `halved`, which would lock the reward until the job expires.
 *
 * The books' events do not differ, so each member calls the contract while one of its jobs is disputed, and reports the
 * result. A majority must agree, because otherwise one host's RPC endpoint could take away a worker's half.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import { getErrorMessage } from "../../errors.ts";
import { type At, type Report, z } from "../../framework/service.ts";
import { address } from "../../services/signed.ts";
import type { jobTables } from "./tables.ts";

export const bookVersionSchema = z.object({ book: address, version: z.int() });

type MemberContext = At<typeof jobTables>;
type BookVersionReport = Report<z.output<typeof bookVersionSchema>>;

/** A dispute lasts for hours. */
const checkEveryMs = 60_000;
const versionCall = AbiFunction.getSelector("function VERSION()");
const versionResult = z.string().regex(/^0x0{56}[0-9a-f]{8}$/i);

export async function watchDisputes(
  context: MemberContext,
  report: BookVersionReport,
): Promise<void> {
  for (;;) {
    await reportBookVersions(context, report).catch((error: unknown) => {
      context.signal.throwIfAborted();
      context.warn(
        { reason: getErrorMessage(error) },
        "this member cannot report the version of the job book",
      );
    });
    await pause(checkEveryMs, undefined, { signal: context.signal });
  }
}

/** Reports the version of each book that has a disputed job, unless this member has done so before. */
export async function reportBookVersions(
  context: MemberContext,
  report: BookVersionReport,
): Promise<void> {
  const unreportedBooks = context.read(({ lookup, jobs, bookVersions }) =>
    [...lookup.entries("status/disputed/")]
      .flatMap(([, id]) => jobs.get(id)?.chain?.book ?? [])
      .filter((book) => bookVersions.get(`${book}/${context.member}`) === undefined),
  );
  for (const book of new Set(unreportedBooks)) {
    await context.report(report, { book, version: await fetchBookVersion(context.rpc, book) });
  }
}

/** @throws Error if the endpoint fails, or does not have the contract yet */
export async function fetchBookVersion(rpc: MemberContext["rpc"], book: string): Promise<number> {
  // Only a call at a numbered block needs the quorum of the endpoints.
  const block = z
    .string()
    .startsWith("0x")
    .parse(await rpc("eth_blockNumber", []));
  try {
    const result = await rpc("eth_call", [{ to: book, data: versionCall }, block]);
    return Number(versionResult.parse(result));
  } catch (error) {
    // This kind of `RpcRefusal` comes from the contract, and not from the endpoint.
    if (Object(error).kind === "answer") return 1;
    throw error;
  }
}
