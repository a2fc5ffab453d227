/**
 * Runs a job on a worker that listens on NATS. That worker gets `{jobId, dockerImage, inputFileCID}` and more,
 * fetches the inputs from `/ipfs/CID` at any member, and replies `{exitCode, output, files}`, with each file in base64.
 */
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { z } from "zod";
import { makeFolder } from "../../../node/src/folder.ts";
import { resultPaths } from "../../../node/src/services/jobs/resultNames.ts";
import { describeError } from "../../lib/failure.ts";
import type { Program, ProgramExit, Task } from "../../operations/worker/program.ts";
import { request } from "./request.ts";

const replySchema = z.object({
  exitCode: z.int().default(0),
  output: z.string().default(""),
  files: z.record(z.string(), z.base64()).default({}),
});

/** NATS does not report when a worker dies, so a job fails if there is no reply within this time. */
const replyMsMax = 3_600_000;

export function natsProgram(server: string, subject: string): Program {
  async function run(
    { description, env, output }: Task,
    signal: AbortSignal,
  ): Promise<ProgramExit> {
    const { id: jobId, image: dockerImage, inputs, command } = description;
    if (Object.keys(env).length > 0) throw new Error("secret variables are not sent over NATS");
    const message = { jobId, dockerImage, inputFileCID: inputs[0] ?? "", inputs, command };
    const response = await request(server, subject, JSON.stringify(message), signal);
    const { files, ...programExit } = replySchema.parse(JSON.parse(response));
    for (const path of resultPaths.parse(Object.keys(files))) {
      await makeFolder(dirname(join(output, path)));
      await writeFile(join(output, path), files[path] ?? "", "base64");
    }
    return { exitCode: programExit.exitCode, output: programExit.output.slice(-65_536) };
  }

  return {
    async start(task) {
      const stopController = new AbortController();
      const signal = AbortSignal.any([stopController.signal, AbortSignal.timeout(replyMsMax)]);
      return {
        ended: run(task, signal).catch((error) => ({ exitCode: 1, output: describeError(error) })),
        progress: () => undefined,
        // The message format does not support pausing.
        pause: async () => undefined,
        stop: async () => stopController.abort(),
      };
    },
  };
}
