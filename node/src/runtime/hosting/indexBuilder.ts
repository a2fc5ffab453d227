/** At every member, builds the tables' indexes and keeps them up to date, so that calls rarely have to. */
import type { AnyService } from "../../framework/anyService.ts";
import { listIndexedTables } from "../../framework/context.ts";
import { openIndex, updateInSteps } from "../../framework/indexes.ts";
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
  const builds = options.services.flatMap((service) =>
    listIndexedTables(service).map((table) => ({ service, table, nextMs: 0 })),
  );

  /** @returns when to go on */
  function* runRounds(store: Store, { service, table }: (typeof builds)[number]): Steps<number> {
    const rounds = updateInSteps(store, table);
    try {
      // A snapshot replaces the store.
      while (store === readStore() && !runWithServiceDeadline(service, () => rounds.next()).done)
        yield;
      return 0;
    } catch (error) {
      const what = `the indexes of ${table.name}`;
      reportServiceFailure(options, {
        service: service.name,
        what,
        error: concealError(service, error),
      });
      return options.nowMs() + retryMs;
    }
  }

  return {
    sweep() {
      for (const build of builds) {
        const store = readStore();
        if (isUpToDate(openIndex(store, build.table)) || options.nowMs() < build.nextMs) continue;
        build.nextMs = Number.POSITIVE_INFINITY;
        runInTurns(runRounds(store, build), (nextMs) => {
          build.nextMs = nextMs;
        });
      }
    },
  };
}
