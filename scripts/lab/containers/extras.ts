/** What a test adds to a Compose cluster to inject faults. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { NodeContainer } from "../../clusterAccess/docker/clusterContainers.ts";
import type { Clocks } from "../../local/network/clocks.ts";
import type { Endpoints } from "../../local/network/endpoints.ts";

/** A Docker network that connects only these nodes. */
export type Mesh = {
  /** Docker's name for it. */
  readonly network: string;
  readonly numbers: readonly number[];
};

/** What a cluster that was started for fault injection has in addition to `compose/cluster.yaml`. */
export type FaultExtensions = {
  /** The networks for peer traffic between nodes. */
  readonly meshes: readonly Mesh[];
  /** The chain's RPC endpoint, as reached from the host. */
  readonly rpc: Endpoint;
  readonly clocks: Clocks;
  /** `null`: there is no proxy between nodes and chain. */
  readonly endpoints: Endpoints | null;
  /** Called for a clone that has ended, before its container is removed. */
  readonly onCloneExit: (clone: NodeContainer) => Promise<void>;
};
