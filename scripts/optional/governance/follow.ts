/** Makes a cluster's members follow the events of its governance contracts, and waits until they do. */
import { isDeepStrictEqual } from "node:util";
import { RefusedError, type ServiceClient } from "../../../node/client/index.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { eventsByTopic } from "../../../node/src/services/events/abi.ts";
import type { events } from "../../../node/src/services/events/index.ts";
import type { Domain } from "../../../node/src/services/typedCall.ts";
import { openClient } from "../../clusterAccess/client.ts";
import { findChain, findMembers } from "../../clusterAccess/find.ts";
import { fetchDomain } from "../../clusterAccess/identify.ts";
import { confirm } from "../../deploy/transactions/confirm.ts";
import { hasCode } from "../../deploy/transactions/sendSteps.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { setProgress } from "../../lib/progress.ts";
import { createViemActions } from "../../lib/viem.ts";
import { pollUntil } from "../../lib/wait.ts";
import { findDevelopmentGovernance, readGovernanceAddresses } from "../contracts/governance.ts";
import type { JobsOptions } from "../jobs/open.ts";
import { isLegacyGovernance } from "./readView.ts";
import { findJobBookSource, type Source, sources, toEventSource } from "./sources.ts";
import type { FollowOptions } from "./tasks.ts";

const callMsMax = 30_000;
/** Members delete the events of the previous contracts before they follow new ones. */
const deletionTimeoutMs = 60_000;
/** Members read the chain from its first block on. */
const catchUpTimeoutMs = 120_000;
type NamedSource = { readonly name: Source; readonly source: ReturnType<typeof toEventSource> };
type Call = ServiceClient<typeof events>["call"];

/** @throws UsageError if the cluster is on another chain; Error if the members do not follow the contracts in time */
export async function followGovernance(
  options: JobsOptions,
  { governance: chosen, replace }: FollowOptions,
): Promise<Result> {
  const { token, contract = null } = options;
  const members = await findMembers(options);
  const cluster = await fetchDomain(members, contract);
  const rpc = await findChain(options, callMsMax);
  await requireSameChain(cluster, rpc);
  const governance = chosen ?? (await findDevelopmentGovernance(rpc, cluster.contract));
  const addresses = await readGovernanceAddresses(rpc, governance);
  const { call } = openClient(members, token).service<typeof events>();

  const isLegacy = await isLegacyGovernance({ rpc, addresses });
  const wantedSources = sources.map((name) => ({
    name,
    source: toEventSource(addresses, name, isLegacy),
  }));
  const conflictingSources = await findConflictingSources(wantedSources, call);
  if (conflictingSources.length > 0 && !replace) {
    const list = conflictingSources.map(({ name, address }) => `${name} ${address}`).join(", ");
    const question = `The cluster follows ${list}. Follow ${governance} in their place?`;
    if (!(await confirm(question, "--replace, to follow this one in the place of another"))) {
      const text = "Nothing was changed.";
      return { exitCode: exitCodes.failure, document: { governance }, text };
    }
  }
  for (const { name } of conflictingSources) await removeSource(name, call);
  for (const { name, source } of wantedSources) {
    await call("PUT /api/v1/events/sources/:name", { params: { name }, body: source });
  }
  await followJobBook(cluster, rpc, call);
  await requireFollowed(governance, call);
  const text = `The cluster follows ${governance}. To put a contract under its control, transfer ownership to its timelock, ${addresses.timelock}.`;
  return { exitCode: exitCodes.success, document: { governance, ...addresses }, text };
}

/**
 * Members read events from their own RPC endpoints, so they would never see the events of contracts on another chain.
 */
async function requireSameChain({ chainId, contract }: Domain, rpc: Endpoint): Promise<void> {
  const actualChainId = await createViemActions(rpc).getChainId();
  if (actualChainId !== chainId) {
    throw new UsageError(
      `${rpc.name} is on chain ${actualChainId}: expected the cluster's, ${chainId}`,
    );
  }
  if (await hasCode(rpc, contract as `0x${string}`)) return;
  throw new UsageError(
    `${rpc.name} does not have the cluster's contract, ${contract}: expected the cluster's own chain`,
  );
}

/**
 * Votes set the job book's fee, so members have to follow the job book now. Without governance, they follow it only
 * from the cluster's first job on.
 */
async function followJobBook({ contract }: Domain, rpc: Endpoint, call: Call): Promise<void> {
  const body = await findJobBookSource(rpc, contract);
  if (!(await hasCode(rpc, body.address)) || (await fetchSource("jobbook", call)) !== null) return;
  await call("PUT /api/v1/events/sources/:name", { params: { name: "jobbook" }, body });
}

/**
 * Finds existing sources that have one of the wanted names but another contract or other settings. They must be removed
 * first.
 */
async function findConflictingSources(wantedSources: readonly NamedSource[], call: Call) {
  const comparisons = await Promise.all(
    wantedSources.map(async (source) => ({
      ...source,
      known: await fetchSource(source.name, call),
    })),
  );
  return comparisons.flatMap(({ name, source, known }) => {
    if (known === null) return [];
    const events = Object.values(eventsByTopic(source.events));
    const isSame =
      known.address === source.address &&
      known.startBlock === source.startBlock &&
      isDeepStrictEqual(new Set(known.events), new Set(events));
    return isSame ? [] : [{ name, address: known.address }];
  });
}

/** null: there is no source of that name. */
async function fetchSource(name: string, call: Call) {
  return await call("GET /api/v1/events/sources/:name", { params: { name } }).catch(nullIfUnknown);
}

async function removeSource(name: Source, call: Call): Promise<void> {
  // A source that an earlier run removed may still be being deleted.
  await call("DELETE /api/v1/events/sources/:name", { params: { name } }).catch(nullIfUnknown);
  if (await pollUntil(async () => (await fetchSource(name, call)) === null, deletionTimeoutMs))
    return;
  throw new Error(`members are still deleting the events of ${name}: run this again in a minute`);
}

function nullIfUnknown(error: unknown): null {
  if (error instanceof RefusedError && error.code === "source.unknown") return null;
  throw error;
}

/**
 * The token and the parameters contract each emit an event when they are created, so both sources must show at least
 * one event.
 */
async function requireFollowed(governance: string, call: Call): Promise<void> {
  setProgress("Waiting for members to read the contracts' past events");
  let lastReadBlock = 0;
  const isFollowed = await pollUntil(async () => {
    const { sources: known } = await call("GET /api/v1/events/summary/stats");
    const { clustertoken: token, clusterparams: params } = known;
    lastReadBlock = Math.max(0, token?.block ?? 0);
    return (token?.total ?? 0) > 0 && (params?.total ?? 0) > 0;
  }, catchUpTimeoutMs);
  if (isFollowed) return;
  throw new Error(
    `members were told to follow ${governance}, but have seen none of its events: they have read the chain up to block ` +
      `${lastReadBlock}. Check their logs for the cause, and GET /api/v1/events/summary/stats for their progress`,
  );
}
