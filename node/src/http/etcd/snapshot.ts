/**
 * A copy of all clients' keys, in the form in which etcd's clients save one: this cluster's own snapshot, zeros up to a
 * multiple of 512 bytes, and the SHA-256 of both, which clients check.
 */
import { createHash } from "node:crypto";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { snapshotResponse } from "../../stateMachine/etcd/maintenanceSchema.ts";
import { create, type ValueOf } from "../../stateMachine/etcd/message.ts";
import { bytesOf } from "../../store/bytes.ts";
import { encodeListing, type Listing } from "../../store/snapshot.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { nodeSignalOf } from "./callSignal.ts";
import { type Call, headerOf } from "./context.ts";
import { asRoot } from "./methods.ts";
import type { Answers, Conversation } from "./streamTypes.ts";

const sectorBytes = 512;
const pieceBytes = 65_536;
/** Each copy keeps its versions and their files until its client has taken it. */
const copiesMax = 4;
/** Time for a client to take the next piece. */
const timeoutMs = 30_000;
let copies = 0;

export function snapshot(
  call: Call,
  answers: Answers<ValueOf<typeof snapshotResponse>>,
): Conversation<unknown> {
  let isAsked = false;
  let drained = Promise.withResolvers<void>();

  async function send(): Promise<void> {
    // The copy has the keys of all clients.
    await asRoot(call);
    const { listing, release } = await call.service.store.copy();
    try {
      await clientWork.runSteps(sendCopy(listing));
    } finally {
      release();
    }
    answers.end();
  }

  /** `remaining_bytes` does not count the hash. */
  function* sendCopy(listing: Listing): Steps<void> {
    const header = headerOf(call, listing.at.data);
    const hash = createHash("sha256");
    let left = Math.ceil(listing.bytes / sectorBytes) * sectorBytes;

    function* sendBlob(blob: Buffer, remaining_bytes: number): Steps<void> {
      drained = Promise.withResolvers();
      const message = { header, remaining_bytes, blob: bytesOf(blob.toString("latin1")) };
      const isTaken = answers.send(create(snapshotResponse, message));
      if (isTaken || call.signal.aborted) yield;
      else yield* waitFor(untilDrained());
      if (call.signal.aborted) throw new EtcdError("deadline");
    }

    function* sendPart(part: Uint8Array): Steps<void> {
      for (let at = 0; at < part.length; at += pieceBytes) {
        const blob = Buffer.from(part.subarray(at, at + pieceBytes));
        hash.update(blob);
        left -= blob.length;
        yield* sendBlob(blob, left);
      }
    }

    yield* encodeListing(listing, sendPart);
    yield* sendPart(new Uint8Array(left));
    yield* sendBlob(hash.digest(), 0);
  }

  async function untilDrained(): Promise<void> {
    const leave = () => drained.resolve();
    const signal = nodeSignalOf(call.signal);
    const timer = setTimeout(() => drained.reject(new EtcdError("deadline")), timeoutMs);
    signal.addEventListener("abort", leave);
    await drained.promise.finally(() => {
      clearTimeout(timer);
      signal.removeEventListener("abort", leave);
    });
  }

  return {
    receive() {
      if (isAsked) return;
      isAsked = true;
      if (copies >= copiesMax) {
        answers.end(new EtcdError("tooManyRequests"));
        return;
      }
      copies += 1;
      send()
        .catch(answers.end)
        .finally(() => {
          copies -= 1;
        });
    },
    drained: () => drained.resolve(),
    finished() {
      if (!isAsked) answers.end(new EtcdError("noMessage"));
    },
  };
}
