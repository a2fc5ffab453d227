/** The network faults that Docker can inject between containers, and the reasons why other faults are unsupported. */

import { nodeName } from "../../clusterAccess/addresses.ts";
import {
  type ClusterContainers,
  getPeerHostName,
  type NodeContainer,
} from "../../clusterAccess/docker/clusterContainers.ts";
import { ChangeError } from "../../lib/failure.ts";
import type { EnvironmentFaultRequest, FaultLabel } from "../../local/control/messages.ts";
import { cutOffLabel } from "../../local/control/messages.ts";
import type { FaultInjector } from "../faultInjector.ts";
import type { FaultExtensions, Mesh } from "./extras.ts";
import { connect, disconnect } from "./networks.ts";

export type NetworkFaultsOptions = {
  readonly inspect: () => Promise<ClusterContainers>;
  readonly meshes: readonly Mesh[];
  readonly extras: Pick<FaultExtensions, "clocks" | "endpoints"> | null;
  readonly log: (line: string) => void;
};

type NetworkFaults = Pick<FaultInjector, "applyFault" | "setProvider" | "clearFaults"> & {
  listFaultLabels(node: NodeContainer): readonly FaultLabel[];
};

export function createContainerNetworkFaults({
  inspect,
  meshes,
  extras,
  log,
}: NetworkFaultsOptions): NetworkFaults {
  const { clocks = null, endpoints = null } = extras ?? {};

  /**
   * Disconnects the given nodes from the given networks, and reconnects all other nodes.
   *
   * @param keepEarlierCuts whether nodes that are already disconnected stay disconnected
   */
  async function setDisconnected(
    disconnected: ReadonlyMap<Mesh, readonly number[]>,
    keepEarlierCuts: boolean,
  ): Promise<void> {
    const { nodes } = await inspect();
    const changes = nodes.flatMap((node) =>
      meshes
        .filter(({ numbers }) => numbers.includes(node.number))
        .map(async (mesh) => {
          const isConnected = node.addresses.has(mesh.network);
          const shouldBeConnected = disconnected.get(mesh)?.includes(node.number) !== true;
          const networkOwner = node.networkOwner ?? node.name;
          if (isConnected && !shouldBeConnected) await disconnect(mesh.network, networkOwner);
          if (!isConnected && shouldBeConnected && !keepEarlierCuts)
            await connect(mesh.network, networkOwner, getPeerHostName(node));
        }),
    );
    await Promise.all(changes);
  }

  return {
    async applyFault(request) {
      const { kind, numbers } = request;
      const names = numbers.map(nodeName).join(", ");
      if (kind === "partition" && !request.oneWay) {
        const disconnected = new Map(
          meshes.map((mesh) => [mesh, nodesToDisconnect(mesh, request)]),
        );
        await setDisconnected(disconnected, request.stay === true);
        log(`${names} cut off from ${request.from?.map(nodeName).join(", ") ?? "the others"}`);
      } else if (kind === "clock" && clocks !== null) {
        for (const number of numbers) await clocks.set(number, request.offMs);
      } else if (kind === "rpc" && endpoints !== null) {
        for (const number of numbers) endpoints.set(number, request.behaviour, request.nth);
      } else {
        throw unsupportedError(kind === "partition" ? "one way" : kind);
      }
    },
    async setProvider() {
      throw new ChangeError(
        "a cluster of containers reads the chain without RPC providers; expected one that was started with " +
          "`npx dstack-cluster start --production`",
      );
    },
    async clearFaults() {
      await setDisconnected(new Map(), false);
      await clocks?.heal();
      endpoints?.heal();
      log("no link is cut");
    },
    listFaultLabels({ number, addresses }) {
      const nodeMeshes = meshes.filter(({ numbers }) => numbers.includes(number));
      const isCutOff = !nodeMeshes.some(({ network }) => addresses.has(network));
      const otherLabels = [clocks, endpoints].flatMap((part) => part?.listLabels(number) ?? []);
      return [...(isCutOff ? [cutOffLabel] : []), ...otherLabels];
    },
  };
}

type Cut = Pick<
  Extract<EnvironmentFaultRequest, { readonly kind: "partition" }>,
  "numbers" | "from"
>;

/**
 * Returns the nodes to disconnect from a network so that the two sides of a partition cannot reach each other on it.
 * These are the nodes of the smaller side.
 *
 * @throws ChangeError if that side has several nodes, because they would also be cut off from each other
 */
export function nodesToDisconnect(
  { numbers: all }: Pick<Mesh, "numbers">,
  cut: Cut,
): readonly number[] {
  const side = all.filter((number) => cut.numbers.includes(number));
  const otherSide = all.filter((number) => cut.from?.includes(number) ?? !side.includes(number));
  const disconnected = side.length <= otherSide.length ? side : otherSide;
  if (disconnected.length <= 1) return disconnected;
  throw new ChangeError(
    "Docker can only disconnect one container at a time from the others; expected one node",
  );
}

type UnsupportedFault = Exclude<EnvironmentFaultRequest["kind"], "partition"> | "one way";

const reasons: Readonly<Record<UnsupportedFault, string>> = {
  "one way": "Docker can only cut a network in both directions",
  slow: "Docker can cut a network, but cannot slow it down",
  lossy: "Docker can cut a network, but cannot drop packets on it",
  reset: "Docker can cut a network, but cannot reset connections on it",
  rpc: "there is no proxy between the containers and their chain",
  clock: "containers share their host's clock",
};

function unsupportedError(kind: UnsupportedFault): ChangeError {
  const reason = reasons[kind];
  return new ChangeError(
    `${reason}; \`npx dstack-cluster start --faults\` runs a cluster that supports this fault`,
  );
}
