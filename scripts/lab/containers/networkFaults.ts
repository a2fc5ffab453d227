/** Faults that docker can cause on the links of containers, and why it can cause no more. */

import { ChangeError } from "../../lib/failure.ts";
import type { EnvironmentFaultRequest, FaultLabel } from "../../local/control/messages.ts";
import { cutOffMark } from "../../local/control/messages.ts";
import { nodeName } from "../../target/addresses.ts";
import { type ClusterContainers, meshName, type NodeContainer } from "../../target/docker/parts.ts";
import type { FaultInjector } from "../faultInjector.ts";
import type { FaultExtensions, Mesh } from "./extras.ts";
import { connect, disconnect } from "./networks.ts";

export type NetworkFaultsOptions = {
  readonly inspect: () => Promise<ClusterContainers>;
  readonly meshes: readonly Mesh[];
  readonly extras: Pick<FaultExtensions, "clocks" | "endpoints"> | null;
  readonly log: (line: string) => void;
};

type NetworkFaults = Pick<FaultInjector, "applyFault" | "clearFaults"> & {
  marksOn(node: NodeContainer): readonly FaultLabel[];
};

export function createContainerNetworkFaults({
  inspect,
  meshes,
  extras,
  log,
}: NetworkFaultsOptions): NetworkFaults {
  const { clocks = null, endpoints = null } = extras ?? {};

  /**
   * Takes these nodes off these networks, and puts all others back on theirs.
   *
   * @param stay whether nodes that are off already stay so
   */
  async function setDisconnected(
    disconnected: ReadonlyMap<Mesh, readonly number[]>,
    stay: boolean,
  ): Promise<void> {
    const { nodes } = await inspect();
    const changes = nodes.flatMap((node) =>
      meshes
        .filter(({ numbers }) => numbers.includes(node.number))
        .map(async (mesh) => {
          const isOn = node.addresses.has(mesh.network);
          const belongs = disconnected.get(mesh)?.includes(node.number) !== true;
          const holder = node.holder ?? node.name;
          if (isOn && !belongs) await disconnect(mesh.network, holder);
          if (!isOn && belongs && !stay) await connect(mesh.network, holder, meshName(node));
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
    async clearFaults() {
      await setDisconnected(new Map(), false);
      await clocks?.heal();
      endpoints?.heal();
      log("no link is cut");
    },
    marksOn({ number, addresses }) {
      const own = meshes.filter(({ numbers }) => numbers.includes(number));
      const isCutOff = !own.some(({ network }) => addresses.has(network));
      const others = [clocks, endpoints].flatMap((part) => part?.marksOn(number) ?? []);
      return [...(isCutOff ? [cutOffMark] : []), ...others];
    },
  };
}

type Cut = Pick<
  Extract<EnvironmentFaultRequest, { readonly kind: "partition" }>,
  "numbers" | "from"
>;

/**
 * The nodes that must leave a network so that no node of one side meets one of the other there: the
 * smaller side.
 *
 * @throws ChangeError if there are several, which would lose one another as well
 */
export function nodesToDisconnect(
  { numbers: all }: Pick<Mesh, "numbers">,
  cut: Cut,
): readonly number[] {
  const side = all.filter((number) => cut.numbers.includes(number));
  const others = all.filter((number) => cut.from?.includes(number) ?? !side.includes(number));
  const disconnected = side.length <= others.length ? side : others;
  if (disconnected.length <= 1) return disconnected;
  throw new ChangeError("docker takes single containers off their network; expected one node");
}

type UnsupportedFault = Exclude<EnvironmentFaultRequest["kind"], "partition"> | "one way";

const reasons: Readonly<Record<UnsupportedFault, string>> = {
  "one way": "docker cuts a network in both directions",
  slow: "docker can cut a network, and not slow it",
  lossy: "docker can cut a network, and not lose packets on it",
  reset: "docker can cut a network, and not reset connections on it",
  rpc: "there is no proxy between the containers and their chain",
  clock: "containers have the clock of their machine",
};

function unsupportedError(kind: UnsupportedFault): ChangeError {
  const reason = reasons[kind];
  return new ChangeError(
    `${reason}; \`npx dstack-cluster start --faults\` runs a cluster on which it works`,
  );
}
