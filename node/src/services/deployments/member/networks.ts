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
 */
import type { Template } from "../spec.ts";
import { type Engine, EngineError } from "./engine.ts";

export type Networks = {
  /**
   * @returns the network's name, once the network exists
   * @throws EngineError if the network would not isolate workloads
   */
  ensureNetwork(template: Pick<Template, "egress" | "uses">): Promise<string>;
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
  return {
    async ensureNetwork({ egress, uses = [] }) {
      const isolatedKind = uses.length > 0 ? "linked" : "closed";
      const kind = egress ? "open" : isolatedKind;
      const Name = `dstack-cluster-${nodeId}-${kind}`;
      const Options = {
        [`${bridge}.enable_icc`]: "false",
        [`${bridge}.enable_ip_masquerade`]: String(kind !== "closed"),
        ...(kind === "linked" && { "com.docker.network.host_ipv4": dummyAddress }),
      };
      const [key = "", value = ""] = label.split("=");
      // An engine may enable IPv6 by default, and would give IPv6 packets the machine's real address.
      const ipv6Options = kind === "linked" && { EnableIPv6: false };
      const body = { Name, Driver: "bridge", Options, Labels: { [key]: value }, ...ipv6Options };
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
    },
    async removeUnused() {
      const query = { filters: JSON.stringify({ label: [label], dangling: ["true"] }) };
      const unused = await engine.json<readonly { readonly Id: string }[]>("GET", "/networks", {
        query,
      });
      // If a container has joined meanwhile, the engine refuses, and the network stays.
      for (const { Id } of unused) {
        await engine.json("DELETE", `/networks/${Id}`).catch(ignoreStatus(403, 404, 409));
      }
    },
  };
}

/** For `catch`: turns errors with these statuses into null. */
export function ignoreStatus(...statuses: readonly number[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof EngineError && statuses.includes(error.status)) return null;
    throw error;
  };
}
