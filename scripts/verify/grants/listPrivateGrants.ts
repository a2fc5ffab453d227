/**
 * Lists the present and past grants of the role `private`, for `verify` and `doctor`.
 *
 * The contract has the present grants. Past grants come from the chain's events and from the members' record, and the list
 * is complete if either of these is. A cold start can roll the record back, unless the contract keeps a copy.
 */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { anyVersionHash } from "../../../node/src/stateMachine/etcd/anyVersion.ts";
import { permitHolder, privateRole } from "../../../node/src/stateMachine/etcd/reservedNames.ts";
import type { Controller, Unknown } from "../audit/facts.ts";
import { type ClusterOnChain, openContract } from "../contract.ts";
import { type FetchedRecord, fetchGrantRecord, type RecordSource } from "./fetchGrantRecord.ts";
import { findGrantEvents, type GrantEvents } from "./grantEvents.ts";
import { readAppOwner } from "./readAppOwner.ts";
import { readPublishedGrants } from "./readPublishedGrants.ts";

/** `verify --json` prints this type. */
export type PrivateGrants = {
  readonly apps: readonly { readonly appId: string; readonly grants: readonly Grant[] }[];
  /** Whether every grant that could have read this cluster's private state is listed. */
  readonly isComplete: boolean;
  /** Whether an endpoint has returned all events since the contract's creation. */
  readonly hasAllEvents: boolean;
  /** Set if only these endpoints have returned all events. */
  readonly eventSources?: readonly string[];
  /** Why the list may be incomplete. */
  readonly gaps: readonly string[];
  /** The permits to drop data that the contract lists, used or not, as `drop:SCOPE:OWNER:NUMBER`. */
  readonly dropPermits: readonly string[];
};

export type Grant = {
  /** All zeros for a grant by app id. */
  readonly composeHash: string;
  /** `restored`: it was made under another contract, and came with a backup. */
  readonly standing: "present" | "removed" | "restored";
  readonly contract: string;
  /** The earliest block in which it is known to have existed. */
  readonly block: number;
  /** For a present grant by app id: the owner of the app's contract. */
  readonly appOwner?: Controller | Unknown;
};

export type GrantSources = {
  readonly endpoints: readonly Endpoint[];
  readonly cluster: Pick<ClusterOnChain, "contract" | "workloads"> & {
    readonly block: Pick<ClusterOnChain["block"], "number">;
    readonly view: Pick<ClusterOnChain["view"], "coldMandate">;
  };
  readonly members: readonly RecordSource[];
  readonly timeoutMs: number;
};

type Sighting = Omit<Grant, "standing"> & { readonly appId: string };

const noEvents: GrantEvents = { items: [], isComplete: false };

/** Does not throw. A source that fails makes the list incomplete. */
export async function listPrivateGrants(sources: GrantSources): Promise<PrivateGrants> {
  const { endpoints, cluster, members, timeoutMs } = sources;
  const { contract, block } = cluster;
  const fetched = await fetchGrantRecord(members, timeoutMs);
  const record = "unknown" in fetched ? null : fetched;
  const copies = await Promise.all(
    endpoints.map((rpc) => readPublishedGrants(rpc, contract).catch(() => noEvents)),
  );
  const recorded = {
    grants: record?.grants.filter((grant) => grant.contract === contract) ?? [],
    upgradeBlock: record?.upgrade?.block,
  };
  const searches = await Promise.all(
    endpoints.map((rpc) => findGrantEvents(rpc, contract, recorded).catch(() => noEvents)),
  );
  const events = [...searches, ...copies].flatMap(({ items }) =>
    items.map((item) => ({ ...item, contract })),
  );
  const eventSources = endpoints.flatMap(({ name }, index) =>
    searches[index]?.isComplete ? name : [],
  );
  const hasAllEvents = eventSources.length > 0;
  const hasCopy = copies.every(({ isComplete }) => isComplete);
  const gaps = [
    ...(hasAllEvents ? [] : findRecordGaps(fetched, cluster, hasCopy)),
    ...(record?.isRestored
      ? ["private state came from a backup, and the earlier cluster may have had further grants"]
      : []),
  ];
  const sightings = [...events, ...(record?.grants ?? [])];
  const hasLaterGrant = sightings.some(
    (each) => each.contract === contract && each.block > block.number,
  );
  const laterStates = hasLaterGrant ? await readEachState(endpoints, contract) : [];
  const apps = groupByApp(sightings, cluster, laterStates);
  // The owner chooses a role's text, so only what can be a permit is printed.
  const dropPermits = cluster.workloads
    .filter(({ user, role }) => user === permitHolder && /^drop:[a-z0-9:/-]+$/.test(role))
    .map(({ role }) => role);
  return {
    apps: await addAppOwners(apps, endpoints),
    isComplete: gaps.length === 0,
    hasAllEvents,
    ...(hasAllEvents && eventSources.length < endpoints.length && { eventSources }),
    gaps,
    dropPermits,
  };
}

