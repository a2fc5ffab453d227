/**
 * `adapter --may-join`. Every member relays by default, so only a new member can be one more mixnode. The adapter adds
 * it to the local cluster with the command `join`.
 */
import { execFile } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { findRecord } from "../../../../clusterAccess/find.ts";
import { UsageError } from "../../../../lib/command.ts";
import { describeError } from "../../../../lib/failure.ts";
import { refuse } from "../fields.ts";
import type { Adapter } from "../writes.ts";

/** Starts a node, and resolves with its wallet as soon as it has one. The node becomes a member some seconds later. */
export type Joiner = (region: unknown) => Promise<string>;

const main = fileURLToPath(new URL("../../../../main.ts", import.meta.url));
const pollIntervalMs = 100;

/** @throws UsageError unless the adapter's cluster is the one in the data directory */
export function createJoiner({ jobContext: { market }, options, log }: Adapter): Joiner {
  if (findRecord(options)?.deployment?.contract.toLowerCase() !== market.contract.toLowerCase()) {
    const expected = `expected the cluster that \`start\` runs in ${options.dataDir}`;
    throw new UsageError(`--may-join cannot add nodes to this cluster: ${expected}`);
  }
  const listWallets = () => findRecord(options)?.nodes.flatMap(({ wallet }) => wallet ?? []) ?? [];
  let isJoining = false;

  return async (region) => {
    if (isJoining) refuse(409, "join.busy", "a node is still joining: try again when it serves");
    const known = listWallets();
    const findWallet = () => listWallets().find((wallet) => !known.includes(wallet));
    isJoining = true;
    const joined = runJoin(options.dataDir).finally(() => {
      isJoining = false;
    });
    joined
      .then(async () => {
        const body = { member: findWallet(), region };
        await market.call("POST /api/v1/privacy/relays", { body });
        log(`${body.member} has joined, and relays`);
      })
      .catch((error: unknown) => log(`the mixnode was not deployed: ${describeError(error)}`));
    for (;;) {
      // A refusal of `join` ends the wait.
      const hasJoined = await Promise.race([joined.then(() => true), pause(pollIntervalMs, false)]);
      const wallet = findWallet();
      if (wallet !== undefined) return wallet;
      if (hasJoined) refuse(409, "join.failed", "the new node has left the cluster again");
    }
  };
}

async function runJoin(dataDir: string): Promise<void> {
  await promisify(execFile)(process.execPath, [main, "join", "--data-dir", dataDir]).catch(
    ({ stderr, message }) => refuse(409, "join.failed", `\`join\`: ${stderr?.trim() || message}`),
  );
}
