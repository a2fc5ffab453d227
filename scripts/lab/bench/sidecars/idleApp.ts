/** An app that holds a lease and a watch on one connection, and whose sidecar gets the image's health check. */
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { connect as connectTcp } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { host } from "../../../clusterAccess/ports.ts";
import { prefixBytes, withPrefix } from "../load/etcd/frames.ts";
import { paths } from "../load/etcd/operations.ts";

export type IdleApp = { isConnected: boolean; lostConnections: number; lostLeases: number };

/** The default of a session in etcd's Go client, which renews it after a third of that time. */
const ttlSeconds = 60;
export const renewEveryMs = (ttlSeconds * 1_000) / 3;
const reconnectAfterMs = 200;
const probeEveryMs = 10_000;
const keepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";
const watchRequest = encode(
  schema.watchRequest,
  create(schema.watchRequest, {
    create_request: create(schema.watchCreateRequest, { key: toBytes("configuration") }),
  }),
);

/** It runs until the process ends. */
export function startIdleApp(port: number): Readonly<IdleApp> {
  const app = { isConnected: false, lostConnections: 0, lostLeases: 0 };
  let renewal: Uint8Array | null = null;

  /** Ends with the connection, either stream or the lease. */
  async function hold(session: ClientHttp2Session, signal: AbortSignal): Promise<void> {
    renewal ??= await grantLease(session, signal);
    const watch = openCall(session, paths.watch).once("end", () => session.destroy());
    watch.write(withPrefix(watchRequest));
    const [created] = await once(watch, "data", { signal });
    if (decode(schema.watchResponse, created.subarray(prefixBytes)).canceled) return;
    const renewals = openCall(session, keepAlivePath).once("end", () => session.destroy());
    for (;;) {
      renewals.write(withPrefix(renewal));
      const [bytes] = await once(renewals, "data", { signal });
      if (decode(schema.leaseKeepAliveResponse, bytes.subarray(prefixBytes)).TTL <= 0) break;
      app.isConnected = true;
      await pause(renewEveryMs, undefined, { signal });
    }
    app.lostLeases += 1;
    renewal = null;
  }

  async function keepConnected(): Promise<never> {
    for (; ; await pause(reconnectAfterMs)) {
      const closed = new AbortController();
      const session = connect(`http://${host}:${port}`);
      session.on("error", () => undefined).once("close", () => closed.abort());
      await hold(session, closed.signal).catch(() => undefined);
      session.destroy();
      if (app.isConnected) app.lostConnections += 1;
      app.isConnected = false;
    }
  }

  void keepConnected();
  setInterval(probe, probeEveryMs, port);
  return app;
}

/** @returns the request that renews it */
async function grantLease(session: ClientHttp2Session, signal: AbortSignal): Promise<Uint8Array> {
  const request = encode(
    schema.leaseGrantRequest,
    create(schema.leaseGrantRequest, { TTL: ttlSeconds }),
  );
  const pieces = await openCall(session, paths.grant).end(withPrefix(request)).toArray({ signal });
  if (pieces.length === 0) throw new Error("the lease was refused");
  const { ID } = decode(schema.leaseGrantResponse, Buffer.concat(pieces).subarray(prefixBytes));
  return encode(schema.leaseKeepAliveRequest, { ID });
}

function openCall(session: ClientHttp2Session, path: string) {
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  return session.request(headers).on("error", () => session.destroy());
}

/** The request of compose/connect-health.sh. */
function probe(port: number): void {
  const socket = connectTcp(port, host).on("error", () => undefined);
  socket
    .resume()
    .write("GET /readyz?reported HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
}
