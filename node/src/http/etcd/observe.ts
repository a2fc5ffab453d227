/** etcd's Election/Observe: streams the leader of an election, and each value that a leader proclaims, in order. */

import { type leaderRequest, leaderResponse } from "../../stateMachine/etcd/concurrencySchema.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { measureKeyValue, readValues, toKeyValue } from "../../stateMachine/etcd/keyValues.ts";
import { create, type ValueOf } from "../../stateMachine/etcd/message.ts";
import {
  type KeyValue,
  type WatchResponse,
  watchCreateRequest,
  watchRequest,
} from "../../stateMachine/etcd/schema.ts";
import { type Bytes, toBytes } from "../../store/bytes.ts";
import { visitInSteps } from "../../store/keyspace.ts";
import { sortSteps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";
import { type Call, createResponseHeader, readInSteps } from "./context.ts";
import { getQueueInterval } from "./lockQueue.ts";
import { openStreamMemory } from "./streamMemory.ts";
import type { ResponseStream, StreamHandler } from "./streamTypes.ts";
import { watch } from "./watch.ts";

type Request = ValueOf<typeof leaderRequest>;

/** Candidates added per step, which takes about 0.2 ms. */
const candidatesPerStep = 500;
/**
 * Number of candidates whose values are read in advance. The value of a later candidate is read when it becomes the
 * leader.
 */
const readCandidatesMax = 16;
/** The memory of a candidate, without its key and value. */
const candidateBytes = 200;
const oldestFirst = (a: Version, b: Version): number => a.createRevision - b.createRevision;

export function observe(
  call: Call,
  responses: ResponseStream<ValueOf<typeof leaderResponse>>,
): StreamHandler<Request> {
  /** The candidates, oldest first, because a map keeps the order of insertion. */
  const candidates = new Map<Bytes, KeyValue>();
  let lastSent: KeyValue | null = null;
  let hasRequest = false;
  const watchHandler = watch(call, { send: onWatchResponse, end: responses.end });
  const memory = openStreamMemory(call, (error) => {
    candidates.clear();
    responses.end(error);
  });

  /**
   * @param kv null to remove the candidate
   * @throws EtcdError noStreamRoom
   */
  function setCandidate(key: Bytes, kv: KeyValue | null): void {
    const previous = candidates.get(key);
    if (kv === null) candidates.delete(key);
    else if (memory.reserve(candidateBytes + measureKeyValue(kv))) candidates.set(key, kv);
    else throw new EtcdError("noStreamRoom");
    if (previous !== undefined) memory.free(candidateBytes + measureKeyValue(previous));
  }

  /** @returns whether the client keeps up */
  function sendLeader(revision: number): boolean {
    const [leaderEntry] = candidates.values();
    const isNew = leaderEntry !== undefined && leaderEntry !== lastSent;
    lastSent = leaderEntry ?? null;
    if (!isNew) return true;
    const header = createResponseHeader(call, revision);
    return responses.send(create(leaderResponse, { header, kv: leaderEntry }));
  }

  function onWatchResponse({ header, events, canceled }: WatchResponse): boolean {
    // The history is compacted. A client that asks again starts with the current leader.
    if (canceled) responses.end();
    let keepsUp = true;
    for (const { type, kv } of events) {
      if (kv === null) continue;
      setCandidate(kv.key, type === "PUT" ? kv : null);
      keepsUp = sendLeader(header?.revision ?? 0);
    }
    return keepsUp;
  }

  async function start({ name }: Request): Promise<void> {
    const queue = getQueueInterval(name);
    const { revision } = await readInSteps(
      call,
      "linearizable",
      function* (rights, { data }, revisions) {
        rights.requireRead(queue);
        const versions: Version[] = [];
        yield* visitInSteps(data, queue, revisions.data, (version) => versions.push(version) > 0);
        for (const key of candidates.keys()) setCandidate(key, null);
        for (const version of yield* sortSteps(versions, oldestFirst)) {
          setCandidate(version.key, toKeyValue(version));
          if (candidates.size % candidatesPerStep === 0) yield;
        }
        yield* readValues([...candidates.values()].slice(0, readCandidatesMax));
        return { revision: revisions.data };
      },
    );
    sendLeader(revision);
    const create_request = create(watchCreateRequest, {
      key: queue.from,
      range_end: queue.to ?? toBytes("\0"),
      start_revision: revision + 1,
    });
    watchHandler.receive(create(watchRequest, { create_request }));
  }

  return {
    receive(request) {
      if (hasRequest) return;
      hasRequest = true;
      start(request).catch(responses.end);
    },
    drained: watchHandler.drained,
    finished() {
      if (!hasRequest) responses.end(new EtcdError("noMessage"));
    },
  };
}
