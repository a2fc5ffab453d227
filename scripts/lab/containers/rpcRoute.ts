/**
 * Makes the proxy between nodes and chain reachable for containers. It listens on the host's
 * address on docker's bridge, which other machines cannot reach.
 */
import { reasonOf } from "../../lib/failure.ts";
import { type Endpoints, openEndpoints } from "../../local/network/endpoints.ts";
import { docker } from "../../target/docker/docker.ts";
import { gatewayOf } from "./networks.ts";

const bridge = "bridge";
const reachedWithinMs = 5_000;
const probe = `
  const { hostname, port } = new URL(process.argv[1]);
  setTimeout(() => process.exit(1), ${reachedWithinMs});
  require("node:net").connect(port, hostname, () => process.exit(0)).on("error", () => process.exit(1));
`;

export type RpcRoute = {
  /** `null` if containers cannot reach it. */
  readonly endpoints: Endpoints | null;
  /** Why they cannot, for people. */
  readonly lacking: string | null;
};

/**
 * @param chainUrl the chain's URL on the host
 * @param image any with Node.js, to test the connection from
 */
export async function openRpcRoute(chainUrl: string, image: string): Promise<RpcRoute> {
  const gateway = await gatewayOf(bridge);
  if (gateway === null) return without("docker's bridge has no address on this machine");
  try {
    const endpoints = await openEndpoints(() => chainUrl, gateway);
    if (await isReached(endpoints.urlOf(1), image)) return { endpoints, lacking: null };
    await endpoints.close();
    return without(`containers cannot reach this machine at ${gateway}`);
  } catch (error) {
    return without(`no proxy can listen on docker's bridge (${reasonOf(error)})`);
  }
}

function without(lacking: string): RpcRoute {
  return { endpoints: null, lacking };
}

async function isReached(url: string, image: string): Promise<boolean> {
  const args = ["run", "--rm", "--network", bridge, image, "node", "--eval", probe, url];
  return docker(args).then(
    () => true,
    () => false,
  );
}
