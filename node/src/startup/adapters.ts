/**
 * The parts of a node that a test may replace. They are an argument of `startNode`, and `runNode.ts` always passes
 * `realAdapters`. No variable or file selects them, because a host could then choose what counts as Intel's root.
 */
import { openChain } from "../chain/chain.ts";
import { startHttp } from "../http/server.ts";
import { openJournal } from "../storage/journal.ts";
import { isIntelRoot } from "../tee/quote/intelRoot.ts";
import { createVerifierProcess } from "../tee/quote/verifierProcess.ts";
import { openPeers } from "../transport/peers.ts";

export const realAdapters = {
  openChain,
  openJournal,
  openPeers,
  startHttp,
  createVerifierProcess,
  isIntelRoot,
} as const;

export type Adapters = typeof realAdapters;
