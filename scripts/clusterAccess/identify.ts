/**
 * Finds out whether a server is a member, and of which cluster, from its `/status`. This catches a wrong URL. It proves
 * nothing, because any server can send such a response: use `verify` for that.
 */
import { z } from "zod";
import type { Domain } from "../../node/src/services/typedCall.ts";
import { describeError } from "../lib/failure.ts";
import { readHealth } from "./health.ts";
import { MemberError, openMembers } from "./members.ts";
import { get, NotMemberError, parseResponse } from "./request.ts";

/** The member belongs to a cluster with a different membership contract. */
export class WrongClusterError extends Error {
  override readonly name = "WrongClusterError";
}

const statusTimeoutMs = 5_000;
const statusSchema = z.object({
  chain: z.object({ id: z.number().nullable(), contract: z.string().nullable() }),
});

/** The URLs that have returned a member's status to this process. */
const identifiedMembers = new Set<string>();

export function isIdentified(member: string): boolean {
  return identifiedMembers.has(member);
}

/**
 * Checks a server whose successful response is about to be used. A server whose status is unavailable passes, because
 * a busy member may refuse that request too.
 *
 * @throws NotMemberError
 */
export async function requireMember(member: string): Promise<void> {
  if (isIdentified(member)) return;
  await fetchStatus(member).catch((error: unknown) => {
    if (error instanceof NotMemberError) throw error;
  });
}

/**
 * Reads the cluster's chain id and contract from the first member that reports them.
 *
 * @param contract the expected contract, or null to accept the contract of the member that responds
 * @throws WrongClusterError if the members that respond have a different contract; Error if no member responds
 */
export async function fetchDomain(
  members: readonly string[],
  contract: string | null,
): Promise<Domain> {
  const mismatches: string[] = [];

  async function fetchFrom(member: string): Promise<Domain> {
    try {
      const { chain } = await fetchStatus(member);
      if (chain.id === null || chain.contract === null) {
        throw new Error("it has not read its contract yet");
      }
      if (contract === null || chain.contract === contract) {
        return { chainId: chain.id, contract: chain.contract };
      }
      const mismatch = `${member} belongs to the cluster of the contract ${chain.contract}`;
      mismatches.push(mismatch);
      throw new WrongClusterError(mismatch);
    } catch (cause) {
      const message =
        cause instanceof NotMemberError ? cause.message : `${member}: ${describeError(cause)}`;
      throw new MemberError(message, { cause, isTemporary: false });
    }
  }

  try {
    return await openMembers(members).send(fetchFrom);
  } catch (cause) {
    const [mismatch] = mismatches;
    if (mismatch === undefined) throw cause;
    throw new WrongClusterError(`${mismatch}, expected ${contract}; check --contract and the URL`);
  }
}

async function fetchStatus(member: string): Promise<z.infer<typeof statusSchema>> {
  const url = new URL(`${member.replace(/\/+$/, "")}/status`);
  const { status, text } = await get(url, statusTimeoutMs);
  const problem = readHealth({ status, text });
  if (problem !== null) throw new Error(`/status failed: ${problem}`);
  const memberStatus = parseResponse(url, text, statusSchema);
  identifiedMembers.add(member);
  return memberStatus;
}
