/**
 * Runs a job on Lamda's node agent.
 *
 * The agent listens on `jobs.dispatch.` followed by its address with a checksum, and reads `job_id`, `image_name` and
 * `input_file_cid`. It downloads that one input to /input/input, runs the image, and uploads /output/output. It does
 * not reply. All agents publish their progress on one subject instead.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as Address from "ox/Address";
import { z } from "zod";
import { readJson } from "../../../lib/readJson.ts";
import type { Program } from "../../../optional/jobs/worker/program.ts";
import { exchange } from "../exchange.ts";
import { remoteProgram } from "../remoteProgram.ts";
import type { Uploads } from "./uploads.ts";

const statusSchema = z.object({
  job_id: z.string(),
  status: z.string(),
  output_cid: z.string().default(""),
});

export function lamdaProgram(server: string, agent: string, uploads: Uploads): Program {
  const subject = `jobs.dispatch.${Address.checksum(agent)}`;
  return remoteProgram(
    async ({ name, description: { image, inputs, command }, output }, signal) => {
      // Otherwise the result would look like that of the job, although another one has run.
      if (command.length > 0) throw new Error("Lamda's agent takes no command: expected none");
      if (inputs.length !== 1) {
        throw new Error(`Lamda's agent takes exactly one input, got ${inputs.length}`);
      }
      // The agent keeps the folder of a failed job, so each attempt needs a new id.
      const text = JSON.stringify({ job_id: name, image_name: image, input_file_cid: inputs[0] });
      const job = { server, subject, text, responseSubject: "agent.status" };
      for await (const message of exchange(job, signal)) {
        const update = readJson(message, statusSchema);
        if (!update.ok || update.value.job_id !== name) continue;
        const { status, output_cid: cid } = update.value;
        if (status === "failed") break;
        if (status !== "completed") continue;
        const file = uploads.find(cid);
        if (file === undefined) {
          throw new Error(
            "the agent's result is unknown: expected it to be uploaded to the bridge",
          );
        }
        await writeFile(join(output, "output"), file);
        return { exitCode: 0, output: "" };
      }
      throw new Error("the agent reported a failure; the reason is only in its own log");
    },
  );
}
