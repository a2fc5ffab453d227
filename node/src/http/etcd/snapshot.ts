/**
 * etcd's Snapshot call: streams a copy of all clients' keys in the framing that etcd's clients expect. It consists of a
 * snapshot in this cluster's own format, zero padding to a multiple of 512 bytes, and the SHA-256 of both, which
 * clients check. stateMachine/etcd/snapshotKeys.ts selects the internal keys in it.
 */

import { createHash } from "node:crypto";
import { recordRefusal } from "../../lib/loadLimits.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { snapshotResponse } from "../../stateMachine/etcd/maintenanceSchema.ts";
import { create, type ValueOf } from "../../stateMachine/etcd/message.ts";
import { toBytes } from "../../store/bytes.ts";
import { encodeListing, type Listing } from "../../store/snapshot.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { toAbortSignal } from "./callSignal.ts";
import { type Call, createResponseHeader } from "./context.ts";
import { requireRoot, toStorageVersion } from "./methods.ts";
import type { ResponseStream, StreamHandler } from "./streamTypes.ts";

const sectorBytes = 512;
const pieceBytes = 65_536;
/**
 * Maximum number of concurrent copies. Each copy retains its key versions and their files until its client has read it.
 */
const copiesMax = 4;
/** Time for a client to read the next piece. */
const timeoutMs = 30_000;
let activeCopies = 0;

export function snapshot(
  call: Call,
  responses: ResponseStream<ValueOf<typeof snapshotResponse>>,
): StreamHandler<unknown> {
  let hasRequest = false;
  let drained = Promise.withResolvers<void>();

  async function send(): Promise<void> {
    // The copy has the keys of all clients.
    await requireRoot(call);
    const { listing, release } = await call.service.store.copy();
    try {
      await clientWork.runSteps(sendCopy(listing));
    } finally {
      release();
    }
    responses.end();
  }

  /** `remaining_bytes` does not count the hash. */
  function* sendCopy(listing: Listing): Steps<void> {
    const header = createResponseHeader(call, listing.at.data);
    const version = toStorageVersion(call.service.etcdVersion);
    const hash = createHash("sha256");
    let remainingBytes = Math.ceil(listing.bytes / sectorBytes) * sectorBytes;

    function* sendBlob(blob: Buffer, remaining_bytes: number): Steps<void> {
      drained = Promise.withResolvers();
      const message = { header, version, remaining_bytes, blob: toBytes(blob.toString("latin1")) };
      const isFlushed = responses.send(create(snapshotResponse, message));
      if (isFlushed || call.signal.aborted) yield;
      else yield* waitFor(untilDrained());
      if (call.signal.aborted) throw new EtcdError("deadline");
    }

    function* sendPart(part: Uint8Array): Steps<void> {
      for (let offset = 0; offset < part.length; offset += pieceBytes) {
        const blob = Buffer.from(part.subarray(offset, offset + pieceBytes));
        hash.update(blob);
        remainingBytes -= blob.length;
        yield* sendBlob(blob, remainingBytes);
      }
    }

    yield* encodeListing(listing, sendPart);
    yield* sendPart(new Uint8Array(remainingBytes));
    yield* sendBlob(hash.digest(), 0);
  }

  async function untilDrained(): Promise<void> {
    const onAbort = () => drained.resolve();
    const signal = toAbortSignal(call.signal);
    const timer = setTimeout(() => drained.reject(new EtcdError("deadline")), timeoutMs);
    signal.addEventListener("abort", onAbort);
    await drained.promise.finally(() => {
      clearTimeout(timer);
      signal.removeEventListener("abort", onAbort);
    });
  }

  return {
    receive() {
      if (hasRequest) return;
      hasRequest = true;
      if (activeCopies >= copiesMax) {
        recordRefusal("backups");
        responses.end(new EtcdError("tooManyRequests"));
        return;
      }
      activeCopies += 1;
      send()
        .catch(responses.end)
        .finally(() => {
          activeCopies -= 1;
        });
    },
    drained: () => drained.resolve(),
    finished() {
      if (!hasRequest) responses.end(new EtcdError("noMessage"));
    },
  };
}
