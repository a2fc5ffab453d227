/** Tells the client who leads an election, and each value that a leader proclaims, in order. */
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { keyValueOf, readValues } from "../../stateMachine/etcd/keyValues.ts";
import { create, type ValueOf } from "../../stateMachine/etcd/message.ts";
import { type leaderRequest, leaderResponse } from "../../stateMachine/etcd/queueSchema.ts";
import {
  type KeyValue,
  type WatchResponse,
  watchCreateRequest,
  watchRequest,
} from "../../stateMachine/etcd/schema.ts";
import { type Bytes, bytesOf } from "../../store/bytes.ts";
import { visitInSteps } from "../../store/keyspace.ts";
import { sortSteps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";
import { type Call, headerOf, readInSteps } from "./context.ts";
import { queueOf } from "./queue.ts";
import type { Answers, Conversation } from "./streamTypes.ts";
import { watch } from "./watch.ts";

type Request = ValueOf<typeof leaderRequest>;

/** Some 0.2 ms of work. */
const notedAtOnce = 500;
/** The values of later candidates are read when they lead. */
const readCandidatesMax = 16;
const oldestFirst = (a: Version, b: Version): number => a.createRevision - b.createRevision;

export function observe(
  call: Call,
  answers: Answers<ValueOf<typeof leaderResponse>>,
): Conversation<Request> {
  /** The oldest comes first, because a map keeps the order of insertion. */
  const candidates = new Map<Bytes, KeyValue>();
  let lastSent: KeyValue | null = null;
  let isAsked = false;
  const watching = watch(call, { send: follow, end: answers.end });

  /** @returns whether the client keeps up */
  function tellFirst(revision: number): boolean {
    const [first] = candidates.values();
    const isNew = first !== undefined && first !== lastSent;
    lastSent = first ?? null;
    if (!isNew) return true;
    const header = headerOf(call, revision);
    return answers.send(create(leaderResponse, { header, kv: first }));
  }

  function follow({ header, events, canceled }: WatchResponse): boolean {
    // The history is compacted. A client that asks again starts with the current leader.
    if (canceled) answers.end();
    let keepsUp = true;
    for (const { type, kv } of events) {
      if (kv === null) continue;
      if (type === "PUT") candidates.set(kv.key, kv);
      else candidates.delete(kv.key);
      keepsUp = tellFirst(header?.revision ?? 0);
    }
    return keepsUp;
  }

  async function begin({ name }: Request): Promise<void> {
    const queue = queueOf(name);
    const { revision } = await readInSteps(call, "linearizable", function* (rights, { data }, at) {
      rights.requireRead(queue);
      const versions: Version[] = [];
      yield* visitInSteps(data, queue, at.data, (version) => versions.push(version) > 0);
      candidates.clear();
      for (const version of yield* sortSteps(versions, oldestFirst)) {
        candidates.set(version.key, keyValueOf(version));
        if (candidates.size % notedAtOnce === 0) yield;
      }
      yield* readValues([...candidates.values()].slice(0, readCandidatesMax));
      return { revision: at.data };
    });
    tellFirst(revision);
    const create_request = create(watchCreateRequest, {
      key: queue.from,
      range_end: queue.to ?? bytesOf("\0"),
      start_revision: revision + 1,
    });
    watching.receive(create(watchRequest, { create_request }));
  }

  return {
    receive(request) {
      if (isAsked) return;
      isAsked = true;
      begin(request).catch(answers.end);
    },
    drained: watching.drained,
    finished() {
      if (!isAsked) answers.end(new EtcdError("noMessage"));
    },
  };
}
