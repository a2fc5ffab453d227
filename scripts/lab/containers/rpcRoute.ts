/**
 * Makes the proxy between nodes and chain reachable for containers. It listens on the host's
 * address on docker's bridge, which other machines cannot reach.
 */

import { docker } from "../../clusterAccess/docker/docker.ts";
import { describeError } from "../../lib/failure.ts";
import { type Endpoints, openEndpoints } from "../../local/network/endpoints.ts";
import { findGateway } from "./networks.ts";

const bridge = "bridge";
const probeTimeoutMs = 5_000;
const probeScript = `
  const { hostname, port } = new URL(process.argv[1]);
  setTimeout(() => process.exit(1), ${probeTimeoutMs});
  require("node:net").connect(port, hostname, () => process.exit(0)).on("error", () => process.exit(1));
`;

export type RpcRoute = {
  /** The proxy's endpoints, or `null` if containers cannot reach the proxy. */
  readonly endpoints: Endpoints | null;
  /** The human-readable reason why containers cannot reach the proxy. */
  readonly unavailableReason: string | null;
};

/**
 * @param chainUrl the chain's URL on the host
 * @param image any image with Node.js, from which the connection is tested
 */
export async function openRpcRoute(chainUrl: string, image: string): Promise<RpcRoute> {
  const gateway = await findGateway(bridge);
  if (gateway === null) return unavailable("docker's bridge has no address on this machine");
  try {
    const endpoints = await openEndpoints(() => [chainUrl], gateway);
    if (await isReachable(endpoints.nodeUrl(1), image))
      return { endpoints, unavailableReason: null };
    await endpoints.close();
    return unavailable(`containers cannot reach this machine at ${gateway}`);
  } catch (error) {
    return unavailable(`no proxy can listen on docker's bridge (${describeError(error)})`);
  }
}

function unavailable(unavailableReason: string): RpcRoute {
  return { endpoints: null, unavailableReason };
}

async function isReachable(url: string, image: string): Promise<boolean> {
  const args = ["run", "--rm", "--network", bridge, image, "node", "--eval", probeScript, url];
  return docker(args).then(
    () => true,
    () => false,
  );
}
