/** Puts the pending operations into words. */
import type { PendingOperation, PendingOperations } from "./pendingTypes.ts";

type Notice = { readonly found: string; readonly remedy: string };

const unknownCalls =
  "unknown calls, because no matching event was found: look it up in a block explorer, or with an endpoint that returns the events of all blocks in one query";

/** @returns a paragraph and an empty line, or nothing if there is no timelock */
export function formatPending(pending: PendingOperations): readonly string[] {
  const lines = [
    ...pending.operations.flatMap((operation) => [
      `Pending in the timelock ${operation.timelock}, ${describeTime(operation)}:`,
      ...listCalls(operation).map((what) => `  - ${what}`),
      `  To withdraw it, ${describeCancel(operation, pending)}.`,
    ]),
    ...listGaps(pending).map(({ found, remedy }) => `Not known: ${found}; ${remedy}.`),
  ];
  if (lines.length > 0) return [...lines, ""];
  return hasTimelock(pending) ? ["No operation is pending in the timelock.", ""] : [];
}

/** One notice for each operation, and one for each reason why the list may be incomplete. */
export function listNotices(pending: PendingOperations): readonly Notice[] {
  const notices = pending.operations.map((operation) => ({
    found: `pending in the timelock ${operation.timelock}, ${describeTime(operation)}: ${listCalls(operation).join("; ")}`,
    remedy: `to withdraw it, ${describeCancel(operation, pending)}`,
  }));
  return [...notices, ...listGaps(pending)];
}

export function hasTimelock({ owners }: PendingOperations): boolean {
  return owners.some(({ timelock }) => timelock !== null);
}

function listGaps({ owners, isComplete, problem }: PendingOperations): readonly Notice[] {
  const cause = problem === undefined ? "" : ` (${problem})`;
  if (owners.length === 0 && !isComplete) {
    const found = `operations may be pending, because the contract's owner could not be examined${cause}`;
    return [{ found, remedy: "check the RPC endpoints, and try again" }];
  }
  return owners.flatMap(({ address, timelock }) => {
    if (timelock === null || timelock.coverage === "all") return [];
    const start = `unlisted operations may be pending in the timelock ${address}`;
    if (timelock.code === "unknown")
      return { found: `${start}, because its code is unknown`, remedy: "review that contract" };
    if (timelock.coverage === "announced") {
      return {
        found: `${start}, because its storage could not be listed${cause}, and its constructor is unknown`,
        remedy: "use an RPC endpoint that serves eth_getProof",
      };
    }
    return {
      found: `${start}, because its storage could not be listed${cause}, and the search for its events was cut short`,
      remedy:
        "use an RPC endpoint that serves eth_getProof, or one that returns the events of all blocks in one query",
    };
  });
}

function listCalls({ calls }: PendingOperation): readonly string[] {
  return calls?.map(({ what }) => what) ?? [unknownCalls];
}

function describeTime({ state, readyAtMs }: PendingOperation): string {
  const time = formatTime(readyAtMs);
  if (state === "expired") return `ready since ${time}, but its proposal has expired`;
  return state === "ready" ? `ready to execute since ${time}` : `ready to execute at ${time}`;
}

export function describeCancel(operation: PendingOperation, pending: PendingOperations): string {
  const cancel = `cancel(${operation.id ?? "its id"})`;
  return isGoverned(operation, pending)
    ? `the proposal guardian cancels its proposal, or a vote relays ${cancel} to the timelock`
    : `the multisig calls ${cancel} of the timelock`;
}

export function isGoverned(operation: PendingOperation, { owners }: PendingOperations): boolean {
  const owner = owners.find(({ address }) => address === operation.timelock);
  return owner?.timelock?.code === "governance";
}

/** The owner can name a time that no `Date` holds. */
export function formatTime(timeMs: number): string {
  const date = new Date(timeMs);
  return Number.isNaN(date.getTime()) ? `${timeMs} ms after 1970` : date.toISOString();
}
