/**
 * A copy of all clients' keys, in the form in which etcd's clients save one: this cluster's own snapshot, zeros up to a
 * multiple of 512 bytes, and the SHA-256 of both, which clients check.
 */
import { createHash } from "node:crypto";
import { EtcdError } from "../../commands/etcd/errors.ts";
import { snapshotResponse } from "../../commands/etcd/maintenanceSchema.ts";
import { create, type ValueOf } from "../../commands/etcd/message.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { StoreCopy } from "../../runtime/service.ts";
import { bytesOf } from "../../store/bytes.ts";
import { nodeSignalOf } from "./callSignal.ts";
import { type Call, headerOf } from "./context.ts";
import { asRoot } from "./methods.ts";
import type { Answers, Conversation } from "./streams.ts";

const sectorBytes = 512;
const pieceBytes = 65_536;
/** Each copy holds the whole store in memory until its client has taken it. */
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
    const copy = await call.service.store.copy();
    const header = headerOf(call, copy.revision);
    for (const { blob, remaining_bytes } of piecesOf(copy)) {
      drained = Promise.withResolvers();
      // A fast client takes each piece at once, and would otherwise get them all in one turn of the event loop.
      const isTaken = await clientWork.run(() => {
        const message = { header, remaining_bytes, blob: bytesOf(blob.toString("latin1")) };
        return answers.send(create(snapshotResponse, message));
      });
      if (!isTaken && !call.signal.aborted) await untilDrained();
      if (call.signal.aborted) return;
    }
    answers.end();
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

/** `remaining_bytes` does not count the hash. */
function* piecesOf({ state }: Pick<StoreCopy, "state">) {
  const hash = createHash("sha256");
  const total = Math.ceil(state.length / sectorBytes) * sectorBytes;
  for (let at = 0; at < total; at += pieceBytes) {
    const end = Math.min(at + pieceBytes, total);
    const blob = Buffer.alloc(end - at);
    blob.set(state.subarray(at, end));
    hash.update(blob);
    yield { blob, remaining_bytes: total - end };
  }
  yield { blob: hash.digest(), remaining_bytes: 0 };
}
