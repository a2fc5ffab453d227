import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  type JobContext,
  type JobRequest,
  postJob,
} from "../../../../scripts/optional/jobs/post.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const module = "scripts/commands/demo/words.wasm";
/** Never used: the command needs no cluster and no chain here. */
const context = {} as JobContext;

test("a job is not funded if its module is invalid or an input file is missing", async () => {
  const folder = temporaryFolder();
  const text = join(folder, "words.wat");
  await writeFile(text, "(module)");
  const tryPost = (overrides: Partial<JobRequest>) =>
    postJob(context, { inputs: [], ...overrides } as JobRequest, () => expect.unreachable());
  await expect(tryPost({ module: text })).rejects.toThrow(
    `--module ${text}: expected a WebAssembly module`,
  );
  await expect(tryPost({ module, inputs: ["nowhere"] })).rejects.toThrow(
    "--input nowhere: there is no such file",
  );
});
