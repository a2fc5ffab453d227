/** The options of `createNodeApi`, which it passes on to its parts. */

import type { Attestation } from "../api/evidence.ts";
import type { NodeApi } from "../nodeApi.ts";
import type { NodeState } from "../nodeState.ts";
import type { Count } from "../ports.ts";
import type { RecentRefusals } from "./monitorRefusals.ts";

export type NodeApiOptions = {
  readonly nodeState: NodeState;
  readonly nowMs: () => number;
  readonly callMsMax: number;
  readonly etcdVersion: string;
  /** Writes are refused while the view of the chain is older than this; null for no limit. */
  readonly chainLagMsMax: number | null;
  readonly attest: (nonce: string | null) => Promise<Attestation>;
  readonly admit: NodeApi["admit"];
  readonly appSecret: NodeApi["appSecret"];
  readonly metrics: () => Promise<string>;
  readonly count: Count;
  readonly loopDelayMs: () => number | null;
  readonly listRefusals?: () => readonly RecentRefusals[];
};
