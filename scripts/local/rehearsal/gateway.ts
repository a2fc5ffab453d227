/**
 * dstack's gateways, for all domains on one port. The server name `ID-PORT.DOMAIN` leads to a port of a CVM. The id is an
 * instance's or an app's. With `s` after the port, TLS passes through. Otherwise the gateway ends it, and the default port is 80.
 * The suffix `g`, for HTTP/2, is not simulated.
 */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type SecureContext, TLSSocket } from "node:tls";
import { z } from "zod";
import { watchHealth } from "../../../simulator/src/gatewayHealth.ts";
import {
  type Bridge,
  bridgeDirectly,
  type GatewayLimits,
  gatewayLimits,
  relay,
  socketOptions,
  type Target,
} from "../../../simulator/src/gatewayRelay.ts";
import { host } from "../../clusterAccess/ports.ts";
import type { Link } from "../network/link.ts";
import { pipe } from "../network/pipe.ts";

export type Registration = {
  readonly instanceId: string;
  readonly appId: string;
  readonly domain: string;
  readonly appCompose: string;
  /** The ports on this machine, by the ports that the CVM publishes. */
  readonly ports: ReadonlyMap<number, number>;
  /** Where the node writes the file that app-compose.json may name. */
  readonly healthFile: string;
};

export type Gateway = {
  readonly port: number;
  /** The PEM certificate of the authority behind all domains' certificates. */
  readonly ca: string;
  register(registration: Registration): Promise<void>;
  deregister(instanceId: string): void;
  /** The limits for connections from now on. */
  setLimits(limits: Partial<GatewayLimits>): void;
  countConnections(instanceId: string): number;
  /** Ends the connections of this domain's gateway, and refuses new ones. */
  stop(domain: string): void;
  start(domain: string): void;
  /** Stops it for good, as when its machine dies. */
  lose(domain: string): void;
  isDown(domain: string): boolean;
  close(): void;
};

/** @returns the links to and from the CVM's port, or null if no fault can affect this connection */
export type FindLinks = (client: Socket, port: number) => readonly [Link, Link] | null;

type Instance = Omit<Registration, "healthFile"> & {
  readonly healthFile: string | null;
  readonly policy: z.infer<typeof settingsSchema>["port_policy"];
};

type Destination = {
  readonly id: string;
  readonly port: number;
  readonly endsTls: boolean;
  readonly domain: string;
};

const settingsSchema = z.object({
  port_policy: z
    .object({
      ports: z.array(z.object({ port: z.int(), pp: z.boolean().optional() })).default([]),
      restrict_mode: z.boolean().optional(),
    })
    .nullish(),
  requirements: z.object({ health_check: z.boolean().optional() }).nullish(),
});

/** `connect_top_n`: how many of an app's instances race for a connection. */
const candidatesMax = 3;

export async function startGateway(findLinks: FindLinks): Promise<Gateway> {
  // Loaded only now, because the library for certificates is slow to load.
  const { createGatewayAuthority } = await import("../../../simulator/src/gatewayCertificates.ts");
  const authority = await createGatewayAuthority();
  const contexts = new Map<string, SecureContext>();
  const instances = createRegistry();
  const outages = new Map<string, "stopped" | "lost">();
  /** With each caller's domain, once that is known. */
  const sockets = new Map<Socket, string | null>();
  let limits: GatewayLimits = gatewayLimits;

  const bridge: Bridge = (caller, upstream, { port }) => {
    const links = findLinks(caller, port);
    if (links === null) return bridgeDirectly(caller, upstream);
    pipe(caller, upstream, links[0]);
    pipe(upstream, caller, links[1]);
    caller.resume();
  };

  function route(caller: Socket, hello: Buffer): void {
    const destination = parseDestination(hello);
    const secureContext = contexts.get(destination?.domain ?? "");
    const targets = destination && instances.listTargets(destination);
    if (!destination || !secureContext || !targets || outages.has(destination.domain)) {
      caller.destroy();
      return;
    }
    sockets.set(caller, destination.domain);
    caller.pause().unshift(hello);
    if (destination.endsTls)
      endTls(caller, secureContext, (socket) => relay(socket, targets, limits, bridge));
    else relay(caller, targets, limits, bridge);
  }

  function takeDown(domain: string, outage: "stopped" | "lost"): void {
    if (outages.get(domain) !== "lost") outages.set(domain, outage);
    for (const [socket, itsDomain] of sockets) if (itsDomain === domain) socket.destroy();
  }

  const server = createServer(socketOptions, (caller) => {
    const hangUp = () => caller.destroy();
    sockets.set(caller, null);
    caller.on("error", hangUp).once("close", () => sockets.delete(caller));
    caller.once("end", hangUp).once("data", (hello: Buffer) => {
      route(caller.off("end", hangUp), hello);
    });
  });
  await once(server.listen(0, host), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    ca: authority.pem,
    async register(registration) {
      const { domain } = registration;
      if (!contexts.has(domain)) contexts.set(domain, await authority.createContext(domain));
      instances.add(registration);
    },
    deregister: instances.remove,
    setLimits(changes) {
      limits = { ...limits, ...changes };
    },
    countConnections: (instanceId) => instances.getCallers(instanceId).size,
    stop: (domain) => takeDown(domain, "stopped"),
    lose: (domain) => takeDown(domain, "lost"),
    start(domain) {
      if (outages.get(domain) === "stopped") outages.delete(domain);
    },
    isDown: (domain) => outages.has(domain),
    close() {
      server.close();
      instances.close();
      for (const socket of sockets.keys()) socket.destroy();
    },
  };
}

