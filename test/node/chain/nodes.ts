/** Attested wallets on a real chain with the real contract, for all tests of this folder. */

import { type ChainOptions, type ClusterChain, openChain } from "../../../node/src/chain/chain.ts";
import { type BootKey, bootKey } from "../../../node/src/consensus/state/ids.ts";
import type { Registration } from "../../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import { type Enclave, openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { type Anvil, type AnvilOptions, startAnvil } from "../../support/anvil.ts";
import { deployMembership, type Membership } from "../../support/membership.ts";
import { recordingCount, recordingLog } from "../../support/recorders.ts";
import type { Release } from "../../support/releasedMembership.ts";
import { startSimulator } from "../../support/simulator.ts";

export type World = {
  readonly anvil: Anvil;
  readonly membership: Membership;
  readonly enclaves: readonly Enclave[];
  /** The chain as this node sees it. */
  chain(node: number, changes?: Partial<ChainOptions>): Promise<ClusterChain>;
  /** Registers the node with `testBootKey(node)`. */
  register(node: number): Promise<ClusterChain>;
  stop(): Promise<void>;
};

export async function startWorld(
  options: {
    readonly nodes: number;
    readonly genesisSize: number;
    readonly tokens?: number;
    /** Which release created the contract; this version by default. */
    readonly release?: Release | undefined;
  },
  anvilOptions: AnvilOptions = {},
): Promise<World> {
  const { nodes, genesisSize, tokens = nodes, release } = options;
  const [anvil, simulator] = await Promise.all([
    startAnvil(anvilOptions),
    startSimulator({ instances: nodes }),
  ]);
  const { log } = recordingLog();
  const enclaves = await Promise.all(
    simulator.sockets.map((endpoint) => openEnclave({ endpoint, log })),
  );
  const membership = await deployMembership(anvil, { ...simulator, genesisSize, release });
  await membership.admit(enclaves.slice(0, tokens).map(({ wallet }) => wallet.address));

  async function chain(node: number, changes: Partial<ChainOptions> = {}): Promise<ClusterChain> {
    const { wallet, keyProof } = getEnclave(node);
    return await openChain({
      rpcUrls: [anvil.url],
      rpcQuorum: 1,
      confirmations: 1,
      transactionCostMax: 10n ** 17n,
      contract: membership.contract,
      wallet,
      keyProof,
      digest: sha256Chain,
      log,
      count: recordingCount().count,
      ...changes,
    });
  }

  function getEnclave(node: number): Enclave {
    const enclave = enclaves[node];
    if (enclave === undefined) throw new Error(`there is no node ${node}`);
    return enclave;
  }

  return {
    anvil,
    membership,
    enclaves,
    chain,
    async register(node) {
      const own = await chain(node);
      const { instanceId } = getEnclave(node);
      await own.register(BigInt(node + 1), testRegistration(node, instanceId));
      return own;
    },
    async stop() {
      await Promise.all([anvil.stop("SIGKILL"), simulator.stop()]);
    },
  };
}

type MinedTransaction = { readonly blockNumber: string; readonly maxPriorityFeePerGas: string };

/**
 * The node's last transaction, which need not be in the newest block. A node sends it to all its endpoints at once. If
 * they lead to one anvil, that sometimes accepts a copy while it mines the first, and then mines an empty block.
 */
export function lastTransaction(
  { anvil }: World,
  { funds }: ClusterChain,
): Promise<MinedTransaction> {
  return anvil.rpc<MinedTransaction>("eth_getTransactionByHash", [
    funds.recentTransactions()[0]?.hash,
  ]);
}

export function testBootKey(node: number): BootKey {
  return bootKey(`${node + 1}`.padStart(64, "b"));
}

export function testRegistration(node: number, instanceId: string): Registration {
  return {
    instanceId,
    bootKey: testBootKey(node),
    quoteHash: `0x${"9a".repeat(32)}`,
    endpoint: `http://127.0.0.1:${8081 + node}`,
    peerEndpoint: `127.0.0.1:${9081 + node}`,
  };
}
