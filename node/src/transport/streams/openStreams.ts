/** Monitors the open streams, and ends a stream when its other end is no longer a member's current boot. */
import type { Boot } from "../../consensus/state/ids.ts";
import type { Limits } from "../limits.ts";
import type { StreamAccess } from "../peers.ts";
import type { StreamEnd } from "./ends.ts";

export type Stream = {
  readonly localEnd: StreamEnd;
  readonly remoteEnd: StreamEnd;
  /** null if both ends are at this member. */
  readonly boot: Boot | null;
};

export type OpenStreams = {
  /** @returns a function to call once the stream is over */
  add(stream: Stream): () => void;
  /** Aborts all streams, also those that are added later. */
  close(): void;
};

/** dstack's gateway ends a connection after ten idle minutes. */
const sweepsPerKeepAlive = 60;

export function createOpenStreams(options: {
  readonly limits: Pick<Limits, "streamSweepMs" | "streamSilenceMs">;
  readonly isCurrent: (boot: Boot) => boolean;
  readonly access: Pick<StreamAccess, "findMemberByKey">;
}): OpenStreams {
  const { limits, isCurrent, access } = options;
  /**
   * For each stream, how long its other end has had no channel. The time is counted in sweeps, so a stall of this node
   * adds nothing.
   */
  const silentMs = new Map<Stream, number>();
  let sweeper: NodeJS.Timeout | undefined;
  let sweeps = 0;
  let isClosed = false;

  function sweep(): void {
    sweeps += 1;
    for (const [stream, previousSilentMs] of silentMs) {
      const { boot, remoteEnd } = stream;
      if (boot === null) continue;
      const ms =
        access.findMemberByKey(boot.bootKey) === null ? previousSilentMs + limits.streamSweepMs : 0;
      silentMs.set(stream, ms);
      if (!isCurrent(boot) || ms > limits.streamSilenceMs) abort(stream);
      else if (sweeps % sweepsPerKeepAlive === 0) remoteEnd.keepAlive?.();
    }
  }

  return {
    add: (stream) => {
      if (isClosed) abort(stream);
      if (silentMs.size === 0) sweeper = setInterval(sweep, limits.streamSweepMs);
      silentMs.set(stream, 0);
      return () => {
        silentMs.delete(stream);
        if (silentMs.size === 0) clearInterval(sweeper);
      };
    },
    close: () => {
      isClosed = true;
      for (const stream of silentMs.keys()) abort(stream);
    },
  };
}

function abort({ localEnd, remoteEnd }: Stream): void {
  localEnd.abort();
  remoteEnd.abort();
}
