/**
 * Users sign in with their wallets: they sign a message from this node, and receive the same kind of token as for a
 * password.
 *
 * The message names this node, the cluster's contract and its chain, and a single-use nonce. So a message that a wallet
 * signed for another site or cluster is not valid here.
 *
 * Safety assumes: for a smart-contract wallet, a quorum of this node's RPC endpoints responds honestly.
 *
 * @see EIP-4361 (Sign-In with Ethereum), EIP-55 (the address's checksum)
 */

import { utf8ToBytes } from "@noble/hashes/utils.js";
import * as PersonalMessage from "ox/PersonalMessage";
import { getErrorMessage, quoted } from "../../errors.ts";
import { recordRefusal } from "../../lib/loadLimits.ts";
import { formatSignInText } from "../../lib/signInText.ts";
import {
  type CallContract,
  recoverHashSigner,
  verifyContractSignature,
} from "../../lib/walletSignature.ts";
import { CallError, createOverloadError } from "../../runtime/calls/calls.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { isAnyVersionUser } from "../../stateMachine/etcd/anyVersion.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { callMsMax } from "../etcd/context.ts";
import { issuePasswordlessToken } from "../etcd/tokens.ts";
import type { JobQueue } from "../load/jobQueue.ts";
import { invalid } from "../message/jsonBody.ts";
import { RequestError } from "../message/problem.ts";
import { asCallError } from "./caller.ts";
import { createNonces } from "./nonces.ts";

export type Login = {
  /**
   * @param address the wallet that will sign
   * @param site the origin that the caller sees. Wallets warn if the text names another one
   * @throws RequestError, CallError
   */
  createMessage(address: string, site: string): string;
  /** @returns a token. Rejects with RequestError, CallError */
  verifyMessage(message: string, signature: string): Promise<string>;
  /**
   * Issues a token to a user who is already identified, for example by a certificate. It is valid until `endsMs` at
   * most.
   */
  issueToken(user: string, endsMs?: number): Promise<string>;
};

/** Time for a person to read and sign a text. */
const messageMsMax = 300_000;
/**
 * Rate limit for contract calls: at most `callsMax` calls in `windowMs`. Anybody can trigger such a call, and RPC
 * endpoints limit the number of calls.
 */
const contractCallLimit = { callsMax: 6, windowMs: 60_000 } as const;

export type LoginOptions = {
  readonly service: NodeApi;
  readonly callContract: CallContract;
  readonly jobs: JobQueue;
  /** The origins of CORS_ORIGINS. */
  readonly origins?: readonly string[];
};

export function createLogin(options: LoginOptions, nowMs = () => performance.now()): Login {
  const { service, jobs, origins = [] } = options;
  const nonces = createNonces(messageMsMax, nowMs);
  const callContract = rateLimited(options.callContract, nowMs);
  return {
    createMessage(address, site) {
      if (!/^0x[0-9a-f]{40}$/i.test(address)) {
        throw invalid("address", `address: expected 0x and 40 hex digits, got ${quoted(address)}`);
      }
      const issuedAt = new Date(service.timeMs()).toISOString();
      return formatLoginMessage(resolveLoginDomain(service, origins, site), {
        address,
        nonce: nonces.issue(),
        issuedAt,
      });
    },
    async verifyMessage(message, signature) {
      const [, address = ""] = /^(0x[0-9a-f]{40})$/im.exec(message) ?? [];
      const [, nonce = ""] = /^Nonce: ([0-9a-f]{64})$/m.exec(message) ?? [];
      const [, issuedAt = ""] = /^Issued At: (\d{4}-\d\d-\d\dT[\d:.]{8,12}Z)$/m.exec(message) ?? [];
      const [, site = ""] = /^URI: (.*)$/m.exec(message) ?? [];
      // The text is generated again and compared, not parsed. So there is only one valid form.
      const isIssuedHere =
        address !== "" &&
        !Number.isNaN(Date.parse(issuedAt)) &&
        message ===
          formatLoginMessage(resolveLoginDomain(service, origins, site), {
            address,
            nonce,
            issuedAt,
          });
      if (!isIssuedHere)
        throw loginRefused("the message: expected the text that this node issued, unchanged");
      if (!(await isSigned(address.toLowerCase(), message, signature.trim().toLowerCase()))) {
        throw loginRefused(`the signature: expected a signature of the message by ${address}`);
      }
      if (!nonces.consume(nonce)) {
        throw loginRefused(
          `the nonce: expected an unused one, issued within the last ${messageMsMax} ms`,
        );
      }
      return issueToken(address);
    },
    issueToken,
  };

  async function isSigned(address: string, message: string, signature: string): Promise<boolean> {
    const hash = PersonalMessage.getSignPayload(utf8ToBytes(message));
    // Recovering the signer takes a millisecond and anybody can request it, so it goes through the job queue.
    if ((await jobs(() => recoverHashSigner(hash, signature))) === address) return true;
    return (await verifyContractSignature({ address, hash, signature }, callContract)) !== null;
  }

  async function issueToken(user: string, endsMs?: number): Promise<string> {
    // A watch outlives its token, and the name stays granted. So a removed version could go on reading.
    if (isAnyVersionUser(user))
      throw loginRefused("an app that is granted by its id gets no token: use its certificate");
    const signal = AbortSignal.timeout(callMsMax);
    const call = { service, caller: null, address: "", signal };
    return await issuePasswordlessToken(call, user, endsMs).catch((error: unknown) => {
      if (!(error instanceof EtcdError) || error.kind === "rolesExpired") throw asCallError(error);
      throw loginRefused(`${user}: ${error.message}`);
    });
  }
}

