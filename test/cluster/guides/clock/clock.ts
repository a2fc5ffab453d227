/**
 * A clock that skips time, for all processes of a rehearsal at once. To them, a hop looks as if every machine had been suspended.
 *
 * A hop moves `performance.now()`, `Date`, the chain's time, and the timers of 30 s or more. An interval fires once for a
 * hop, however often it was due. A hop does not move:
 *
 * - shorter timers, `AbortSignal.timeout` and sockets' timeouts, which limit calls in flight. sidecarProbe.ts has one exception.
 * - `process.hrtime`, worker threads, the process that checks quotes' signatures, and the times of files.
 * - OpenSSL's clock. Members check the dates of workloads' certificates themselves.
 * - other programs, such as the app, Prometheus and MinIO. MinIO therefore refuses the members' later backups.
 * - leases and suspicions of the leader, because members do not count a suspension towards these.
 *
 * The chain gets six blocks for a hop, where a real one makes hundreds, because anvil keeps each block's state.
 */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { openCuts } from "./cuts.ts";

/** A proof names a block that is a few seconds old, so the last blocks have the chain's usual distance of a second. */
const denseBlocks = 5;

/** @returns the options that put Node.js, and each Node.js that it starts, on this clock */
export function prepareClock(clone: string): readonly string[] {
  const folder = join(clone, "clock");
  mkdirSync(folder);
  writeFileSync(join(folder, "skippedMs"), "0");
  const preload = new URL("./preload.ts", import.meta.url);
  preload.searchParams.set("folder", folder);
  return ["--import", preload.href];
}

export function openClock(clone: string, chain: Endpoint) {
  const file = join(clone, "clock/skippedMs");
  const readSkippedMs = () => Number(readFileSync(file, "utf8"));
  return {
    cuts: openCuts(join(clone, "clock")),
    async hop(minutes: number): Promise<void> {
      await chain.call("anvil_mine", [1, 60 * minutes - denseBlocks]);
      await chain.call("anvil_mine", [denseBlocks, 1]);
      writeFileSync(`${file}.new`, `${readSkippedMs() + 60_000 * minutes}`);
      renameSync(`${file}.new`, file);
    },
    /** @returns what sidecarProbe.ts has recorded since the last hop */
    listEvents(sidecarUrl: string): readonly string[] {
      const prefix = `${readSkippedMs()} `;
      return readFileSync(join(clone, `clock/sidecar-${new URL(sidecarUrl).port}`), "utf8")
        .split("\n")
        .flatMap((line) => (line.startsWith(prefix) ? line.slice(prefix.length) : []));
    },
  };
}
