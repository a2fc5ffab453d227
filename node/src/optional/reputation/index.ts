/**
 * Writes workers' reputations to a `ReputationBook` contract, on this chain or another. It sends one transaction for
 * each job that ended for a worker, in the order of the worker's history, so that the contract ends up with the latest
 * score.
 *
 * Only this service waits for that chain. Changes that have not been written yet are safe in the replicated state.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { getErrorMessage } from "../../errors.ts";
import {
  type At,
  type RestoredContext,
  service,
  type TimerContext,
  table,
  value,
  z,
} from "../../framework/service.ts";
import type { ReputationBook } from "../../services/externalSystems.ts";
import { deleteRows } from "../../services/restored.ts";
import { address } from "../../services/signed.ts";
import { changeId, reputation } from "../market/workers.ts";

export type { ReputationBook };

const fields = {
  reputation,
  /**
   * Keyed by book and worker (`0x…/0x…`): the number of the last change that was written to the book, and whether the
   * next change is being written.
   */
  written: table(z.object({ changes: z.int(), isBusy: z.boolean() })),
  /** Keyed by book, worker and job: the first change that was about the job. */
  firstChanges: table(z.int()),
  wallet: value(address, { automatic: true }),
};
type ReputationTables = Omit<TimerContext<typeof fields, unknown>, "input">;

const workerInBook = z.object({ book: address, worker: address });
type WorkerInBook = z.output<typeof workerInBook>;
const bookEntry = workerInBook.extend({
  /** The number of the change in the worker's history. */
  nth: z.int(),
  job: z.string(),
  isConfirmed: z.boolean(),
  /** The score after the change. */
  score: z.int(),
});

const incrementJobs = AbiFunction.from(
  "function incrementJobs(address worker, bytes32 job, bool succeeded, uint16 reputation)",
);
const pollIntervalMs = 1_000;

/**
 * @param configuredBook the reputation book; null to write to none. The wallet's address can still be requested, in order to deploy
 * a book
 */
export function createReputationService(configuredBook: ReputationBook | null) {
  const base = service("reputation", fields);

  const write = base.effect(
    "write",
    bookEntry,
    async (entry, { transact, wallet }) => {
      // A member that is configured with a different book started this effect. See `watchHistories`.
      if (entry.book !== configuredBook?.address) return false;
      const { rpcUrls } = configuredBook;
      const outgoing = {
        to: entry.book,
        data: encodeIncrementCall(entry),
        isRepeatable: true,
        ...(rpcUrls && { rpcUrls }),
      };
      try {
        // A reverted transaction has changed nothing, so it is sent again.
        while (!(await transact(outgoing)).succeeded);
        return true;
      } catch (error) {
        const walletDescription = `the wallet ${await wallet()}, which needs funds on that chain`;
        throw new Error(
          `${entry.book} was not written by ${walletDescription}: ${getErrorMessage(error)}`,
          { cause: error },
        );
      }
    },
    (context) => {
      const { changes, isBusy } = readProgress(context, context.input);
      // This effect is from a backup, and the restore has begun the book again.
      if (!isBusy) return;
      const upTo = context.result ? context.input.nth : changes;
      context.written.set(progressKey(context.input), { changes: upTo, isBusy: false });
      if (context.result) writeNext(context, context.input);
    },
  );

  function writeNext(context: ReputationTables, { book, worker }: WorkerInBook): void {
    const next = findNextEntry(context, { book, worker });
    if (next === null) return;
    context.written.set(progressKey(next), { ...readProgress(context, next), isBusy: true });
    context.run(write, { ...next, job: nameInBook(context, next) });
  }

  const behindReport = base.report("behind", workerInBook, (context) =>
    writeNext(context, context.input),
  );
  if (configuredBook !== null) {
    base.daemon("follow", (memberContext) =>
      watchHistories(memberContext, async (worker) => {
        const workerInBook = { book: configuredBook.address, worker };
        if (memberContext.read((context) => findNextEntry(context, workerInBook)) !== null)
          await memberContext.report(behindReport, workerInBook);
      }),
    );
  }

  base.restored((context) => adaptReputation(context, configuredBook));

  const publishWallet = base.effect(
    "tell",
    z.null(),
    (_, { wallet }) => wallet(),
    ({ wallet, result }) => wallet.set(result),
  );
  return base.command(
    "POST /api/v1/reputation/wallet",
    { about: "the wallet that writes to a reputation book; null until it is known" },
    (context) => {
      // Look the wallet up each time, because it changes when the cluster moves to a new KMS root.
      context.run(publishWallet, null);
      return { wallet: context.wallet.get() ?? null };
    },
  );
}

