/**
 * Lists the pending operations of a contract's owner, and of its pending owner, who can take over at any time. It needs
 * no member.
 *
 * Safety assumes: one of the endpoints whose search is complete is honest and current.
 */
import * as Hash from "ox/Hash";
import type { Hex } from "ox/Hex";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { readWithQuorum } from "../../../node/src/chain/endpoints/quorumRead.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../../lib/failure.ts";
import { createViemActions } from "../../lib/viem.ts";
import { readController } from "../audit/readContractFacts.ts";
import { findOperations, type OperationQuery, type OperationSearch } from "./findOperations.ts";
import type { Owner, PendingOperation, PendingOperations, Timelock } from "./pendingTypes.ts";

type OwnerAccount = Omit<Owner, "timelock"> & { readonly timelock: Timelock | null };

/** The hashes of `ClusterTimelock`'s deployed code, of every release. Its storage is that of a plain timelock. */
const governanceCodeHashes = [
  "0xcd092c67094409af155ae00c0cb4b9e8f32c740f4ad6b3a7f7288e8ba731fed5",
  "0x94ef9c742b2827a0cc4451742218f6b857b30e65ddef6d436966d8ad49efdb91",
  "0xdb493a61bf5aada98eb4042211a93f4f1c45b271cddcabbb66d2cb84753af26c",
];
const ownerGetters = [
  ["owner", "owner"],
  ["pending owner", "pendingOwner"],
] as const;

/** For a report that must go on if the chain fails. */
export function toUnreadOperations(error: unknown): PendingOperations {
  return { owners: [], operations: [], isComplete: false, problem: describeError(error) };
}

/** @throws ChainError if the endpoints do not agree on the owners, or none can read a timelock */
export async function listPending(
  endpoints: readonly Endpoint[],
  query: OperationQuery,
): Promise<PendingOperations> {
  const accounts = await readWithQuorum(endpoints, endpoints.length, {
    query: (rpc) => readOwners(rpc, query.contract),
    toKey: (result) => JSON.stringify(result),
  });
  const owners: Owner[] = [];
  const operations: PendingOperation[] = [];
  let problem: string | undefined;
  for (const { role, address, timelock } of accounts) {
    if (timelock === null) {
      owners.push({ role, address, timelock });
      continue;
    }
    const { delaySeconds, code } = timelock;
    const search = await searchEndpoints(endpoints, timelock, query);
    owners.push({ role, address, timelock: { delaySeconds, code, coverage: search.coverage } });
    operations.push(...search.operations);
    if (search.coverage !== "all") problem ??= search.problem;
  }
  return {
    owners,
    operations: operations.toSorted((a, b) => a.readyAtMs - b.readyAtMs),
    isComplete: owners.every(({ timelock }) => timelock === null || timelock.coverage === "all"),
    ...(problem && { problem }),
  };
}

async function readOwners(rpc: Endpoint, contract: Hex): Promise<readonly OwnerAccount[]> {
  const owners: OwnerAccount[] = [];
  for (const [role, functionName] of ownerGetters) {
    const read = { address: contract, abi: membershipAbi, functionName };
    const address = (await createViemActions(rpc).readContract(read)).toLowerCase() as Hex;
    if (role === "owner" || (BigInt(address) !== 0n && address !== owners[0]?.address))
      owners.push({ role, address, timelock: await readTimelock(rpc, address) });
  }
  return owners;
}

async function readTimelock(rpc: Endpoint, address: Hex): Promise<Timelock | null> {
  const controller = await readController(rpc, address);
  if (controller.kind !== "timelock") return null;
  const { delaySeconds, hasKnownCode } = controller;
  if (hasKnownCode) return { address, delaySeconds, code: "plain" };
  const codeHash = Hash.keccak256((await createViemActions(rpc).getCode({ address })) ?? "0x");
  const code = governanceCodeHashes.includes(codeHash) ? "governance" : "unknown";
  return { address, delaySeconds, code };
}

/** One endpoint is enough to report an operation, so none can hide what another has found. */
async function searchEndpoints(
  endpoints: readonly Endpoint[],
  timelock: Timelock,
  query: OperationQuery,
): Promise<OperationSearch> {
  const results = await Promise.allSettled(
    endpoints.map((rpc) => findOperations(rpc, timelock, query)),
  );
  const searches = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  const failure = results.find((result) => result.status === "rejected");
  // Unknown code may lack the functions that the search calls.
  if (searches.length === 0 && timelock.code !== "unknown") throw failure?.reason;
  const bySlot = new Map<Hex, PendingOperation>();
  for (const found of searches.flatMap(({ operations }) => operations)) {
    const known = bySlot.get(found.slotHash) ?? found;
    bySlot.set(found.slotHash, {
      ...(found.readyAtMs < known.readyAtMs ? found : known),
      id: known.id ?? found.id,
      calls: known.calls ?? found.calls,
    });
  }
  const best = (["all", "announced"] as const).find((wanted) =>
    searches.some(({ coverage }) => coverage === wanted),
  );
  const problem = searches.flatMap((search) => search.problem ?? []).join("; ");
  return { operations: [...bySlot.values()], coverage: best ?? "partial", problem };
}
