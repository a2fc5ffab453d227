/**
 * The networks of a member's workloads. Containers on these networks cannot reach each other.
 *
 * On the closed network, containers cannot connect to the outside either, because their packets are not masqueraded, so
 * replies cannot be routed back. The packets do leave the machine, however, and the host may read and answer them. This
 * is unavoidable, because an engine publishes no ports on a fully internal network.
 *
 * From the closed network, an engine drops connections to ports that other containers publish, which includes the
 * fronts of a node that runs in a container. It allows such connections only from networks with NAT. So replicas that
 * use other deployments are on a third, "linked" network. Its packets are translated to a dummy source address, so
 * again no reply comes back.
 *
 * Each Compose project has one more network, and only there do containers reach each other. It is internal, and the
 * machine has no address on it, so no packet leaves it.
 *
 * An engine resolves a container's `hostname` for all containers on its networks, and prefers networks that are not
 * internal. On a shared network, `hostname: db` would so hide the `db` of every project behind an unreachable address.
 * Replicas with a `hostname` therefore share these networks only with replicas of the same `hostname`.
 */
import { hash } from "node:crypto";
import type { Template } from "../spec.ts";
import { type Engine, EngineError } from "./engine.ts";

export type Networks = {
  /**
   * @returns the network's name, once the network exists
   * @throws EngineError if the network would not isolate workloads
   */
  ensureNetwork(template: Pick<Template, "egress" | "uses" | "hostname">): Promise<string>;
  /** Like `ensureNetwork`, for the network of a Compose project. */
  ensureProjectNetwork(project: string): Promise<string>;
  /**
   * Keeps all networks while `start` runs. To an engine, a network is unused until a container on it has started.
   */
  withNetworks<Result>(start: () => Promise<Result>): Promise<Result>;
  /** Removes the networks that no container uses any more. */
  removeUnused(): Promise<void>;
};

type Network = {
  readonly Name: string;
  readonly Options?: Readonly<Record<string, string>> | null;
};

const bridge = "com.docker.network.bridge";
const conflictStatus = 409;
/**
 * The IPv4 dummy address (RFC 7600), which is never a destination. The documentation ranges are unsuitable, because
 * some sandboxes use them.
 */
const dummyAddress = "192.0.0.8";

/**
 * @param nodeId the node's id, which becomes part of the networks' names
 * @param label the label by which this member finds its own networks
 */
export function createNetworks(engine: Engine, nodeId: string, label: string): Networks {
  /** Changes run one after the other, so that a removal never overtakes a creation. */
  let lastChange: Promise<unknown> = Promise.resolve();
  function enqueue<Result>(change: () => Promise<Result>): Promise<Result> {
    const result = lastChange.then(change);
    lastChange = result.catch(() => undefined);
    return result;
  }
  let [userCount, isRemovalDue] = [0, false];

  function removeUnused(): Promise<void> {
    return enqueue(async () => {
      isRemovalDue = userCount > 0;
      if (!isRemovalDue) await removeDangling(engine, label);
    });
  }

  return {
    ensureNetwork({ egress, uses = [], hostname }) {
      const isolatedKind = uses.length > 0 ? "linked" : "closed";
      const kind = egress ? "open" : isolatedKind;
      const Options = {
        [`${bridge}.enable_icc`]: "false",
        [`${bridge}.enable_ip_masquerade`]: String(kind !== "closed"),
        ...(kind === "linked" && { "com.docker.network.host_ipv4": dummyAddress }),
      };
      // An engine may enable IPv6 by default, and would give IPv6 packets the machine's real address.
      const ipv6Options = kind === "linked" && { EnableIPv6: false };
      const suffix = hostname === undefined ? "" : `-${hash("sha256", hostname).slice(0, 16)}`;
      const Name = `dstack-cluster-${nodeId}-${kind}${suffix}`;
      const settings = { Name, Options, ...ipv6Options };
      return enqueue(() => createIfMissing(engine, label, settings));
    },
    ensureProjectNetwork(project) {
      const settings = {
        Name: `dstack-cluster-${nodeId}-project-${project}`,
        Options: { [`${bridge}.inhibit_ipv4`]: "true" },
        Internal: true,
        EnableIPv6: false,
      };
      return enqueue(() => createIfMissing(engine, label, settings));
    },
    async withNetworks(start) {
      userCount += 1;
      try {
        return await start();
      } finally {
        userCount -= 1;
        // If this fails, the next removal of a container tries again.
        if (isRemovalDue) void removeUnused().catch(() => undefined);
      }
    },
    removeUnused,
  };
}

async function createIfMissing(
  engine: Engine,
  label: string,
  settings: { readonly Name: string; readonly Options: Readonly<Record<string, string>> },
): Promise<string> {
  const { Name, Options } = settings;
  const [key = "", value = ""] = label.split("=");
  const body = { ...settings, Driver: "bridge", Labels: { [key]: value } };
  const query = { filters: JSON.stringify({ label: [label] }) };
  const findNetwork = async () => {
    const networks = await engine.json<readonly Network[]>("GET", "/networks", { query });
    return networks.find((network) => network.Name === Name);
  };
  let network = await findNetwork();
  if (network === undefined) {
    await engine.json("POST", "/networks/create", { body }).catch(ignoreStatus(conflictStatus));
    network = await findNetwork();
  }
  // An engine may leave out options that it does not know.
  for (const [option, expected] of Object.entries(Options)) {
    if (network?.Options?.[option] === expected) continue;
    const problem = `the engine has no network ${Name} with ${option}=${expected}`;
    throw new EngineError(0, `${problem}; that option is required to isolate workloads`);
  }
  return Name;
}

async function removeDangling(engine: Engine, label: string): Promise<void> {
  const query = { filters: JSON.stringify({ label: [label], dangling: ["true"] }) };
  const unused = await engine.json<readonly { readonly Id: string }[]>("GET", "/networks", {
    query,
  });
  // If a container has joined meanwhile, the engine refuses, and the network stays.
  for (const { Id } of unused) {
    await engine.json("DELETE", `/networks/${Id}`).catch(ignoreStatus(403, 404, 409));
  }
}

/** For `catch`: turns errors with these statuses into null. */
export function ignoreStatus(...statuses: readonly number[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof EngineError && statuses.includes(error.status)) return null;
    throw error;
  };
}