/** Another app has another wallet. On another chain the book is empty, even if it has the same address. */
function adaptReputation(
  context: RestoredContext<typeof fields>,
  book: ReputationBook | null,
): readonly string[] {
  const { origin, written, firstChanges, wallet } = context;
  if (origin.isSameContract) return [];
  const ownWallet = context.replaced.wallet.get();
  if (ownWallet === undefined) wallet.delete();
  else wallet.set(ownWallet);
  const [[firstKey] = []] = written.entries();
  const isOnNewChain = !origin.isSameChain && book?.rpcUrls === undefined;
  if (isOnNewChain && !deleteRows([written, firstChanges])) context.repeat(null);
  if (firstKey === undefined || context.carried !== undefined) return [];
  if (book === null) {
    return [
      "The old cluster wrote to a reputation book, and this one has none. `dstack-cluster job reputation` deploys one, which then gets all histories.",
    ];
  }
  return [
    `Unless the reputation book ${book.address} was deployed for this cluster, its owner has to call setWriter with the wallet that POST /api/v1/reputation/wallet reports. That wallet needs funds.`,
  ];
}

/**
 * Reads every worker's history once, and then each history that changes. The first member to notice a change starts the
 * write of the next job. After that, each write triggers the next one.
 */
async function watchHistories(
  memberContext: At<typeof fields>,
  onWorkerChanged: (worker: string) => Promise<void>,
): Promise<never> {
  let since: NonNullable<ReturnType<typeof memberContext.changes>>["reached"] | null = null;
  for (;;) {
    const changed: ReturnType<typeof memberContext.changes> = memberContext.changes(since);
    const ids = changed?.changes.flatMap(({ table, id }) => (table === "reputation" ? id : []));
    const workers = new Set(ids?.map((id) => id.slice(0, id.indexOf("/"))));
    // Without a leader, the same histories are read again later.
    const isDone = await Promise.all([...workers].map(onWorkerChanged)).then(
      () => true,
      () => false,
    );
    if (isDone) since = changed?.reached ?? null;
    const hasMore = isDone && changed?.isNewest === false;
    await pause(hasMore ? 0 : pollIntervalMs, undefined, { signal: memberContext.signal });
  }
}

/**
 * The book counts each job name only once per worker. But a worker may retry a job that it abandoned, and after a chain
 * reorganization a different job can get the same id. So later changes get their number appended to the name, as in
 * `c5#12`.
 */
function nameInBook({ firstChanges }: ReputationTables, entry: z.output<typeof bookEntry>): string {
  const { job, nth } = entry;
  const key = `${progressKey(entry)}/${job}`;
  const first = firstChanges.get(key);
  if (first === undefined) firstChanges.set(key, nth);
  return first === undefined || first === nth ? job : `${job}#${nth}`;
}

type Readable = Parameters<Parameters<At<typeof fields>["read"]>[0]>[0];

/** The next job of a worker that has to be written; null if there is none, or one is being written. */
function findNextEntry(
  context: Readable,
  workerInBook: WorkerInBook,
): z.output<typeof bookEntry> | null {
  const { changes, isBusy } = readProgress(context, workerInBook);
  if (isBusy) return null;
  for (let nth = changes + 1; ; nth += 1) {
    const change = context.reputation.get(changeId(workerInBook.worker, nth));
    if (change === undefined) return null;
    const { job, reason, reputation: score } = change;
    // Skip changes that do not belong to a job, such as a registration.
    if (job !== null)
      return { ...workerInBook, nth, job, isConfirmed: reason === "confirmed", score };
  }
}

const progressKey = ({ book, worker }: WorkerInBook): string => `${book}/${worker}`;

function readProgress({ written }: Readable, workerInBook: WorkerInBook) {
  return written.get(progressKey(workerInBook)) ?? { changes: 0, isBusy: false };
}

function encodeIncrementCall({
  worker,
  job,
  isConfirmed,
  score,
}: z.output<typeof bookEntry>): string {
  const id = Hex.fromString(job, { size: 32 });
  return AbiFunction.encodeData(incrementJobs, [worker as Hex.Hex, id, isConfirmed, score]);
}
