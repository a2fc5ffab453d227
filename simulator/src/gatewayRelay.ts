/**
 * How dstack's gateway forwards, counts and ends one connection. The simulator's gateway and the rehearsal's share it.
 *
 * The gateway passes each direction's close on, and then waits for the other direction. So a connection that the CVM has
 * closed counts until the caller closes too, or until a timeout. A reset from either side ends it at once.
 */
import { connect, type Socket } from "node:net";

export type GatewayLimits = {
  /** Every connection ends after this time, however busy it is. */
  readonly totalMs: number;
  readonly idleMs: number;
  /** `max_connections_per_app`. It limits the sum over the instances that a name leads to. 0: no limit. */
  readonly connectionsMax: number;
};

export type Target = {
  /** A port on this machine. */
  readonly port: number;
  /** The callers of the target's instance, on all its ports and under all its names. */
  readonly callers: Set<Socket>;
  readonly sendsProxyHeader: boolean;
};

/** Copies the bytes and the closes in both directions. */
export type Bridge = (caller: Socket, upstream: Socket, target: Target) => void;

export const gatewayHost = "127.0.0.1";
/** The defaults of `gateway.toml`. */
export const gatewayLimits = {
  totalMs: 5 * 3_600_000,
  idleMs: 600_000,
  connectionsMax: 2_000,
  healthMs: 5_000,
};
/** For the gateway's listeners. */
export const socketOptions = { noDelay: true, allowHalfOpen: true };

/** The targets race, and the first to accept gets the caller. */
export function relay(
  caller: Socket,
  targets: readonly Target[],
  limits: GatewayLimits,
  bridge: Bridge = bridgeDirectly,
): void {
  const disconnect = () => void caller.destroy();
  caller.on("error", disconnect);
  if (targets.length === 0 || isFull(targets, limits)) {
    disconnect();
    return;
  }
  const header = encodeProxyHeader(caller);
  const attempts = new Map<Socket, Target>();
  const lifetimeTimer = setTimeout(disconnect, limits.totalMs);
  function dropAttempts(): void {
    for (const upstream of attempts.keys()) upstream.destroy();
    for (const { callers } of targets) callers.delete(caller);
    attempts.clear();
  }
  caller.setTimeout(limits.idleMs, disconnect).once("close", () => {
    clearTimeout(lifetimeTimer);
    dropAttempts();
  });
  for (const target of targets) {
    const upstream = connect({ host: gatewayHost, port: target.port, ...socketOptions });
    attempts.set(upstream, target);
    target.callers.add(caller);
    upstream.on("error", () => {
      if (attempts.delete(upstream) && attempts.size === 0) disconnect();
    });
    upstream.once("connect", () => {
      attempts.delete(upstream);
      dropAttempts();
      target.callers.add(caller);
      if (target.sendsProxyHeader) upstream.write(header);
      bridge(caller, upstream, target);
    });
  }
}

export function bridgeDirectly(caller: Socket, upstream: Socket): void {
  upstream.on("error", () => caller.destroy());
  // After a clean close, the last bytes may still wait to be written.
  caller.once("close", () =>
    upstream.writableEnded ? upstream.destroySoon() : upstream.destroy(),
  );
  caller.pipe(upstream).pipe(caller);
}

function isFull(targets: readonly Target[], { connectionsMax }: GatewayLimits): boolean {
  const instances = [...new Set(targets.map(({ callers }) => callers))];
  const count = instances.reduce((sum, { size }) => sum + size, 0);
  return connectionsMax > 0 && count >= connectionsMax;
}

/** Version 2, for TCP over IPv4, since the gateway listens only on an IPv4 address. */
function encodeProxyHeader(client: Socket): Buffer {
  const { remoteAddress = gatewayHost, remotePort = 0, localPort = 0 } = client;
  const addresses = `${remoteAddress}.${gatewayHost}`.split(".").map(Number);
  const ports = Buffer.alloc(4);
  ports.writeUInt16BE(remotePort, 0);
  ports.writeUInt16BE(localPort, 2);
  const signature = Buffer.from("\r\n\r\n\0\r\nQUIT\n");
  return Buffer.concat([signature, Buffer.of(0x21, 0x11, 0, 12, ...addresses), ports]);
}