/**
 * Rate-limits contract calls. A call rejects with CallError if the limit is exceeded, or the chain does not respond.
 */
function rateLimited(call: CallContract, nowMs: () => number): CallContract {
  let calls: readonly { readonly to: string; readonly atMs: number; isEmpty: boolean }[] = [];
  const reasonPrefix =
    "the signature was not made with the address's key, and a contract at that address cannot be called";
  return async (to, data) => {
    const { callsMax, windowMs } = contractCallLimit;
    calls = calls.filter(({ atMs }) => nowMs() - atMs < windowMs);
    // An address without code returns no data, whatever the signature, so further attempts need not count towards the
    // rate limit.
    if (calls.some((earlier) => earlier.to === to && earlier.isEmpty)) return null;
    if (calls.length >= callsMax) {
      recordRefusal("slowCalls");
      throw createOverloadError(`${reasonPrefix} more than ${callsMax} times a minute`);
    }
    const record = { to, atMs: nowMs(), isEmpty: false };
    calls = [...calls, record];
    const result = await call(to, data).catch((error: unknown) => {
      const reason = `${reasonPrefix}: ${getErrorMessage(error)}`;
      throw new CallError({ code: "node.unavailable", reason }, reason);
    });
    record.isEmpty = result === "0x";
    return result;
  };
}

/** The node and the cluster for which a signature is valid. */
export type LoginDomain = {
  /** The origin of the node that handles the sign-in. */
  readonly endpoint: string;
  readonly chainId: number;
  /** The contract's address, 0x-hex. */
  readonly contract: string;
};

export type LoginFields = {
  readonly address: string;
  readonly nonce: string;
  /** In the format of `Date.toISOString`. */
  readonly issuedAt: string;
};

export function formatLoginMessage(
  { endpoint, chainId, contract }: LoginDomain,
  { address, nonce, issuedAt }: LoginFields,
): string {
  return formatSignInText({
    site: endpoint,
    address,
    statement: `Sign in to the store of the cluster whose members are those of contract ${contract}.`,
    chainId,
    nonce,
    issuedMs: Date.parse(issuedAt),
    validMs: messageMsMax,
  });
}

/**
 * Uses `site` only if it is a trusted origin. Any other site could be an attacker's page that makes its visitors sign
 * in to this node.
 */
function resolveLoginDomain(
  service: NodeApi,
  origins: readonly string[],
  site: string,
): LoginDomain {
  const { node, chain } = service.status();
  if (node.endpoint === null || chain.id === null || chain.contract === null) {
    const reason = "the node does not know yet which cluster it belongs to";
    throw new CallError({ code: "node.unavailable", reason }, reason);
  }
  const isTrusted = origins.includes(site) || listLoopbackOrigins(node.endpoint).includes(site);
  return {
    endpoint: isTrusted ? site : node.endpoint,
    chainId: chain.id,
    contract: chain.contract,
  };
}

/** The origins of an endpoint on this machine; none if it is elsewhere. */
function listLoopbackOrigins(endpoint: string): readonly string[] {
  const { origin, hostname } = new URL(endpoint);
  const names = ["localhost", "127.0.0.1", "[::1]"];
  return names.includes(hostname) ? names.map((name) => origin.replace(hostname, name)) : [];
}

function loginRefused(message: string): RequestError {
  return new RequestError({ code: "login.refused" }, message);
}
