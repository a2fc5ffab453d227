/** Reads the identities of future members from their guest agents, with the same key derivation as the node. */
import type { Log } from "../../node/src/runtime/ports.ts";
import { type Enclave, openEnclave } from "../../node/src/tee/own/enclave.ts";
import type { SavedWallet } from "../../node/src/tee/own/savedKeys.ts";
import { describeError } from "../lib/failure.ts";

export type AgentAddress = {
  /** The human-readable name of the member's token. */
  readonly name: string;
  /** A socket's path, or an http URL. */
  readonly endpoint: string;
};

export type Candidate = {
  readonly name: string;
  readonly wallet: string;
  readonly kmsRoot: string;
  /** Lower-case hex without 0x, 20 and 32 bytes. */
  readonly appId: string;
  readonly composeHash: string;
};

const silentLog: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => silentLog,
};

/** @throws EnclaveError, or a TimeoutError when an agent does not answer within `timeoutMs` */
export function readCandidates(
  agents: readonly AgentAddress[],
  timeoutMs: number,
): Promise<readonly Candidate[]> {
  return Promise.all(agents.map((agent) => readCandidate(agent, timeoutMs)));
}

async function readCandidate(
  { name, endpoint }: AgentAddress,
  timeoutMs: number,
): Promise<Candidate> {
  const enclave = await openCandidateEnclave({ endpoint, timeoutMs }).catch((error) => {
    throw new Error(`${name}: ${describeError(error)}`, { cause: error });
  });
  const { wallet, kmsRoot, appId, composeHash } = enclave;
  return { name, wallet: wallet.address, kmsRoot, appId, composeHash };
}

/**
 * @param candidate.walletSecret must equal the node's wallet secret
 * @throws Error that says what did not respond, or what was wrong
 */
export async function openCandidateEnclave(candidate: {
  readonly endpoint: string;
  readonly timeoutMs: number;
  readonly walletSecret?: string | null;
  readonly savedWallet?: SavedWallet | undefined;
}): Promise<Enclave> {
  const signal = AbortSignal.timeout(candidate.timeoutMs);
  let waitedFor = "its response";
  const onWaiting = (reason: string) => {
    waitedFor = reason;
  };
  return openEnclave({ ...candidate, log: silentLog, signal, onWaiting }).catch((error) => {
    if (!signal.aborted) throw error;
    throw new Error(`no identity in ${candidate.timeoutMs} ms: ${waitedFor}`, { cause: error });
  });
}
