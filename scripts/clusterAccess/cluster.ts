/** A cluster that runs on this machine, as commands see it. `find.ts` decides which cluster a command applies to. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Layout } from "./layout.ts";

export type LocalCluster = ProcessCluster | ComposeCluster;

type LocalClusterBase = {
  /** The nodes' URLs. */
  readonly members: readonly string[];
  /** @param timeoutMs the timeout for each response */
  readonly openChain: (timeoutMs: number) => Endpoint;
  /** The membership contract, in lower case. Rejects with a ChangeError if it is not deployed yet. */
  readonly readContract: () => Promise<string>;
};

/** A cluster that `npm start` runs as processes. */
export type ProcessCluster = LocalClusterBase & {
  readonly kind: "processes";
  readonly layout: Layout;
};

/** A cluster that `docker compose up` runs as containers. */
export type ComposeCluster = LocalClusterBase & {
  readonly kind: "compose";
  readonly project: string;
  /** Reads the root certificate, in PEM format, that the cluster's nodes trust instead of Intel's. */
  readonly readRoot: () => Promise<Buffer>;
};

/** @param target a node's URL, or a contract's address in lower case */
export async function belongsTo(cluster: LocalCluster, target: string): Promise<boolean> {
  if (target.startsWith("0x")) return target === (await cluster.readContract().catch(() => null));
  const origin = URL.parse(target)?.origin.replace("//localhost:", "//127.0.0.1:");
  return cluster.members.some((member) => member === origin);
}
