/** Connects the keyring to the guest agent, the disk, the contract and the other members. */

import type { ClusterChain } from "../chain/chain.ts";
import type { Boot } from "../consensus/state/ids.ts";
import { repeat } from "../lib/ticker.ts";
import type { Admission, Machine, ReadAdmission } from "../runtime/attestation.ts";
import { CallError } from "../runtime/calls/calls.ts";
import { secretPath } from "../runtime/hosting/serviceSecrets.ts";
import type { NodeState, SecretAccess } from "../runtime/nodeState.ts";
import { createAppSecretReader } from "../runtime/secrets/appSecrets.ts";
import { createKeyring } from "../runtime/secrets/keyring.ts";
import { createSecretExchange, type SecretExchange } from "../runtime/secrets/secretExchange.ts";
import { createSharedSecrets, openSealKeys } from "../runtime/secrets/sharedSecrets.ts";
import type { SealKeys } from "../runtime/state/storeFiles.ts";
import { readCompletedRecovery } from "../stateMachine/backup/recovery.ts";
import type { Enclave } from "../tee/own/enclave.ts";
import { savedKeysPath, writeSavedKeys } from "../tee/own/savedKeys.ts";
import {
  findIssuer,
  identifyOwnIssuer,
  toKeyringRoot,
  toKmsRoots,
  withoutMisnamedSecrets,
} from "./keyIssuers.ts";
import type { NodeContext } from "./nodeContext.ts";
import type { ConfirmedView } from "./storedView.ts";

export type NodeSecrets = SecretAccess & {
  readonly sealKeys: SealKeys;
  readonly handleRequest: SecretExchange["handleRequest"];
  /** The chain's `readAdmission`. Attestation repeats it when the contract changes, so it also updates the roots. */
  readonly readAdmission: ReadAdmission;
};

const sweepMs = 500;
const zeros = "00".repeat(32);
/** For reads of the KMS roots and the app epochs, which are the same for every machine. */
export const noMachine: Machine = { composeHash: zeros, deviceId: zeros, osImageHash: null };

export async function openSecrets(
  context: NodeContext,
  enclave: Enclave,
  chain: ClusterChain,
  confirmed: ConfirmedView | null,
  firstAdmission: Admission | null,
): Promise<NodeSecrets> {
  const { nodeState, onWaiting, log, signal } = context;
  const admissions = trackAdmissions(chain, confirmed?.admissions[0]?.admission ?? firstAdmission);
  const { readAdmission } = admissions;
  const readRoots = async () => toKmsRoots(await admissions.readLatest());
  function lastRoots() {
    const admission = admissions.latest();
    return admission === null ? null : toKmsRoots(admission);
  }

  const { waitingFor } = nodeState;
  const ownIssuer = await identifyOwnIssuer(enclave, { ...admissions, onWaiting, log, signal });
  onWaiting(waitingFor);
  const keyring = openKeyring(context, enclave, toKeyringRoot(ownIssuer));
  const sealKeys = await openSealKeys(keyring, lastRoots);
  // The member needs the secrets, so the exchange starts without it.
  const exchange = createSecretExchange({
    keyring,
    readRoots,
    listConnected: () =>
      [...(nodeState.member?.runner.replica().peers.values() ?? [])]
        .filter(({ connected }) => connected)
        .map(({ boot }) => boot),
    listOtherMembers: () =>
      nodeState.member?.runner
        .replica()
        .view?.roster.members.map(({ id }) => id)
        .filter((id) => id !== enclave.wallet.address) ?? null,
    findRoot({ bootKey }: Boot) {
      const verdict = nodeState.parts?.attestation.verdicts.get(bootKey);
      const admission = admissions.latest();
      if (verdict?.kind !== "verified" || admission === null) return null;
      const issuer = findIssuer(verdict.proof.keyProof, enclave.appId, admission);
      return issuer === null ? null : toKeyringRoot(issuer);
    },
    async request(...args) {
      const peers = nodeState.member?.peers() ?? null;
      if (peers === null) throw new Error("this node is not connected to other members yet");
      return await peers.request(...args);
    },
    nowMs: () => performance.now(),
  });
  signal.addEventListener("abort", repeat(sweepMs, exchange.sweep), { once: true });
  if (context.config.walletSecret !== undefined) {
    // Users may have sealed variables to these keys, or funded these wallets, before this release saved any secrets.
    const paths = context.services.flatMap(({ name }) =>
      ["env", "wallet"].map((secret) => secretPath(name, secret)),
    );
    await Promise.allSettled(paths.map((path) => keyring.get(keyring.ownRoot, path)));
  }
  const readRecoveredRoot = () =>
    nodeState.member?.replicated.read((_store, _moment, lookup) => readCompletedRecovery(lookup))
      ?.keySource;
  const shared = createSharedSecrets({ keyring, readRoots, exchange, readRecoveredRoot });
  return {
    appEpoch: ownIssuer.appEpoch,
    shared,
    readAppSecret: createAppSecretReader(shared, enclave.secret),
    sealKeys,
    handleRequest: exchange.handleRequest,
    readAdmission,
  };
}

/** @throws CallError command.denied, node.unavailable */
export async function readAppSecret(
  { secrets, waitingFor }: NodeState,
  name: string,
  ticket: string,
): Promise<string> {
  if (secrets !== null) return await secrets.readAppSecret(name, ticket);
  const reason = `there are no secrets yet: the node waits for ${waitingFor}`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}

function openKeyring({ config, files, log }: NodeContext, enclave: Enclave, ownRoot: string) {
  const { kmsRoot, agentKmsRoot } = enclave;
  const wallet = enclave.exportWallet();
  const { walletSecret } = config;
  const { savedKeys } = files;
  // The secrets of another wallet may belong to another app.
  const saved = savedKeys?.wallet.key === wallet.key ? savedKeys.secrets : {};
  return createKeyring({
    ownRoot,
    derive: agentKmsRoot === kmsRoot ? enclave.secret : null,
    saved: withoutMisnamedSecrets(saved, kmsRoot, ownRoot),
    async save(secrets) {
      if (walletSecret === undefined) return;
      await writeSavedKeys(savedKeysPath(walletSecret), { format: 1, wallet, secrets });
    },
    log: log.child({ part: "tee" }),
  });
}

/**
 * Keeps the contract's latest response about any machine, because each has the KMS roots and the app epochs.
 *
 * @param first was read at the start, or confirmed by the members after a start without the chain
 */
function trackAdmissions(chain: ClusterChain, first: Admission | null) {
  let latest = first;
  let [startedCount, newestApplied] = [0, 0];
  let reading: Promise<Admission> | null = null;

  const readAdmission: ReadAdmission = async (...args) => {
    startedCount += 1;
    const nth = startedCount;
    const admission = await chain.readAdmission(...args);
    if (nth > newestApplied) {
      latest = admission;
      newestApplied = nth;
    }
    return admission;
  };

  async function readAgain(): Promise<Admission> {
    reading ??= readAdmission(noMachine).finally(() => {
      reading = null;
    });
    const admission = await reading;
    return latest ?? admission;
  }

  const readLatest = async () => latest ?? (await readAgain());
  return { readAdmission, readAgain, readLatest, latest: () => latest };
}
