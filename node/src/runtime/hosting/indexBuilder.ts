/** At every member, builds the tables' indexes and keeps them up to date, so that calls rarely have to. */
import type { AnyService } from "../../framework/anyService.ts";
import { buildIndexes } from "../../framework/buildIndexes.ts";
import { listIndexedTables } from "../../framework/context.ts";
import { openIndex } from "../../framework/indexes.ts";
import { concealError } from "../../framework/privateTables.ts";
import type { Steps } from "../../store/steps.ts";
import type { Store } from "../../store/store.ts";
import { isUpToDate } from "../../store/tableIndex.ts";
import { runInTurns } from "../lib/runInTurns.ts";
import type { Replicated } from "../state/replicated.ts";
import {
  type FailureReporter,
  reportServiceFailure,
  runWithServiceDeadline,
} from "./serviceHost.ts";

type IndexBuilderOptions = FailureReporter & {
  readonly services: readonly AnyService[];
  readonly replicated: Pick<Replicated, "read">;
  readonly nowMs: () => number;
};

const retryMs = 10_000;

/** @returns an object whose `sweep` must be called several times a second */
export function createIndexBuilder(options: IndexBuilderOptions): { sweep(): void } {
  const readStore = () => options.replicated.read((store) => store);
  const builds = options.services
    .map((service) => ({ service, tables: listIndexedTables(service), nextMs: 0 }))
    .filter(({ tables }) => tables.length > 0);

  /** @returns the earliest time for the next run */
  function* runRounds(service: AnyService, store: Store): Steps<number> {
    const rounds = buildIndexes(service, store);
    try {
      // A snapshot replaces the store.
      while (store === readStore() && !runWithServiceDeadline(service, () => rounds.next()).done)
        yield;
      return 0;
    } catch (thrown) {
      const error = concealError(service, thrown);
      reportServiceFailure(options, { service: service.name, what: "an index", error });
      return options.nowMs() + retryMs;
    }
  }

  return {
    sweep() {
      for (const build of builds) {
        const store = readStore();
        for (const table of build.tables) openIndex(store, table);
        if (store.tableIndexes.every(isUpToDate) || options.nowMs() < build.nextMs) continue;
        build.nextMs = Number.POSITIVE_INFINITY;
        runInTurns(runRounds(build.service, store), (nextMs) => {
          build.nextMs = nextMs;
        });
      }
    },
  };
}
