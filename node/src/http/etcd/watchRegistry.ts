/**
 * The open watch streams of each member.
 *
 * A stream checks its caller's rights before it sends anything. An idle stream must also lose its watches when the
 * rights are revoked, so all streams are checked shortly after a commit, once for all commits in that time.
 */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { isEnabled, type Lookup } from "../../stateMachine/etcd/rights.ts";
import type { Steps } from "../../store/steps.ts";
import { areCurrent } from "./watchRights.ts";
import type { WatchStream } from "./watchStream.ts";

type Registry = { readonly streams: Set<WatchStream>; readonly close: () => void };

const registries = new WeakMap<NodeApi, Registry>();

const checkAfterMs = 500;
/** Streams checked per step, which takes about 0.2 ms. */
const streamsPerStep = 100;

export type WatchCounts = { readonly calls: number; readonly watches: number };

export function countWatches(service: NodeApi): WatchCounts {
  const streams = [...(registries.get(service)?.streams ?? [])];
  const watches = streams.reduce((sum, stream) => sum + stream.watches.size, 0);
  return { calls: streams.length, watches };
}

/**
 * @returns a function that removes the stream
 * @throws CallError if this member cannot serve watches yet
 */
export function register(stream: WatchStream): () => void {
  const { service } = stream.call;
  const registry = registries.getOrInsertComputed(service, () => openRegistry(service));
  registry.streams.add(stream);
  return () => {
    registry.streams.delete(stream);
    if (registry.streams.size > 0) return;
    registry.close();
    registries.delete(service);
  };
}

function openRegistry({ store }: NodeApi): Registry {
  const streams = new Set<WatchStream>();
  let timer: NodeJS.Timeout | undefined;

  function check(): void {
    timer = undefined;
    store
      .read(
        "local",
        (_store, _revisions, lookup) =>
          isEnabled(lookup) && clientWork.runSteps(wakeOutdated(streams, lookup)),
        { awaits: "auth" },
      )
      .catch(() => {
        // Each stream gets the error from its own read.
        for (const stream of streams) stream.wake();
      });
  }

  const unsubscribe = store.subscribe(() => {
    timer ??= setTimeout(check, checkAfterMs).unref();
  });
  return {
    streams,
    close() {
      unsubscribe();
      clearTimeout(timer);
    },
  };
}

function* wakeOutdated(streams: ReadonlySet<WatchStream>, lookup: Lookup): Steps<void> {
  let checked = 0;
  for (const { rights, wake } of streams) {
    if (rights === null || !areCurrent(rights, lookup)) wake();
    checked += 1;
    if (checked % streamsPerStep === 0) yield;
  }
}
