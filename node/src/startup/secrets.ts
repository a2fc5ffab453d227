/** Connects the keyring to the guest agent, the disk, the contract and the other members. */
import type { ClusterChain } from "../chain/chain.ts";
import type { Boot } from "../consensus/state/ids.ts";
import type { Admission, ReadAdmission } from "../runtime/attestation.ts";
import { CallError } from "../runtime/calls/calls.ts";
import { secretPath } from "../runtime/hosting/serviceSecrets.ts";
import { createKeyring, type KmsRoots } from "../runtime/secrets/keyring.ts";
import { createSecretExchange, type SecretExchange } from "../runtime/secrets/secretExchange.ts";
import {
  createSharedSecrets,
  openSealKeys,
  type SharedSecrets,
} from "../runtime/secrets/sharedSecrets.ts";
import type { SealKeys } from "../runtime/state/storeFiles.ts";
import { recoverKmsRoot } from "../tee/keyProof.ts";
import type { Enclave } from "../tee/own/enclave.ts";
import { savedKeysPath, writeSavedKeys } from "../tee/own/savedKeys.ts";
import type { NodeContext } from "./nodeContext.ts";
import type { Knowledge } from "./storedView.ts";

export type NodeSecrets = {
  readonly shared: SharedSecrets;
  readonly sealKeys: SealKeys;
  readonly handleRequest: SecretExchange["handleRequest"];
  /** The chain's `readAdmission`. Attestation repeats it when the contract changes, so it also updates the roots. */
  readonly readAdmission: ReadAdmission;
};

const sweepMs = 500;

export async function openSecrets(
  context: NodeContext,
  enclave: Enclave,
  chain: ClusterChain,
  { confirmed }: Knowledge,
): Promise<NodeSecrets> {
  const { nodeState, signal } = context;
  const keyring = openKeyring(context, enclave);
  const { readAdmission, readRoots, lastRoots } = trackRoots(
    chain,
    confirmed?.admissions[0]?.admission,
  );
  const sealKeys = await openSealKeys(keyring, lastRoots);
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
      const verdict = context.attestation?.verdicts.get(bootKey);
      return verdict?.kind === "verified"
        ? recoverKmsRoot(verdict.proof.keyProof, enclave.appId)
        : null;
    },
    async request(...args) {
      const peers = nodeState.member?.peers() ?? null;
      if (peers === null) throw new Error("this node is not connected to other members yet");
      return await peers.request(...args);
    },
    nowMs: () => performance.now(),
  });
  const timer = setInterval(exchange.sweep, sweepMs).unref();
  signal.addEventListener("abort", () => clearInterval(timer), { once: true });
  if (context.config.walletSecret !== undefined) {
    // Users may have sealed variables to these keys, or funded these wallets, before this release saved any secrets.
    const paths = context.services.flatMap(({ name }) =>
      ["env", "wallet"].map((secret) => secretPath(name, secret)),
    );
    await Promise.allSettled(paths.map((path) => keyring.get(enclave.kmsRoot, path)));
  }
  const shared = createSharedSecrets({ keyring, readRoots, exchange });
  return { shared, sealKeys, handleRequest: exchange.handleRequest, readAdmission };
}

/** @throws CallError command.denied, node.unavailable */
export async function readAppSecret(
  context: NodeContext,
  name: string,
  ticket: string,
): Promise<string> {
  if (context.readAppSecret !== null) return await context.readAppSecret(name, ticket);
  const reason = `there are no secrets yet: the node waits for ${context.nodeState.waitingFor}`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}

function openKeyring({ config, files, log }: NodeContext, enclave: Enclave) {
  const { kmsRoot, agentKmsRoot } = enclave;
  const wallet = enclave.exportWallet();
  const { walletSecret } = config;
  const { savedKeys } = files;
  return createKeyring({
    ownRoot: kmsRoot,
    derive: agentKmsRoot === kmsRoot ? enclave.secret : null,
    // The secrets of another wallet may belong to another app.
    saved: savedKeys?.wallet.key === wallet.key ? savedKeys.secrets : {},
    async save(secrets) {
      if (walletSecret === undefined) return;
      await writeSavedKeys(savedKeysPath(walletSecret), { format: 1, wallet, secrets });
    },
    log: log.child({ part: "tee" }),
  });
}

/** @param confirmed after a start without the chain, an admission that the members have confirmed */
function trackRoots(chain: ClusterChain, confirmed: Admission | undefined) {
  let roots = confirmed === undefined ? null : toKmsRoots(confirmed);
  let [startedCount, newestApplied] = [0, 0];
  let firstRead: Promise<unknown> | null = null;

  const readAdmission: ReadAdmission = async (request) => {
    startedCount += 1;
    const nth = startedCount;
    const admission = await chain.readAdmission(request);
    if (nth > newestApplied) {
      roots = toKmsRoots(admission);
      newestApplied = nth;
    }
    return admission;
  };

  async function readRoots(): Promise<KmsRoots> {
    if (roots !== null) return roots;
    const zeros = "00".repeat(32);
    firstRead ??= readAdmission({ composeHash: zeros, deviceId: zeros, osImageHash: null }).finally(
      () => {
        firstRead = null;
      },
    );
    await firstRead;
    return await readRoots();
  }

  return { readAdmission, readRoots, lastRoots: () => roots };
}

function toKmsRoots({ kmsRoot, laterKmsRoots, kmsGeneration }: Admission): KmsRoots {
  return { allowed: [kmsRoot, ...laterKmsRoots], generation: kmsGeneration };
}
