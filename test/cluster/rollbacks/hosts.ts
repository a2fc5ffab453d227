/** The hosts of all three members act together: they copy disks, pause processes, start clones and route connections. */
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, expect, onTestFinished } from "vitest";
import { type Command, run } from "../../../scripts/lib/child.ts";
import { useCluster } from "../../support/cluster.ts";
import { freePort } from "../../support/processes.ts";
import { type PeerProxy, startPeerProxy } from "../attacks/kit/peerProxy.ts";

const positions = [0, 1, 2] as const;
const recursive = { recursive: true };

type Relays = { readonly clients: PeerProxy; readonly peers: PeerProxy };

/** @param nodeEnvironment is read at each start of a member */
export function useHosts(nodeEnvironment: Readonly<Record<string, string>>) {
  const relays: Relays[] = [];
  const commands: Command[] = [];
  afterAll(() =>
    Promise.all(relays.flatMap(({ clients, peers }) => [clients.stop(), peers.stop()])),
  );
  const cluster = useCluster(async () => {
    const startRelay = () => startPeerProxy({ kind: "relay", port: 0 });
    for (const position of positions)
      relays[position] = { clients: await startRelay(), peers: await startRelay() };
    return { production: true, nodeEnvironment, adaptNode };
  });
  const getDisk = (position: number) => cluster.nodes[position]?.dataDir ?? expect.unreachable();
  const getCopy = (name: string, position: number) =>
    join(cluster.layout.dataDir, "copies", `${name}${position}`);

  function adaptNode(number: number, command: Command): Command {
    const { clients, peers } = relays[number - 1] ?? expect.unreachable();
    const endpoints = { ENDPOINT: `https://${clients.endpoint}`, PEER_ENDPOINT: peers.endpoint };
    const adapted = { ...command, env: { ...command.env, ...endpoints } };
    commands[number - 1] = adapted;
    routeTo(adapted, number - 1);
    return adapted;
  }

  function routeTo({ env }: Command, position: number): void {
    const { HTTP_PORT, PEER_PORT } = env ?? {};
    relays[position]?.clients.behave({ kind: "relay", port: Number(HTTP_PORT) });
    relays[position]?.peers.behave({ kind: "relay", port: Number(PEER_PORT) });
  }

  async function signalAll(signal: NodeJS.Signals): Promise<void> {
    await Promise.all(positions.map((position) => cluster.kill(position, signal)));
  }

  async function startClone(name: string, position: number) {
    const original = commands[position] ?? expect.unreachable();
    const env = {
      ...original.env,
      DATA_DIR: getCopy(name, position),
      HTTP_PORT: `${await freePort()}`,
      PEER_PORT: `${await freePort()}`,
      PUBLIC_PORT: `${await freePort()}`,
    };
    const command = { ...original, env, logFile: cluster.layout.log(`clone${position + 1}`) };
    const clone = await run(command);
    onTestFinished(() => clone.signal("SIGKILL"));
    routeTo(command, position);
    return clone;
  }

  return {
    cluster,
    listEndpoints: () => relays.map(({ clients }) => `https://${clients.endpoint}`),
    signalAll,
    /** The members must be paused or killed. */
    async copyDisks(name: string): Promise<void> {
      for (const position of positions)
        await cp(getDisk(position), getCopy(name, position), recursive);
    },
    /** Starts the killed members, each on its disk from the named copy. */
    async startFrom(names: readonly string[]): Promise<void> {
      for (const [position, name] of names.entries()) {
        await rm(getDisk(position), recursive);
        await cp(getCopy(name, position), getDisk(position), recursive);
      }
      await Promise.all(names.map((_, position) => cluster.restart(position)));
    },
    /** Clones run on the named copy, and get all connections, until `action` ends. */
    async withClones(name: string, action: () => Promise<void>): Promise<void> {
      const clones = await Promise.all(positions.map((position) => startClone(name, position)));
      await action();
      for (const clone of clones) clone.signal("SIGKILL");
      await Promise.all(clones.map(({ exited }) => exited));
      commands.forEach(routeTo);
    },
  };
}
