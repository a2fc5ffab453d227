/**
 * Shared ports: a program next to this node reaches a port next to any member at `NETWORK.SLOT:PORT`.
 *
 * A stream enters and exits at loopback addresses. So only programs in the node's own network namespace reach these
 * addresses, and no DNS lookup is needed, which matters because a host controls both the network and the DNS.
 */
import { readFile, rm } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import type { MemberId } from "../../consensus/state/ids.ts";
import { writeDurably } from "../../lib/durableFile.ts";
import type { Rejections } from "../rejections.ts";
import { createStreamListeners } from "./streamListeners.ts";
import type { Streams } from "./streams.ts";

export type SharedPortsOptions = {
  readonly ports: readonly {
    readonly name: string;
    readonly port: number;
    readonly targetPort: number;
    readonly addsSlot: boolean;
  }[];
  /** The first three octets of the addresses on which shared ports listen. */
  readonly network: string;
  /** Path of a file from which programs can read this member's slot and names; null for none. */
  readonly file: string | null;
  readonly self: MemberId;
  readonly members: () => readonly { readonly id: MemberId; readonly slot: number }[];
  readonly streams: Streams;
  readonly logFailure: Rejections["logFailure"];
  readonly signal: AbortSignal;
};

const pollIntervalMs = 500;
const slotCount = 256;

/** Resolves once the signal has aborted, and the listeners are closed. */
export async function sharePorts(options: SharedPortsOptions): Promise<void> {
  const { ports, network, file, self, members, streams, logFailure, signal } = options;
  const ownSlot = () => members().find(({ id }) => id === self)?.slot;
  for (const { name, port, targetPort, addsSlot } of ports) {
    streams.offer(`${name}:${port}`, () => {
      const slot = ownSlot();
      if (slot === undefined) return null;
      return { host: "127.0.0.1", port: targetPort + (addsSlot ? slot : 0) };
    });
  }
  const entrances = createStreamListeners(streams, logFailure);
  /** null until the file is written or removed: an earlier process may have left a file with another slot. */
  let slotInFile: number | undefined | null = null;
  while (!signal.aborted) {
    // Listen only for reachable members: clients with a list of hosts try the next host if a connection is refused, but
    // not after a reset.
    const reachable = members().filter(({ id }) => streams.reaches(id));
    await entrances.set(
      reachable.flatMap(({ id, slot }) =>
        ports.map(({ name, port }) => ({
          host: `${network}.${slot}`,
          port,
          name: `${name}:${port}`,
          routes: () => [{ member: id, target: "" }],
        })),
      ),
    );
    const slot = ownSlot();
    try {
      if (file !== null && slot !== slotInFile) await writeSlotFile(file, slot, options);
      slotInFile = slot;
    } catch (error) {
      logFailure("writing SHARED_PORTS_FILE", file ?? "", String(error));
    }
    await pause(pollIntervalMs, undefined, { signal }).catch(() => undefined);
  }
  await entrances.set([]);
}

async function writeSlotFile(
  file: string,
  slot: number | undefined,
  { ports, network }: SharedPortsOptions,
): Promise<void> {
  if (slot === undefined) return await rm(file, { force: true });
  const hosts = await readFile("/etc/hosts", "utf8").catch(() => "");
  const names = ports.map(({ name }) => name);
  await writeDurably(file, formatMemberVariables({ names, network, slot, hosts }), {
    mode: 0o644,
  });
}

/**
 * Formats shell variables. A program gets a host name only if `hosts` lists that name for every slot, and gets the
 * address otherwise. The program announces its name to its peers, and a name that is missing from `hosts` would be
 * resolved by the host's DNS.
 */
export function formatMemberVariables(member: {
  readonly names: readonly string[];
  readonly network: string;
  readonly slot: number;
  readonly hosts: string;
}): string {
  const { names, network, slot, hosts } = member;
  const hostsEntries = new Set(
    hosts.split("\n").flatMap((line) => {
      const [address, ...hostNames] = line.replace(/#.*/, "").trim().split(/\s+/);
      return hostNames.map((hostName) => `${address} ${hostName}`);
    }),
  );
  const slots = Array.from({ length: slotCount }, (_, slotNumber) => slotNumber);
  const lines = [...new Set(names)].map((name) => {
    const resolves = slots.every((slotNumber) =>
      hostsEntries.has(`${network}.${slotNumber} ${name}${slotNumber}.cluster`),
    );
    const host = resolves ? `${name}${slot}.cluster` : `${network}.${slot}`;
    return `${name.toUpperCase().replaceAll("-", "_")}_HOST=${host}\n`;
  });
  return `MEMBER_SLOT=${slot}\nMEMBER_ADDRESS=${network}.${slot}\n${lines.join("")}`;
}
