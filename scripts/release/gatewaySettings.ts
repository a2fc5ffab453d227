/**
 * The parts of app-compose.json that ask dstack's gateway for PROXY headers and for health checks. They follow from the
 * node's variables, so that node and gateway cannot disagree.
 *
 * Both are off by default, because older versions of dstack fail with them. Before 0.5.9, guests and gateways ignore
 * `port_policy`, so the node would wait for headers that never come. Before 0.6, hosts and guests refuse manifest
 * version 3, which `requirements` needs.
 *
 * @see https://github.com/Dstack-TEE/dstack, docs/app-health-checks.md and `PortPolicy` in dstack-types
 */

import { z } from "zod";
import type { Config } from "../../node/src/config/config.ts";
import { createNetworkMatcher } from "../../node/src/runtime/network/addresses.ts";
import { withMount } from "./templateEdits.ts";

type Values = Readonly<Record<string, string>>;

/** `pp` asks for PROXY headers. With `restrict_mode`, the gateway forwards only the listed ports. */
export const portPolicySchema = z.strictObject({
  ports: z.array(z.strictObject({ port: z.int(), pp: z.boolean() })),
  restrict_mode: z.boolean(),
});

export type PortPolicy = z.infer<typeof portPolicySchema>;

/** The compose file mounts its directory at the same path, so that the guest agent can read it. */
const healthFile = "/run/health/status";
/** The client port and the member port, as the compose file publishes them. */
export const proxiedPorts = [8080, 8181];
/** The gateway ends TLS for a name without a port, and forwards it to port 80. The other number is `PUBLIC_PORT`. */
export const publicPort = { published: 80, target: 8079 } as const;
/** Programs inside a CVM connect from the loopback, or from one of Docker's default networks. */
const localAddresses = [
  "127.0.0.1",
  ...Array.from({ length: 15 }, (_, nth) => `172.${17 + nth}.0.1`),
  ...Array.from({ length: 16 }, (_, nth) => `192.168.${16 * nth}.1`),
];

/** The node's published ports, without `FRONT_PORTS`. */
export function listNodePorts(values: Values): readonly number[] {
  return opensPublicPort(values) ? [publicPort.published, ...proxiedPorts] : proxiedPorts;
}

export function opensPublicPort({ PUBLIC_ROUTES = "", SITES = "" }: Values): boolean {
  return PUBLIC_ROUTES !== "" || SITES !== "";
}

/** The fields to add to app-compose.json; none unless the values ask for them. */
export function buildGatewaySettings(values: Values): Readonly<Record<string, unknown>> {
  const { PROXY_PROTOCOL_FROM: proxies = "", HEALTH_FILE: file = "" } = values;
  const ports = listNodePorts(values).map((port) => ({ port, pp: true }));
  const requirements = { health_check: true, health_status_file: file };
  return {
    ...(proxies === "" ? {} : { port_policy: { ports, restrict_mode: false } }),
    ...(file === "" ? {} : { manifest_version: "3", requirements }),
  };
}

/**
 * Whether a policy forwards the node's ports, and adds PROXY headers to the same ports as the release. A release closes
 * no port, so such a policy exposes nothing more.
 */
export function isCompatiblePortPolicy(measured: unknown, release: unknown): boolean {
  const policy = portPolicySchema.safeParse(measured).data;
  if (policy === undefined) return false;
  const listProxied = ({ ports = [] }: Partial<PortPolicy> = {}) =>
    ports
      .flatMap(({ port, pp }) => (pp ? port : []))
      .toSorted()
      .join();
  const listed = new Set(policy.ports.map(({ port }) => port));
  return (
    listed.size === policy.ports.length &&
    (!policy.restrict_mode || proxiedPorts.every((port) => listed.has(port))) &&
    listProxied(policy) === listProxied(portPolicySchema.safeParse(release).data)
  );
}

/** Uncomments the mount of the health file's directory, if the values name that file. */
export function withHealthMount(composeFile: string, { HEALTH_FILE: file = "" }: Values): string {
  return file === "" ? composeFile : withMount(composeFile, "/run/health");
}

/** Lists the values that a node accepts, but that are wrong inside a CVM; one sentence each. */
export function findGatewayProblems(
  config: Pick<Config, "healthFile" | "proxyProtocolFrom">,
): readonly string[] {
  const problems: string[] = [];
  if (config.healthFile !== null && config.healthFile !== healthFile) {
    problems.push(`HEALTH_FILE: expected ${healthFile}, where the guest agent can read it`);
  }
  const local = localAddresses.find(createNetworkMatcher(config.proxyProtocolFrom));
  if (local !== undefined) {
    problems.push(
      `PROXY_PROTOCOL_FROM: includes ${local}, so programs in the CVM could name any client; expected only the gateway's network, such as 10.0.0.0/8`,
    );
  }
  return problems;
}
