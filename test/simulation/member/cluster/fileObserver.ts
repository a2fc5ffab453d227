/** Observes what a member does with its store's files, and checks that it reports only damage that its disk has. */
import type { Count, Journal } from "../../../../node/src/runtime/ports.ts";
import type { StoreFiles } from "../../../../node/src/runtime/state/storeFiles.ts";
import { parseManifest } from "../../../../node/src/storage/storeFiles/manifest.ts";
import { isManifest } from "../../../../node/src/store/snapshot.ts";
import { letterAt } from "../../names.ts";
import { Violation } from "../../oracle/violation.ts";
import { cover } from "../coverage.ts";
import { fail } from "../system/scheduler.ts";
import { observeCopies } from "./copyObserver.ts";
import type { Machine } from "./machine.ts";

export type FileObserver = {
  readonly count: Count;
  /** Call this before the member opens its files. */
  observe(journal: Journal): void;
};

export function createFileObserver(machine: Machine, machines: readonly Machine[]): FileObserver {
  let hasState2 = false;

  function requireDamage(isDamaged: boolean, metric: string): void {
    if (isDamaged) return;
    const detail = `${letterAt(machine.site)} counts ${metric}`;
    fail(new Violation("only real damage is reported", detail));
  }

  const count: Count = (metric, _labels, amount = 1) => {
    if (amount === 0) return;
    if (metric === "values_repaired_total") cover("value repaired");
    if (metric === "values_damaged_total") requireDamage(machine.mayLackValues, metric);
    if (metric === "journal_damaged_total") {
      const { isDamaged, hadDamagedIndex, disk } = machine;
      requireDamage(isDamaged || hadDamagedIndex || disk.hasFailedReads, metric);
      machine.copies.forgetAll();
    }
    if (metric === "snapshot_fetched_bytes_total") {
      machine.fetchingBoot ??= machine.boots;
      // A value that no member supplies is installed as missing.
      machine.mayLackValues ||= machines.some(({ mayLackValues }) => mayLackValues);
    }
  };

  function observeFiles(files: StoreFiles): StoreFiles {
    return {
      ...files,
      *write(...args) {
        if (files.wantsSnapshot()) cover("files cleaned");
        const state = yield* files.write(...args);
        const manifest = state && parseManifest(state);
        if (manifest === null) return state;
        cover(manifest.index.length > 1 ? "incremental index" : "whole index");
        if (hasState2) cover("state 2 converted");
        return state;
      },
      *read(snapshot, decodeOlder) {
        const store = yield* files.read(snapshot, decodeOlder);
        hasState2 = !isManifest(snapshot.state) && (store?.data.fileBytes ?? 0) > 0;
        if (hasState2) cover("state 2 restored");
        return store;
      },
      async fetch(...args) {
        const begunInBoot = machine.fetchingBoot;
        const ownState = await files.fetch(...args);
        if (ownState === null) return null;
        machine.fetchingBoot = null;
        cover("files fetched");
        if (machines.some((other) => other !== machine && other.mayLackValues))
          cover("files fetched after damage");
        if (begunInBoot === null) return ownState;
        cover(begunInBoot === machine.boots ? "fetch resumed" : "fetch resumed after a restart");
        return ownState;
      },
    };
  }

  return {
    count,
    observe(journal) {
      const { openStoreFiles } = journal;
      const observed: Pick<Journal, "openStoreFiles"> = {
        openStoreFiles: (options) => observeFiles(openStoreFiles(options)),
      };
      Object.assign(journal, observed);
      observeCopies(journal, machine);
    },
  };
}
