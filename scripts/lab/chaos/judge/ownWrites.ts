/** Checks that a member's local state has the writes that it has acknowledged. */
import { isWrite, type Operation } from "../history.ts";

/** A read that followed an acknowledged put on the same connection. */
export type ReadAfterPut = {
  readonly node: string;
  readonly reader: "watch" | "serializable read";
  readonly putRevision: number;
  /** The revision that the reader saw. A watch delivers everything after it. */
  readonly seenRevision: number;
};

export function findOwnWriteViolations(
  reads: readonly ReadAfterPut[],
  operations: readonly Operation[],
): string[] {
  const staleReads = reads
    .filter(({ putRevision, seenRevision }) => seenRevision < putRevision)
    .map(
      ({ node, reader, putRevision, seenRevision }) =>
        `${node} acknowledged a put at revision ${putRevision}, and then began a ${reader} on the same connection at revision ${seenRevision}`,
    );
  return [...staleReads, ...findStaleCounters(operations)];
}

/** Behind a sidecar the node is unknown, so those operations are left out. */
function findStaleCounters(operations: readonly Operation[]): string[] {
  const lastWrites = new Map<string, Operation>();
  const violations: string[] = [];
  for (const operation of operations) {
    const { id, client, node, kind, outcome, index, invokedNs } = operation;
    if (outcome !== "ok" || node === null || index === null) continue;
    const write = lastWrites.get(`${client}/${node}`);
    if (isWrite(operation)) lastWrites.set(`${client}/${node}`, operation);
    if (kind !== "local-read" || write === undefined || write.completedNs > invokedNs) continue;
    if (index < (write.index ?? 0))
      violations.push(
        `local read ${id} saw index ${index}, after the same node had acknowledged write ${write.id} at index ${write.index}`,
      );
  }
  return violations;
}
