/** Signs in at any member. A challenge is valid only at the member that issued it, so the next member starts over. */
import { MemberError, openMembers } from "./members.ts";
import { UnavailableError } from "./request.ts";

/** How long to wait for a new leader. */
const electionMsMax = 30_000;

/**
 * @param signIn runs the whole exchange with one member, using `postPinned`
 * @throws UnansweredError; the first refusal
 */
export function signInAtAnyMember<Result>(
  members: readonly string[],
  signIn: (member: string, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const attempt = (member: string, signal: AbortSignal) =>
    signIn(member, signal).catch((cause: unknown) => {
      if (!(cause instanceof UnavailableError)) throw cause;
      throw new MemberError(cause.message, { cause, isTemporary: cause.hasResponded });
    });
  return openMembers(members).send(attempt, { waitMs: electionMsMax });
}
