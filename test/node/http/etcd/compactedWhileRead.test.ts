/** Reads that take several turns of the event loop, while the store is compacted between two of their steps. */
import { afterEach, expect, test, vi } from "vitest";
import { clientWork } from "../../../../node/src/runtime/lib/clientWork.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { base64, client } from "./client.ts";

const keyCount = 5_120;
const perTransaction = 128;
const wholeRange = { key: base64("k"), range_end: base64("l"), count_only: true };
const compacted = "etcdserver: mvcc: required revision has been compacted";

afterEach(() => vi.restoreAllMocks());

/** @param stepsBefore how many steps of the next long read are taken before `interrupt` changes the store */
function interruptedAfter(stepsBefore: number) {
  const { ask } = client();
  async function putAll(value: string): Promise<string> {
    let revision = "";
    for (let first = 0; first < keyCount; first += perTransaction) {
      const success = Array.from({ length: perTransaction }, (_, at) => ({
        request_put: { key: base64(`k${100_000 + first + at}`), value: base64(value) },
      }));
      const { header } = await ask("etcdserverpb.KV/Txn", { success });
      ({ revision } = header as { readonly revision: string });
    }
    return revision;
  }
  async function compactTo(revision: string): Promise<void> {
    await ask("etcdserverpb.KV/Compact", { revision });
    // Each commit removes a thousand old versions.
    for (let commits = 0; commits < 16; commits += 1) {
      await ask("etcdserverpb.KV/Put", { key: base64("other") });
    }
  }
  function interrupt(change: () => Promise<void>): void {
    vi.spyOn(clientWork, "runSteps").mockImplementationOnce(async (steps) => {
      for (let taken = 0; taken < stepsBefore; taken += 1) steps.next();
      await change();
      return finish(steps);
    });
  }
  return { ask, putAll, compactTo, interrupt };
}

const oldReads = [
  ["a range", "KV/Range", (revision: string) => ({ ...wholeRange, revision })],
  [
    "a txn",
    "KV/Txn",
    (revision: string) => ({ success: [{ request_range: { ...wholeRange, revision } }] }),
  ],
  ["a hash", "Maintenance/HashKV", (revision: string) => ({ revision })],
] as const;

for (const stepsBefore of [0, 1]) {
  test.each(oldReads)(
    `%s at an old revision fails if the revision is compacted after ${stepsBefore} steps of the read`,
    async (_name, method, requestAt) => {
      const { ask, putAll, compactTo, interrupt } = interruptedAfter(stepsBefore);
      const [old, newest] = [await putAll("old"), await putAll("new")];
      interrupt(() => compactTo(newest));
      await expect(ask(`etcdserverpb.${method}`, requestAt(old))).rejects.toThrow(compacted);
    },
  );

  test(`a range at the latest revision restarts if the revision is compacted after ${stepsBefore} steps of the read`, async () => {
    const { ask, putAll, compactTo, interrupt } = interruptedAfter(stepsBefore);
    await putAll("old");
    interrupt(async () => compactTo(await putAll("new")));
    expect(await ask("etcdserverpb.KV/Range", wholeRange)).toMatchObject({
      count: String(keyCount),
    });
  });

  test(`a hash of the latest revision restarts if the revision is compacted after ${stepsBefore} steps of the read`, async () => {
    const { ask, putAll, compactTo, interrupt } = interruptedAfter(stepsBefore);
    await putAll("old");
    interrupt(async () => compactTo(await putAll("new")));
    const interrupted = await ask("etcdserverpb.Maintenance/HashKV", {});
    expect(interrupted).toEqual(await ask("etcdserverpb.Maintenance/HashKV", {}));
  });
}
