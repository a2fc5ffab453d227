/**
 * The networks of a member's workloads. Containers on them cannot reach each other. On the closed network they cannot
 * reach the outside either, because replies would not find their way back. But packets do get out, to a host that may
 * read and answer them. This is necessary, because an engine publishes no ports on a fully internal network.
 *
 * From the closed network, an engine drops connections to ports that other containers publish, and so to the fronts of
 * a node in a container. It lets them pass only on networks whose addresses it translates. So replicas that use others
 * are on a third network, whose packets leave with an address that is not the machine's: again no reply comes back.
 */
import type { Template } from "../spec.ts";
import { type Engine, EngineError } from "./engine.ts";

export type Networks = {
  /** @returns the network's name, once it exists @throws EngineError if it would not isolate */
  forWorkload(needs: Pick<Template, "egress" | "uses">): Promise<string>;
  /** Removes the networks that no container uses any more. */
  removeUnused(): Promise<void>;
};

type Network = {
  readonly Name: string;
  readonly Options?: Readonly<Record<string, string>> | null;
};

const bridge = "com.docker.network.bridge";
const conflictStatus = 409;
/** IPv4's dummy address (RFC 7600), which is never a destination. Sandboxes do use the ranges for examples. */
const dummyAddress = "192.0.0.8";

/** @param node part of the networks' names @param label by which this member finds its own */
export function createNetworks(engine: Engine, node: string, label: string): Networks {
  return {
    async forWorkload({ egress, uses = [] }) {
      const closed = uses.length > 0 ? "linked" : "closed";
      const kind = egress ? "open" : closed;
      const Name = `dstack-cluster-${node}-${kind}`;
      const Options = {
        [`${bridge}.enable_icc`]: "false",
        [`${bridge}.enable_ip_masquerade`]: String(kind !== "closed"),
        ...(kind === "linked" && { "com.docker.network.host_ipv4": dummyAddress }),
      };
      const [key = "", value = ""] = label.split("=");
      // An engine may turn IPv6 on by default, and would give those packets the machine's own address.
      const families = kind === "linked" && { EnableIPv6: false };
      const body = { Name, Driver: "bridge", Options, Labels: { [key]: value }, ...families };
      const query = { filters: JSON.stringify({ label: [label] }) };
      const find = async () => {
        const all = await engine.json<readonly Network[]>("GET", "/networks", { query });
        return all.find((network) => network.Name === Name);
      };
      let network = await find();
      if (network === undefined) {
        await engine.json("POST", "/networks/create", { body }).catch(ignoreStatus(conflictStatus));
        network = await find();
      }
      // An engine may leave out options that it does not know.
      for (const [option, expected] of Object.entries(Options)) {
        if (network?.Options?.[option] === expected) continue;
        const problem = `the engine has no network ${Name} with ${option}=${expected}`;
        throw new EngineError(0, `${problem}; expected that, to isolate workloads`);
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
