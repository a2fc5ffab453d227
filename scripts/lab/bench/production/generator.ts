/** Starts a load generator. One process serves both systems for a whole row, so its own code is compiled for both. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { compileCacheEnvironment } from "../../../lib/compileCache.ts";
import type { Tally } from "./clients.ts";
import type { GeneratorRequest, GeneratorResponse } from "./generatorProcess.ts";

export type LoadGenerator = {
  /** Takes one request at a time. @throws Error if a connection closes, or responses are missing */
  run(request: GeneratorRequest): Promise<Tally>;
  pid(): number | null;
  stop(): void;
};

const program = fileURLToPath(new URL("./generatorProcess.ts", import.meta.url));
/** Time allowed beyond the load itself, for connecting and for the last responses. */
const graceMs = 60_000;

export function startGenerator(signal: AbortSignal): LoadGenerator {
  const child = fork(program, { env: { ...process.env, ...compileCacheEnvironment } });
  const ended = new AbortController();
  child.on("error", (error) => ended.abort(error));
  child.once("exit", (code, cause) =>
    ended.abort(new Error(`the load generator exited (${cause ?? code})`)),
  );
  const cancelled = AbortSignal.any([signal, ended.signal]);

  async function run(request: GeneratorRequest): Promise<Tally> {
    const timer = setTimeout(
      () => ended.abort(new Error(`${request.system} left calls without a response`)),
      request.limits.seconds * 1_000 + graceMs,
    );
    try {
      child.send(request);
      const [response] = (await once(child, "message", { signal: cancelled })) as [
        GeneratorResponse,
      ];
      if ("error" in response) throw new Error(`${request.system}: ${response.error}`);
      return response;
    } catch (error) {
      throw cancelled.aborted ? cancelled.reason : error;
    } finally {
      clearTimeout(timer);
    }
  }

  return { run, pid: () => child.pid ?? null, stop: () => void child.kill("SIGKILL") };
}
