/** Gives root access to the log: the node's proof of its TLS key, and the hash that root's password must match. */

import { findForbiddenHostVariables } from "../config/hostVariables.ts";
import { findUnmeasuredVariables } from "../config/measuredVariables.ts";
import type { Environment } from "../config/values.ts";
import { bootKey } from "../consensus/state/ids.ts";
import { getErrorMessage } from "../errors.ts";
import { repeat } from "../lib/ticker.ts";
import type { Consistency } from "../runtime/api/storeAccess.ts";
import type { BootProof } from "../runtime/attestation.ts";
import { CallError } from "../runtime/calls/calls.ts";
import type { NodeApi } from "../runtime/nodeApi.ts";
import { type MemberLog, noCluster } from "../runtime/report/memberLog.ts";
import { readUser } from "../stateMachine/etcd/rights.ts";
import { createGuestAgent } from "../tee/own/agent.ts";
import { readEnclave } from "../tee/own/enclave.ts";
import { proveStatement } from "../tee/own/proveBoot.ts";
import type { Files } from "./configuredFiles.ts";
import type { NodeContext } from "./nodeContext.ts";

type LogProverOptions = {
  readonly environment: Environment;
  readonly dstackEndpoint: string | undefined;
  /** null if they cannot be read. */
  readonly files: Pick<Files, "walletSecret" | "savedKeys"> | null;
  readonly tlsKey: string;
};

const retryMs = 1_000;
const rootHashPollMs = 5_000;

/**
 * The store can be read only once the member has caught up, so the member remembers a changed password. Otherwise the
 * deployed password would be valid again after each restart.
 */
export function createMemberLog(context: NodeContext, { store }: NodeApi): MemberLog {
  const { config, recentLog, processRecord, signal } = context;

  /** @returns null if the store cannot be read, and "" if no password matches */
  function readRootHash(consistency: Consistency): Promise<string | null> {
    return store
      .read(consistency, (_store, _moment, lookup) => readUser(lookup, "root")?.password ?? "")
      .catch(() => null);
  }

  async function refreshRootHash(): Promise<string | null> {
    const rootHash = await readRootHash("local");
    if (rootHash !== null)
      processRecord.setRootHash(rootHash === config.rootPassword ? null : rootHash);
    return rootHash;
  }

  signal.addEventListener("abort", repeat(rootHashPollMs, refreshRootHash));
  return {
    read: recentLog.read,
    prove: createLogProver({ ...context, dstackEndpoint: config.dstackEndpoint }),
    findRootHash: async () =>
      (await refreshRootHash()) ??
      processRecord.getRootHash() ??
      (await readRootHash("uncommitted")) ??
      config.rootPassword,
  };
}

/** One proof serves all callers. It needs no nonce, because the TLS key exists only in this process. */
export function createLogProver(options: LogProverOptions): MemberLog["prove"] {
  let proof: Promise<BootProof> | null = null;
  return () => {
    proof ??= proveTlsKey(options).catch((error: unknown) => {
      setTimeout(() => {
        proof = null;
      }, retryMs).unref();
      const reason = `this node cannot prove its identity: ${getErrorMessage(error)}`;
      throw new CallError({ code: "node.unavailable", reason }, reason);
    });
    return proof;
  };
}

async function proveTlsKey(options: LogProverOptions): Promise<BootProof & { vmConfig: string }> {
  const { environment, dstackEndpoint, files, tlsKey } = options;
  if (files === null) throw new Error("its keys or certificates cannot be read");
  const agent = createGuestAgent(dstackEndpoint);
  const enclave = await readEnclave(agent, files.walletSecret, files.savedKeys?.wallet);
  // As for a boot's proof: the quote would name a file that does not describe this process.
  const unmeasured = [
    ...findUnmeasuredVariables(enclave.composeFile, environment),
    ...findForbiddenHostVariables(enclave.allowedEnvs),
  ];
  if (unmeasured.length > 0)
    throw new Error(`the measured app-compose.json does not fix its ${unmeasured.join(", ")}`);
  const zeros = "00".repeat(32);
  const proof = await proveStatement(
    { enclave, tlsKey, bootKey: bootKey(zeros), cluster: noCluster },
    { number: 0n, hash: `0x${zeros}` },
  );
  return { ...proof, vmConfig: enclave.vmConfig };
}
