/**
 * One watch for each node, of all keys. Behind sidecars, the app's keys are private. So there the app has a watch at each
 * sidecar as well, and a revision reaches either those or root's.
 */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { firstRevision } from "../../../../node/src/store/keyspace.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import { type Changes, createChanges, toEvent, type WatchCursor } from "../judge/changes.ts";
import { mergeChanges } from "../judge/privateChanges.ts";
import { callEtcd, streamEtcd, txn } from "./etcd.ts";

export type Watches = {
  /** The last revision that all watches have seen. */
  watchedRevision(): number;
  /**
   * Call this once the clients have stopped, until it returns `null`.
   * @returns why the watches may have missed something
   */
  findGap(): Promise<string | null>;
  stop(): Promise<Watched>;
};

export type Watched = Pick<Changes, "observed" | "violations"> & {
  /** The app's keys that root's watches received. `null` unless the clients run behind sidecars. */
  readonly exposedKeys: readonly string[] | null;
};

type WatchesOptions = {
  readonly members: readonly NodeUnderTest[];
  readonly sidecars: readonly NodeUnderTest[];
  readonly nowNs: () => number;
};

const silentMs = 1_500;
const watch = { path: "watch", request: schema.watchRequest, response: schema.watchResponse };

export function startWatches({ members, sidecars, nowNs }: WatchesOptions): Watches {
  const stopping = new AbortController();
  const options = { nowNs, signal: stopping.signal, isPartial: sidecars.length > 0 };
  const ofRoot = startGroup(members, options);
  const ofApp = sidecars.length > 0 ? startGroup(sidecars, options) : null;
  const groups = ofApp === null ? [ofRoot] : [ofRoot, ofApp];
  return {
    watchedRevision: () => Math.min(...groups.map((group) => group.watchedRevision())),
    async findGap() {
      const gaps = await Promise.all(groups.map((group) => group.findGap()));
      return gaps.find((gap) => gap !== null) ?? null;
    },
    async stop() {
      stopping.abort();
      await Promise.all(groups.flatMap(({ watching }) => watching));
      if (ofApp !== null) return mergeChanges(ofRoot.changes, ofApp.changes);
      const { observed, violations } = ofRoot.changes;
      return { observed, violations, exposedKeys: null };
    },
  };
}

type GroupOptions = Pick<WatchOptions, "nowNs" | "signal"> & { readonly isPartial: boolean };

/** Starts watches that all receive the same revisions. */
function startGroup(nodes: readonly NodeUnderTest[], { isPartial, ...options }: GroupOptions) {
  const changes = createChanges({ isPartial });
  const cursors = nodes.map(({ name }) => changes.follow(`the watch of ${name}`, firstRevision));
  let endRevision: number | null = null;
  return {
    changes,
    watching: cursors.map((follower, node) =>
      watchWithFailover({ ...options, nodes, follower, node }),
    ),
    watchedRevision: () => Math.min(...cursors.map((cursor) => cursor.lastRevision())),
    async findGap(): Promise<string | null> {
      endRevision ??= await writeEndMarker(nodes);
      const revision = endRevision;
      if (revision === null)
        return `none of ${nodes.map(({ name }) => name)} accepted a last write`;
      const laggard = cursors.findIndex((cursor) => cursor.lastRevision() < revision);
      if (laggard < 0) return null;
      return `the watch of ${nodes[laggard]?.name} received events up to revision ${cursors[laggard]?.lastRevision()} of ${revision}`;
    },
  };
}

/** A watch that has received this write has received everything before it. @returns its revision */
async function writeEndMarker(nodes: readonly NodeUnderTest[]): Promise<number | null> {
  for (const node of nodes) {
    const key = toBytes(`chaos/end/${node.name}`);
    const success = [create(schema.requestOp, { request_put: create(schema.putRequest, { key }) })];
    const reply = await callEtcd(node, txn, { success });
    if (reply.outcome === "ok") return reply.response.header?.revision ?? null;
  }
  return null;
}

type WatchOptions = {
  readonly nodes: readonly NodeUnderTest[];
  readonly nowNs: () => number;
  readonly signal: AbortSignal;
  /** The watch's cursor, not a Raft follower. */
  readonly follower: WatchCursor;
  readonly node: number;
};

/**
 * Watches the keys below `chaos/` and the cluster's internal keys, from the last revision that `cursor` has seen. It
 * starts at `node`, and fails over to the next node when the stream ends. No other keys are written, so the watch must
 * receive every revision of the keys that it may read.
 */
export async function watchWithFailover({
  nodes,
  follower,
  node,
  nowNs,
  signal,
}: WatchOptions): Promise<void> {
  const wholeStore = { key: toBytes("\0"), range_end: toBytes("dstack-cluster/\xff") };
  for (let nodeIndex = node; !signal.aborted; nodeIndex += 1) {
    const start_revision = follower.lastRevision() + 1;
    const create_request = create(schema.watchCreateRequest, { ...wholeStore, start_revision });
    const target = nodes[nodeIndex % nodes.length] ?? { url: "" };
    await streamEtcd(
      { ...target, silentMs, signal },
      watch,
      { create_request },
      ({ events, canceled }) => {
        follower.addEvents(events.map(toEvent), nowNs());
        return !canceled;
      },
    );
    await delay(20, undefined, { signal }).catch(() => undefined);
  }
}
