import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { description } from "../../../../node/src/optional/jobs/schema.ts";
import { lamdaProgram } from "../../../../scripts/examples/nats/lamda/program.ts";
import { createUploads, type Uploads } from "../../../../scripts/examples/nats/lamda/uploads.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { listenAsAgent, noNats, startNats, uploadRequest } from "../../../support/lamdaAgent.ts";

const agent = `0x${"ab".repeat(20)}`;
const cid = `bafkrei${"a".repeat(52)}`;
const image = `renderer@sha256:${"4f".repeat(32)}`;
const origin = "http://127.0.0.1";

async function upload({ app }: Uploads, content: string): Promise<string> {
  const response = await app.fetch(uploadRequest(origin, "secret", content));
  return ((await response.json()) as { IpfsHash: string }).IpfsHash;
}

async function runJob(server: string, uploads: Uploads, { env = {}, ...change }: Change = {}) {
  const output = temporaryFolder();
  const requirements = { cpu: 1, memoryMb: 64 };
  const job = { kind: "docker", image, inputs: [cid], deadline: 1, requirements, ...change };
  const task = { name: "try-1", description: description.parse(job), env, folder: "", output };
  const { signal } = new AbortController();
  const running = await lamdaProgram(server, agent, uploads).start(task, signal);
  return { ...(await running.ended), file: join(output, "output") };
}
type Change = { env?: Record<string, string>; command?: string[]; inputs?: string[] };

test("an upload needs the agent's token and a file", async () => {
  const { app } = createUploads("secret");
  expect((await app.fetch(uploadRequest(origin, "guess", "x"))).status).toBe(401);
  const withoutFile = new Request(uploadRequest(origin, "secret", ""), { body: "no form" });
  expect((await app.fetch(withoutFile)).status).toBe(400);
});

test("only the latest uploads are kept", async () => {
  const uploads = createUploads("secret");
  const cids = [];
  for (const content of "abcdae") cids.push(await upload(uploads, content));
  expect(cids.map((each) => uploads.find(each)?.length)).toEqual([1, undefined, 1, 1, 1, 1]);
});

test.each<[Change, string]>([
  [{ command: ["render"] }, "takes no command"],
  [{ inputs: [] }, "exactly one input, got 0"],
  [{ inputs: [cid, cid] }, "exactly one input, got 2"],
  [{ env: { KEY: "x" } }, "secret variables are not sent"],
])("a job with %j fails, because the agent would ignore that", async (change, reason) => {
  const ended = await runJob("no server is needed", createUploads("secret"), change);
  expect(ended).toMatchObject({ exitCode: 1, output: expect.stringContaining(reason) });
});

describe.skipIf(noNats)("over NATS", () => {
  test("the result is the file that the agent uploaded, whatever other jobs report", async () => {
    const [server, uploads] = [await startNats(), createUploads("secret")];
    await listenAsAgent(server, agent, async (job, publishStatus) => {
      publishStatus("processing");
      publishStatus("failed", { job_id: "another" });
      publishStatus("failed", { job_id: null });
      publishStatus("completed", { output_cid: await upload(uploads, JSON.stringify(job)) });
    });
    const { exitCode, file } = await runJob(server, uploads);
    expect([exitCode, JSON.parse(readFileSync(file, "utf8"))]).toEqual([
      0,
      { job_id: "try-1", image_name: image, input_file_cid: cid },
    ]);
  });

  test.each([
    ["failed", "the agent reported a failure"],
    ["completed", "expected it to be uploaded to the bridge"],
  ])("the status %s without an upload fails the job", async (status, reason) => {
    const server = await startNats();
    await listenAsAgent(server, agent, (_, publish) => publish(status, { output_cid: cid }));
    const ended = await runJob(server, createUploads("secret"));
    expect(ended).toMatchObject({ exitCode: 1, output: expect.stringContaining(reason) });
  });

  test("a job fails at once if the agent does not listen", async () => {
    const ended = await runJob(await startNats(), createUploads("secret"));
    expect(ended).toMatchObject({ exitCode: 1, output: expect.stringContaining("nobody has") });
  });
});
