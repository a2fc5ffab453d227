/**
 * Background work on the value files: garbage collection (cleaning.ts), and retrying values that no member has supplied
 * yet.
 */
import { setTimeout as pause } from "node:timers/promises";
import { runInTurns } from "../../runtime/lib/runInTurns.ts";
import { filterRetained, type Keyspace } from "../../store/keyspace.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { type StoredVersion, splitIntoBatches } from "../../store/storedValues.ts";
import { clean, isCleaningDue, measureWaste, needsMasks } from "./cleaning.ts";
import type { Retention } from "./retention.ts";
import type { ValueFiles } from "./valueFiles.ts";
import type { ValueMasking } from "./valueMask.ts";

export type Maintenance = {
  /** @param mayClean false while the files emptied by the last round of cleaning still wait for a snapshot */
  run(data: Keyspace, mayClean: boolean): void;
  /** Cancels the work in progress, because the store is replaced or the node stops. */
  cancel(): void;
};

export type MaintenanceOptions = {
  readonly values: ValueFiles;
  readonly masking: Readonly<ValueMasking>;
  readonly retention: Pick<Retention, "inUse" | "retire">;
  /** The values that could not be repaired. */
  readonly unavailable: Set<StoredVersion>;
  readonly readFreeBytes: () => Promise<number>;
  /** The free space beyond the reserve. */
  readonly spareBytes: () => number;
  readonly onCleaned: () => void;
};

const retryMs = 5_000;
const retriedBytesMax = 1_048_576;

export function createMaintenance(options: MaintenanceOptions): Maintenance {
  const { values, masking, retention, unavailable } = options;
  const tasks = new Map<string, Steps<void>>();
  let scatteredBytes = 0;
  const listFiles = () => [...retention.inUse()].flatMap((name) => values.find(name) ?? []);
  const sleep = (ms: number) => pause(ms, undefined, { ref: false });

  function start(name: string, steps: Steps<void>): void {
    if (tasks.has(name)) return;
    tasks.set(name, steps);
    runInTurns(steps, () => tasks.delete(name), { isWanted: () => tasks.get(name) === steps });
  }

  function* cleanOnce(data: Keyspace): Steps<void> {
    const availableBytes = (yield* waitFor(options.readFreeBytes())) / 2;
    const spareBytes = options.spareBytes();
    const wasteBytes = measureWaste(listFiles(), data);
    const emptied = yield* clean(data, {
      values,
      files: listFiles(),
      availableBytes,
      spareBytes,
      isMasking: masking.isOn,
    });
    for (const { name } of emptied) retention.retire(name);
    scatteredBytes = emptied.length > 0 ? 0 : wasteBytes;
    if (emptied.length > 0) options.onCleaned();
    else yield sleep(retryMs);
  }

  function* retryUnavailable(data: Keyspace): Steps<void> {
    yield sleep(retryMs);
    for (const batch of splitIntoBatches([...unavailable], retriedBytesMax)) {
      const retained = new Set(filterRetained(data, batch));
      for (const version of batch) if (!retained.has(version)) unavailable.delete(version);
      const stillUnavailable = batch.filter((version) => unavailable.has(version));
      // If the repair cannot write a value back, it adds the value to `unavailable` again.
      yield* waitFor(
        values.reader.readWithRepair(stillUnavailable, (version) => unavailable.delete(version)),
      );
    }
  }

  return {
    run(data, mayClean) {
      if (unavailable.size > 0) start("retry", retryUnavailable(data));
      if (!mayClean) return;
      const [files, spareBytes] = [listFiles(), options.spareBytes()];
      const isMaskingDue = masking.isOn && files.some((file) => needsMasks(file, spareBytes));
      if (isMaskingDue || isCleaningDue(files, data, spareBytes, scatteredBytes))
        start("clean", cleanOnce(data));
    },
    cancel() {
      tasks.clear();
      scatteredBytes = 0;
    },
  };
}
