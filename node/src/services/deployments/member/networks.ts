/**
 * The networks of a member's workloads. Containers on them cannot reach each other. On the closed network they cannot
 * reach the outside either, because replies would not find their way back. But packets do get out, to a host that may
 * read and answer them. This is necessary, because an engine publishes no ports on a fully internal network.
 */
import { type Engine, EngineError } from "./engine.ts";

export type Networks = {
  /** @returns the network's name, once it exists @throws EngineError if it would not isolate */
  forWorkload(needs: { readonly egress: boolean }): Promise<string>;
  /** Removes the networks that no container uses any more. */
  removeUnused(): Promise<void>;
};

type Network = {
  readonly Name: string;
  readonly Options?: Readonly<Record<string, string>> | null;
};

const bridge = "com.docker.network.bridge";
const exists = 409;

/** @param node part of the networks' names @param label by which this member finds its own */
export function networksOf(engine: Engine, node: string, label: string): Networks {
  const name = (egress: boolean) => `dstack-cluster-${node}-${egress ? "open" : "closed"}`;
  return {
    async forWorkload({ egress }) {
      const Name = name(egress);
      const Options = {
        [`${bridge}.enable_icc`]: "false",
        [`${bridge}.enable_ip_masquerade`]: String(egress),
      };
      const [key = "", value = ""] = label.split("=");
      const body = { Name, Driver: "bridge", Options, Labels: { [key]: value } };
      const query = { filters: JSON.stringify({ label: [label] }) };
      const find = async () => {
        const all = await engine.json<readonly Network[]>("GET", "/networks", { query });
        return all.find((network) => network.Name === Name);
      };
      let network = await find();
      if (network === undefined) {
        await engine.json("POST", "/networks/create", { body }).catch(unless(exists));
        network = await find();
      }
      // An engine may leave out options that it does not know.
      for (const [option, wanted] of Object.entries(Options)) {
        if (network?.Options?.[option] === wanted) continue;
        const problem = `the engine has no network ${Name} with ${option}=${wanted}`;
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
        await engine.json("DELETE", `/networks/${Id}`).catch(unless(403, 404, 409));
      }
    },
  };
}

/** For `catch`: turns errors with these statuses into null. */
export function unless(...statuses: readonly number[]): (error: unknown) => null {
  return (error) => {
    if (error instanceof EngineError && statuses.includes(error.status)) return null;
    throw error;
  };
}
