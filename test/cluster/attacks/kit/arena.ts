/** A cluster of three nodes. Their hosts control all their connections, and do as they like. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { memberId } from "../../../../node/src/consensus/state/ids.ts";
import type { BootProof } from "../../../../node/src/runtime/attestation.ts";
import type { Block } from "../../../../node/src/runtime/ports.ts";
import { localRpcUrl } from "../../../../scripts/clusterAccess/addresses.ts";
import { guestSocket } from "../../../../scripts/clusterAccess/layout.ts";
import {
  findBasePort,
  getNodePorts,
  getPccsPort,
} from "../../../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../../../scripts/clusterAccess/record.ts";
import type { Command } from "../../../../scripts/lib/child.ts";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../../scripts/local/launch.ts";
import {
  type Counter,
  getJson,
  increment,
  leaderSeenBy,
  type Status,
} from "../../../support/clients.ts";
import {
  type Attacker,
  type Contract,
  createBoot,
  encodeHello,
  greet,
  type PeerConnection,
  type Prover,
} from "./attacker.ts";
import { createChainClient } from "./contract.ts";
import { type Host, startHost } from "./host.ts";
import { patience } from "./patience.ts";
import { observeNode, type Witness } from "./witness.ts";

type Environment = Readonly<Record<string, string>>;
export type Row = { readonly slot: number; readonly endpoint: string; readonly bootKey: string };
export type Arena = Awaited<ReturnType<typeof startArena>>;

const positions = [0, 1, 2] as const;
/** Frequent checkpoints, and enough patience that a busy machine does not cause a change of leader. */
const defaultEnvironment = {
  CHECKPOINT_MS: "500",
  SUSPECT_AFTER_MS: "3000",
  CALL_MS_MAX: "4000",
};

export async function startArena(variables: Environment = {}) {
  const nodeEnvironment = { ...defaultEnvironment, ...variables };
  const basePort = await findBasePort(3);
  const dataDir = await mkdtemp(join(tmpdir(), "dstack-cluster-"));
  const peerPort = (position: number) => getNodePorts(basePort, position + 1).peer;
  const pccsUrl = `http://127.0.0.1:${getPccsPort(basePort)}`;
  const upstream = { rpcUrl: localRpcUrl(basePort), pccsUrl };
  const hosts = await Promise.all(
    positions.map((position) => startHost({ ...upstream, peerPort: peerPort(position) })),
  );
  const overrides = new Map<number, Environment>();
  const commands = new Map<number, Command>();
  const reports: string[] = [];
  const adaptNode = (number: number, command: Command): Command => {
    const { environment } = hosts[number - 1] ?? {};
    const env = { ...command.env, ...environment, ...overrides.get(number - 1) };
    commands.set(number - 1, { ...command, env });
    return { ...command, env };
  };
  const options = { dataDir, nodeCount: 3, basePort, nodeEnvironment, adaptNode };
  const cluster = await startCluster({ ...options, report: (line) => reports.push(line) });
  const views = createViews(cluster);
  return {
    ...views,
    cluster,
    reports,
    peerPort,
    /** Dials a member with the attacker's key, and shows it the attacker's proof. */
    greet: (
      position: number,
      { identity, proof }: Attacker,
      claimed: Partial<Contract> = {},
    ): PeerConnection =>
      greet(peerPort(position), identity, encodeHello({ ...views.of, ...claimed }, proof)),
    chain: createChainClient(cluster.rpcUrl, cluster.deployment.contract),
    /** The command that last started its process. */
    commandOf: (position: number): Command => commands.get(position) ?? expect.unreachable(),
    hostOf: (position: number): Host => hosts[position] ?? expect.unreachable(),
    /** Overrides the launcher's environment from the next start on. */
    override(position: number, environment: Environment): void {
      overrides.set(position, environment);
    },
    /** Restarts the node on the same disk, and does not wait until it serves. */
    async restartWith(position: number, environment: Environment): Promise<void> {
      await cluster.kill(position, "SIGKILL");
      overrides.set(position, environment);
      await cluster.restart(position);
    },
    async stop(): Promise<void> {
      await cluster.stop();
      await Promise.all(hosts.map((host) => host.stop()));
      await rm(dataDir, { recursive: true, force: true });
    },
  };
}

function createViews(cluster: Cluster) {
  const node = (position: number) => cluster.nodes[position] ?? expect.unreachable();
  const url = (position: number): string => node(position).url;
  const status = (position: number) => getJson<Status>(`${url(position)}/status`);
  const { chainId, contract } = cluster.deployment;
  const of: Contract = { chainId, contract: contract.toLowerCase() };
  const { rpcUrl } = cluster;

  async function leader(): Promise<number> {
    const endpoint = await leaderSeenBy(url(0));
    return cluster.nodes.findIndex((one) => one.url === endpoint);
  }

  return {
    of,
    url,
    status,
    leader,
    /** Returns the two followers. */
    async followers(): Promise<readonly [number, number]> {
      const leading = await leader();
      const [first = 1, second = 2] = positions.filter((position) => position !== leading);
      return [first, second];
    },
    witness: (position: number): Promise<Witness> => observeNode(node(position)),
    members: (position: number) => getJson<readonly Row[]>(`${url(position)}/members`),
    /** The counter as this member has applied it. */
    counterAt: (position: number) => getJson<Counter>(`${url(position)}/counter?consistency=local`),
    mandate: async () => (await status(0)).mandate,
    agentOf: (position: number) =>
      guestSocket(readRecord(cluster.layout.record)?.socketDir ?? "", node(position).name),
    /** A member's proof, which it shows to everyone. */
    async proofOf(position: number): Promise<BootProof> {
      const attestation = await getJson<BootProof>(`${url(position)}/attestation`);
      const { wallet, bootKey, tlsKey, blockNumber, blockHash, quote, eventLog } = attestation;
      const { signature, keyProof } = attestation;
      const claimed = { bootKey, tlsKey, blockNumber, blockHash };
      const fields = { ...claimed, quote, eventLog, signature, keyProof };
      return { wallet: memberId(wallet), ...fields };
    },
    /** A boot with its own key, and this enclave's proof for it. */
    bootOf: (enclave: Prover, block?: Block): Promise<Attacker> =>
      createBoot(enclave, { of, rpcUrl, ...(block === undefined ? {} : { block }) }),
    /** Each of the three accepts an increment, in this mandate: no leader was replaced. */
    async goesOn(mandate: number): Promise<void> {
      for (const position of positions) await increment(url(position));
      expect((await status(0)).mandate).toBe(mandate);
    },
    /** After a change of leader or members, each of the three accepts an increment again. */
    async recovers(): Promise<void> {
      const acceptsIncrement = (position: number) =>
        increment(url(position)).then(
          () => true,
          () => false,
        );
      for (const position of positions) {
        await expect.poll(() => acceptsIncrement(position), patience).toBe(true);
      }
    },
  };
}