/** The handshake comes first. So if the gateway is full, or no instance accepts, the caller gets an empty response. */
function endTls(
  caller: Socket,
  secureContext: SecureContext,
  forward: (socket: Socket) => void,
): void {
  const socket = new TLSSocket(caller, { isServer: true, secureContext });
  socket.on("error", () => socket.destroy());
  // The handshake's last message is sent only after this event.
  socket.once("secure", () => setImmediate(() => socket.destroyed || forward(socket)));
}

function createRegistry() {
  const instances = new Map<string, Instance>();
  /** An instance's count outlasts its restart. */
  const callers = new Map<string, Set<Socket>>();
  const health = watchHealth(() => [...instances.values()], gatewayLimits.healthMs);

  function getCallers(instanceId: string): Set<Socket> {
    return callers.getOrInsertComputed(instanceId, () => new Set());
  }

  function listCandidates({ id, domain }: Destination): readonly Instance[] {
    const registered = [...instances.values()].filter((instance) => instance.domain === domain);
    const named = registered.filter(({ instanceId }) => instanceId === id);
    if (named.length > 0) return named;
    const eligible = health.selectEligible(registered.filter(({ appId }) => appId === id));
    const chosen = eligible.slice(-candidatesMax);
    // On the loopback, the first to be dialled would win every race.
    const first = Math.floor(Math.random() * chosen.length);
    return [...chosen.slice(first), ...chosen.slice(0, first)];
  }

  return {
    getCallers,
    add({ healthFile, ...registration }: Registration): void {
      const settings = settingsSchema.parse(JSON.parse(registration.appCompose));
      instances.set(registration.instanceId, {
        ...registration,
        healthFile: settings.requirements?.health_check ? healthFile : null,
        policy: settings.port_policy,
      });
    },
    remove: (instanceId: string) => void instances.delete(instanceId),
    /** @returns null if the name is unknown, or the policies forbid the port */
    listTargets(destination: Destination): readonly Target[] | null {
      const findRule = ({ policy }: Instance) =>
        policy?.ports.find(({ port }) => port === destination.port);
      const allowed = listCandidates(destination).filter(
        (instance) => !instance.policy?.restrict_mode || findRule(instance) !== undefined,
      );
      if (allowed.length === 0) return null;
      return allowed.flatMap((instance) => {
        const port = instance.ports.get(destination.port);
        const sendsProxyHeader = findRule(instance)?.pp ?? false;
        return port === undefined
          ? []
          : { port, callers: getCallers(instance.instanceId), sendsProxyHeader };
      });
    },
    close: health.stop,
  };
}

/** The server name is not encrypted, and on the loopback the whole first message arrives at once. */
function parseDestination(hello: Buffer): Destination | null {
  const [, id, port = "", suffix, domain] =
    /([0-9a-f]{40})(?:-(\d*)(s?))?\.((?:[a-z0-9-]+\.)+localhost)/.exec(hello.toString("latin1")) ??
    [];
  if (id === undefined || domain === undefined) return null;
  const endsTls = suffix !== "s";
  const defaultPort = endsTls ? 80 : 443;
  return { id, port: port === "" ? defaultPort : Number(port), endsTls, domain };
}
