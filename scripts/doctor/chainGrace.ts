/** Advises a longer `CHAIN_GRACE_MS` where apps would stop before an outage ends, or before `RPC_URLS` can change. */

import { z } from "zod";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import {
  chainGraceMsAdvised,
  chainGraceMsDefault,
  chainGraceMsMax,
} from "../../node/src/runtime/contract/chainGrace.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { readMembership } from "../deploymentState/membership.ts";
import type { NamedEndpoint } from "../diagnoses/deadlines.ts";
import { type Diagnosis, doubtful } from "../diagnoses/diagnosis.ts";
import { formatDuration } from "../lib/duration.ts";
import { readController } from "../verify/audit/readContractFacts.ts";
import { createNodeClient } from "../verify/node.ts";

type ChainGraceOptions = {
  /** The delay of the contract's owner; 0 if it has none. */
  readonly delayMs: number;
  /** The command that gives this cluster a value, such as `NAME=1`. */
  readonly formatCommand: (assignment: string) => string;
  readonly timeoutMs: number;
};

/** A member that has no view of the contract yet does not report its grace period, and does not match this. */
const statusSchema = z.object({
  chain: z.object({ ageMs: z.number(), graceMs: z.number() }),
});
/** The time to notice an outage, to schedule other endpoints, and to restart the members. */
const marginMs = 86_400_000;

export async function checkChainGrace(
  members: readonly NamedEndpoint[],
  { delayMs, formatCommand, timeoutMs }: ChainGraceOptions,
): Promise<readonly Diagnosis[]> {
  const fetches = members.map(async ({ member: { endpoint } }) => {
    const status = await createNodeClient(endpoint, timeoutMs).fetchJson(statusSchema, "/status");
    return status.kind === "none" ? [] : status.value.chain;
  });
  const reports = (await Promise.all(fetches)).flat();
  const shortestMs = Math.min(...reports.map(({ graceMs }) => graceMs));
  if (shortestMs > Math.max(chainGraceMsDefault, delayMs) || shortestMs >= chainGraceMsMax)
    return [];
  const advisedMs = Math.min(Math.max(chainGraceMsAdvised, delayMs + marginMs), chainGraceMsMax);
  const format = (ms: number) => formatDuration(ms / 1_000);
  const delay =
    delayMs < shortestMs
      ? ""
      : `, and a change of RPC_URLS waits ${format(delayMs)} for the timelock`;
  const command = formatCommand(`CHAIN_GRACE_MS=${advisedMs}`);
  return [
    doubtful(
      "chain grace",
      `apps lose their access after ${format(shortestMs)} without the chain${delay}`,
      `run \`${command}\`, which also lets a host hide a revocation at its member for ${format(advisedMs)}`,
    ),
  ];
}

/** @returns 0 unless a timelock owns the contract. @throws ChainError */
export async function readOwnerDelayMs(rpc: Endpoint, contract: Address): Promise<number> {
  const noEntries = { composeHashes: [], devices: [], osImages: [], wallets: [] };
  const { owner } = await readMembership(rpc, contract, noEntries);
  const controller = await readController(rpc, owner);
  return controller.kind === "timelock" ? controller.delaySeconds * 1_000 : 0;
}
