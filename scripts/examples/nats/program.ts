/**
 * Runs a job on a worker that listens on NATS. That worker gets `{jobId, dockerImage, inputFileCID}` and more,
 * fetches the inputs from `/ipfs/CID` at any member, and replies `{exitCode, output, files}`, with each file in base64.
 */
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { z } from "zod";
import { resultPaths } from "../../../node/src/optional/jobs/resultNames.ts";
import type { Program } from "../../optional/jobs/worker/program.ts";
import { request } from "./exchange.ts";
import { remoteProgram } from "./remoteProgram.ts";

const replySchema = z.object({
  exitCode: z.int().default(0),
  output: z.string().default(""),
  files: z.record(z.string(), z.base64()).default({}),
});

export function natsProgram(server: string, subject: string): Program {
  return remoteProgram(async ({ description, output }, signal) => {
    const { id: jobId, image: dockerImage, inputs, command } = description;
    const message = { jobId, dockerImage, inputFileCID: inputs[0] ?? "", inputs, command };
    const response = await request({ server, subject, text: JSON.stringify(message) }, signal);
    const { files, ...programExit } = replySchema.parse(JSON.parse(response));
    for (const path of resultPaths.parse(Object.keys(files))) {
      await mkdir(dirname(join(output, path)), { recursive: true });
      await writeFile(join(output, path), files[path] ?? "", "base64");
    }
    return { exitCode: programExit.exitCode, output: programExit.output.slice(-65_536) };
  });
}