/** The agreed state cannot tell whether a later grant was revoked. It may be as old as a stuck endpoint's last block. */
async function readEachState(
  endpoints: readonly Endpoint[],
  contract: string,
): Promise<readonly ClusterOnChain[]> {
  const reads = endpoints.map((rpc) =>
    openContract([rpc], contract)
      .read()
      .catch(() => []),
  );
  return (await Promise.all(reads)).flat();
}

/** Reads one app at a time, to stay within the endpoints' rate limits. */
async function addAppOwners(
  apps: PrivateGrants["apps"],
  endpoints: readonly Endpoint[],
): Promise<PrivateGrants["apps"]> {
  const isById = ({ composeHash, standing }: Grant) =>
    composeHash === anyVersionHash && standing === "present";
  const result = [];
  for (const { appId, grants } of apps) {
    const owned = grants.some(isById) && { appOwner: await readAppOwner(endpoints, appId) };
    result.push({
      appId,
      grants: grants.map((grant) => (isById(grant) ? { ...grant, ...owned } : grant)),
    });
  }
  return result;
}

function findRecordGaps(
  record: FetchedRecord | Unknown,
  { view }: GrantSources["cluster"],
  hasCopy: boolean,
): readonly string[] {
  if ("unknown" in record) return [`the members' record cannot be read (${record.unknown})`];
  const { isKept, upgrade, mayBeAltered } = record;
  const gaps = [
    !isKept && "the members keep no record until all of them are upgraded",
    upgrade !== null && `the members' record began only with an upgrade, at block ${upgrade.block}`,
    mayBeAltered && "the members' record did not come over attested TLS",
    view.coldMandate > 0 &&
      !hasCopy &&
      `the cold start in mandate ${view.coldMandate} may have rolled the members' record back`,
  ];
  return gaps.filter((gap) => gap !== false);
}

function groupByApp(
  sightings: readonly Sighting[],
  cluster: GrantSources["cluster"],
  laterStates: readonly ClusterOnChain[],
): PrivateGrants["apps"] {
  const newestBlock = Number(cluster.block.number);
  const present = cluster.workloads.flatMap(({ user, role }) => {
    const [appId = "", composeHash = ""] = user.split("/");
    return role === privateRole
      ? { contract: cluster.contract, appId, composeHash, block: newestBlock }
      : [];
  });
  const toKey = ({ contract, appId, composeHash }: Sighting) =>
    `${contract}/${appId}/${composeHash}`;

  function toGrant(sighting: Sighting): Grant {
    const { appId, composeHash, contract, block } = sighting;
    if (contract !== cluster.contract)
      return { composeHash, standing: "restored", contract, block };
    // A grant counts as present unless some state is new enough to have it, and none of those does.
    const states = [cluster, ...laterStates].filter((state) => state.block.number >= block);
    const isListed = states
      .flatMap(({ workloads }) => workloads)
      .some(({ user, role }) => user === `${appId}/${composeHash}` && role === privateRole);
    const isPresent = isListed || states.length === 0;
    return { composeHash, standing: isPresent ? "present" : "removed", contract, block };
  }

  const oldestFirst = [...sightings, ...present].sort((a, b) => a.block - b.block);
  const earliest = [...Map.groupBy(oldestFirst, toKey).values()].flatMap((all) => all.slice(0, 1));
  return [...Map.groupBy(earliest, ({ appId }) => appId)].map(([appId, group]) => ({
    appId,
    grants: group.map(toGrant),
  }));
}
