/**
 * Shared ports: a program beside this node reaches a port beside any member at `NETWORK.SLOT:PORT`.
 *
 * Entrances and exits are loopback addresses. So only programs in the node's own network namespace reach them, and no
 * resolver is asked for them: a host runs both the network and the DNS.
 */
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import type { MemberId } from "../../consensus/state/ids.ts";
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
  /** The first three numbers of the entrances' addresses. */
  readonly network: string;
  /** Tells programs this member's slot and names; null for none. */
  readonly file: string | null;
  readonly self: MemberId;
  readonly members: () => readonly { readonly id: MemberId; readonly slot: number }[];
  readonly streams: Streams;
  readonly failed: Rejections["failed"];
  readonly signal: AbortSignal;
};

const pollIntervalMs = 500;
const slotCount = 256;

/** Resolves once the signal has aborted, and the entrances are closed. */
export async function sharePorts(options: SharedPortsOptions): Promise<void> {
  const { ports, network, file, self, members, streams, failed, signal } = options;
  const ownSlot = () => members().find(({ id }) => id === self)?.slot;
  for (const { name, port, targetPort, addsSlot } of ports) {
    streams.offer(`${name}:${port}`, () => {
      const slot = ownSlot();
      if (slot === undefined) return null;
      return { host: "127.0.0.1", port: targetPort + (addsSlot ? slot : 0) };
    });
  }
  const entrances = createStreamListeners(streams, failed);
  /** null until the file is written or removed: an earlier process may have left one with another slot. */
  let slotInFile: number | undefined | null = null;
  while (!signal.aborted) {
    // Clients with a list of hosts try the next one if a connection is refused, but not after a reset.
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
      failed("writing SHARED_PORTS_FILE", file ?? "", String(error));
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
  await writeFile(`${file}.new`, formatMemberVariables({ names, network, slot, hosts }), {
    mode: 0o644,
  });
  await rename(`${file}.new`, file);
}

/**
 * Lines for a shell. A program gets a name only if `hosts` has it for every slot, and the address otherwise. It will
 * tell the others that name, and any that is missing there would be asked of the host's DNS.
 */
export function formatMemberVariables(member: {
  readonly names: readonly string[];
  readonly network: string;
  readonly slot: number;
  readonly hosts: string;
}): string {
  const { names, network, slot, hosts } = member;
  const known = new Set(
    hosts.split("\n").flatMap((line) => {
      const [address, ...hostNames] = line.replace(/#.*/, "").trim().split(/\s+/);
      return hostNames.map((hostName) => `${address} ${hostName}`);
    }),
  );
  const slots = Array.from({ length: slotCount }, (_, each) => each);
  const lines = [...new Set(names)].map((name) => {
    const resolves = slots.every((each) => known.has(`${network}.${each} ${name}${each}.cluster`));
    const host = resolves ? `${name}${slot}.cluster` : `${network}.${slot}`;
    return `${name.toUpperCase().replaceAll("-", "_")}_HOST=${host}\n`;
  });
  return `MEMBER_SLOT=${slot}\nMEMBER_ADDRESS=${network}.${slot}\n${lines.join("")}`;
}
