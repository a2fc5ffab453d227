/** Reads the variables that say which ports the members share. */

export type SharedPort = {
  readonly name: string;
  /** The port on which the node listens for local programs. */
  readonly port: number;
  /** Where the program listens on 127.0.0.1. */
  readonly targetPort: number;
  /** Whether the member's slot is added to `targetPort`, so that several members can run on one machine. */
  readonly addsSlot: boolean;
};

export const sharedPortsMax = 16;
const slotMax = 255;

/** A name must end in a letter, because host names are formed by appending the slot number to it. */
const sharedPortPattern =
  /^([a-z](?:[a-z0-9-]{0,38}[a-z])?):([0-9]{1,5})(?:=([0-9]{1,5})(\+slot)?)?$/;

export function readSharedPorts(value: string): readonly SharedPort[] | undefined {
  const entries = value.split(",");
  const ports = entries.flatMap((entry) => {
    const [, name, port, target = port, slotSuffix] = sharedPortPattern.exec(entry.trim()) ?? [];
    const addsSlot = slotSuffix !== undefined;
    const usedPorts = [Number(port), Number(target), Number(target) + (addsSlot ? slotMax : 0)];
    if (name === undefined || !usedPorts.every(isPort)) return [];
    return { name, port: Number(port), targetPort: Number(target), addsSlot };
  });
  const arePortsUnique = new Set(ports.map(({ port }) => port)).size === entries.length;
  return arePortsUnique && ports.length <= sharedPortsMax ? ports : undefined;
}

/** Refuses 127.0.0, where a shared port would forward to itself. */
export function readLoopbackNetwork(value: string): string | undefined {
  const [, ...numbers] = /^127\.(0|[1-9][0-9]{0,2})\.(0|[1-9][0-9]{0,2})$/.exec(value) ?? [];
  const isValid = numbers.length > 0 && numbers.every((number) => Number(number) <= 255);
  return isValid && !["127.0.0", "127.255.255"].includes(value) ? value : undefined;
}

export const frontPortsMax = 100;

export function readPortRange(value: string): { first: number; last: number } | undefined {
  const [, from, to = from] = /^([0-9]{1,5})(?:-([0-9]{1,5}))?$/.exec(value) ?? [];
  const [first, last] = [Number(from), Number(to)];
  const isValid = isPort(first) && isPort(last) && last >= first && last - first < frontPortsMax;
  return isValid ? { first, last } : undefined;
}

export function hasStreams(config: {
  readonly sharedPorts: readonly SharedPort[];
  readonly frontPorts: object | null;
}): boolean {
  return config.sharedPorts.length > 0 || config.frontPorts !== null;
}

function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}
