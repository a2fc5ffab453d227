/** A workload's certificate, which is requested from verified members only. Its key never leaves this process. */
import { z } from "zod";
import { EnclaveError } from "../../node/src/tee/keyProof.ts";
import { admit } from "../clusterAccess/admit.ts";
import { hasCondition } from "../clusterAccess/conditions.ts";
import { memberUrl, postPinned, UnavailableError } from "../clusterAccess/request.ts";
import { describeError } from "../lib/failure.ts";
import { type Identity, parseIdentity } from "./identity.ts";
import type { MemberHealth } from "./memberHealth.ts";
import { callerSchema } from "./reportStream.ts";
import type { Member } from "./tunnel.ts";

/** A member knows no such user, or does not know all of its roles yet. */
export class NotAllowedError extends Error {
  override readonly name = "NotAllowedError";
}

export type WorkloadLogin = {
  identity(): Identity | null;
  /**
   * Makes sure that this member accepts the identity, and replaces the identity if it does not.
   *
   * @param roles the roles that the member has to know of
   * @throws NotAllowedError; UnavailableError; Error if the member refuses the quote
   */
  confirm(member: Member, roles?: readonly string[]): Promise<void>;
  /** Whether the last `confirm` that has ended was rejected. */
  hasFailed(): boolean;
  /** Why a member or the guest agent could not serve a `confirm`; null if a later one has been judged. */
  findOutage(): string | null;
  /** Replaces the identity if it is older than this. The age does not depend on the system clock. @throws like `confirm` */
  renewIfOlder(member: Member, ageMs: number): Promise<void>;
};

const checkTimeoutMs = 3_000;
const admissionTimeoutMs = 20_000;
/** A member sends no `caller` if it takes the connection for anonymous. */
const challengeSchema = z.object({ caller: callerSchema.nullable().default(null) });

/**
 * @param agent the guest agent's endpoint; undefined for dstack's default
 * @param requiredRoles without these, the workload never counts as signed in
 */
export function createWorkloadLogin(
  agent: string | undefined,
  contract: string,
  requiredRoles: readonly string[],
  askCaller: MemberHealth["askCaller"],
  report: (message: string) => void,
): WorkloadLogin {
  let identity: Identity | null = null;
  let issuedMs = 0;
  let reportedEndsMs: number | undefined;
  let hasFailed = false;
  let outage: string | null = null;
  let renewal: Promise<void> | null = null;

  /** Concurrent callers share one quote. */
  function renew({ endpoint, pin }: Member): Promise<void> {
    const signal = AbortSignal.timeout(admissionTimeoutMs);
    renewal ??= admit(new URL(endpoint), { agent, contract, pin, signal })
      .then(({ certificate, key, tcbGraceEndsMs }) => {
        identity = parseIdentity(certificate, key);
        issuedMs = performance.now();
        if (tcbGraceEndsMs === undefined || tcbGraceEndsMs === reportedEndsMs) return;
        reportedEndsMs = tcbGraceEndsMs;
        report(
          `warning: this machine lacks Intel's security updates, and cannot sign in after ${new Date(tcbGraceEndsMs).toISOString()}. Have its host install them, then restart it.`,
        );
      }, classifyRefusal)
      .finally(() => {
        renewal = null;
      });
    return renewal;
  }

  async function fetchCaller({ endpoint, pin }: Member) {
    if (identity === null) return null;
    const caller = await askCaller({ endpoint, pin }, identity).catch((cause: unknown) => {
      throw new UnavailableError(`${endpoint}: ${describeError(cause)}`, {
        cause,
        hasResponded: false,
      });
    });
    if (caller !== null) return caller;
    const { secureContext } = identity;
    const tls = { pin, secureContext, signal: AbortSignal.timeout(checkTimeoutMs) };
    return (await postPinned(memberUrl(endpoint, "/admission"), {}, tls, challengeSchema)).caller;
  }

  async function confirm(member: Member, roles: readonly string[] = []): Promise<void> {
    const presented = identity;
    let caller = await fetchCaller(member);
    if (caller === null) {
      if (identity === presented) await renew(member);
      caller = await fetchCaller(member);
    }
    if (caller === null) throw new Error(`${member.endpoint} does not accept a new certificate`);
    const known = caller.roles;
    if (known === null || [...requiredRoles, ...roles].some((role) => !known.includes(role))) {
      throw new NotAllowedError(`${member.endpoint} does not know the workload's roles`);
    }
  }

  return {
    identity: () => identity,
    async confirm(member, roles) {
      await confirm(member, roles).catch((error: unknown) => {
        hasFailed = true;
        // A member that is down must not hide the reason that another one has given.
        if (error instanceof UnavailableError && !error.hasResponded) throw error;
        const isOutage = error instanceof UnavailableError || error instanceof EnclaveError;
        outage = isOutage ? `the sidecar cannot sign in: ${describeError(error)}` : null;
        throw error;
      });
      hasFailed = false;
      outage = null;
    },
    hasFailed: () => hasFailed,
    findOutage: () => outage,
    async renewIfOlder(member, ageMs) {
      if (performance.now() - issuedMs >= ageMs) await renew(member);
    },
  };
}

function classifyRefusal(cause: unknown): never {
  const message = describeError(cause);
  throw hasCondition(cause, "unknownWorkload") ? new NotAllowedError(message, { cause }) : cause;
}
