/**
 * Finds out whether a gateway has `max_connections_per_app`. No gateway reports that, so this opens connections to one
 * member until they are refused, and then closes them all. The gateway refuses only new connections, so the members'
 * channels stay open meanwhile.
 */
import { once } from "node:events";
import { connect, type TLSSocket } from "node:tls";
import type { MemberAddress } from "../deploy/cvms/memberAddresses.ts";
import { type Diagnosis, doubtful, healthy, unjudged } from "../diagnoses/diagnosis.ts";
import { describeError } from "../lib/failure.ts";
import { checkClientEndpoint } from "./members.ts";

/** Above the gateway's default of 2,000, and below the number at which a node closes idle connections. */
const probesMax = 2_100;
const batchSize = 30;

/** Checks one member behind each gateway, and one gateway at a time. */
export async function checkGatewayLimits(
  members: ReadonlyMap<string, MemberAddress>,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  // The test briefly keeps callers from a member, which only a healthy cluster can afford.
  for (const [name, { url }] of members) {
    const { result } = await checkClientEndpoint({ name, member: { endpoint: url } }, timeoutMs);
    if (result === "ill")
      return [unjudged("gateway limit", `${name} is unhealthy`, "fix that first")];
  }
  const byGateway = new Map([...members.values()].map(({ url }) => [getGateway(url), url]));
  const diagnoses: Diagnosis[] = [];
  for (const url of byGateway.values()) diagnoses.push(await probeGateway(url, timeoutMs));
  return diagnoses;
}

const getGateway = (url: string) => new URL(url).host.replace(/^[^.]*\./, "");

export async function probeGateway(url: string, timeoutMs: number): Promise<Diagnosis> {
  const check = `${getGateway(url)}: gateway limit`;
  const { hostname, port } = new URL(url);
  const sockets: TLSSocket[] = [];
  async function isAccepted(): Promise<boolean> {
    // Nothing is sent, so any certificate will do. The gateway counts a connection for as long as this side keeps it.
    const options = { servername: hostname, rejectUnauthorized: false, allowHalfOpen: true };
    const socket = connect({ host: hostname, port: Number(port || 443), ...options });
    sockets.push(socket.on("error", () => undefined));
    const handshake = once(socket, "secureConnect", { signal: AbortSignal.timeout(timeoutMs) });
    return await handshake.then(
      () => true,
      (error) => (error.code === "ECONNRESET" ? false : Promise.reject(error)),
    );
  }
  try {
    for (let count = 0; count < probesMax;) {
      const batch = await Promise.all(Array.from({ length: batchSize }, isAccepted));
      count += batch.filter(Boolean).length;
      if (batch.includes(true)) continue;
      const found = `it refused connections to a member after ${count} more, so anyone can cut the members off`;
      return doubtful(check, found, "ask its operator for max_connections_per_app = 0");
    }
    return healthy(check, `it has no limit below ${probesMax} connections to a member`);
  } catch (error) {
    return unjudged(
      check,
      describeError(error),
      "check this machine's network and its limit on open files",
    );
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}
