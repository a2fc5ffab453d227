import { readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { RefusedError } from "../../../../node/client/index.ts";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { computeCid } from "../../../../node/src/services/cid.ts";
import { jobBookAbi } from "../../../../scripts/optional/contracts/jobBook.abi.ts";
import { formatJob, inspectJob, type JobView } from "../../../../scripts/optional/jobs/show.ts";
import { createContentClient } from "../../../../scripts/optional/jobs/worker/content.ts";
import type { Market } from "../../../../scripts/optional/jobs/worker/market.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const book = `0x${"b0".repeat(20)}`;
const submittedJob: JobView = {
  id: "c1",
  status: "submitted",
  creator: "0xc",
  worker: "0xa",
  progress: 100,
  reward: "500000000000000000",
  token: null,
  endsAt: 1_000_000_000,
  result: [],
  resultNames: null,
  lastError: null,
  disputeReason: null,
  chain: { book, closedIn: null },
};
const resultBytes = new TextEncoder().encode("7");

/** The contract, which keeps this fee for the job. */
function chainWith(feeBasisPoints: number): Endpoint {
  const jobOf = AbiFunction.fromAbi(jobBookAbi, "jobOf");
  const zeroAddress = `0x${"00".repeat(20)}` as const;
  const job = {
    creator: zeroAddress,
    expiresAt: 0n,
    feeBasisPoints,
    provider: zeroAddress,
    token: zeroAddress,
  };
  const storedJob = { ...job, escrow: 0n, funding: `0x${"00".repeat(32)}` as const };
  const call = async () => AbiFunction.encodeResult(jobOf, storedJob);
  return { call } as unknown as Endpoint;
}

function marketWith(job: JobView, output: string | null, file: Uint8Array, rpc = chainWith(0)) {
  const unknown = { status: 404, code: "output.none", title: "None", outcome: "definite" } as const;
  const call = async (route: string) => {
    if (!route.endsWith("/output")) return job;
    if (output !== null) return { output };
    throw new RefusedError(unknown, { outcome: "definite", idempotencyKey: null });
  };
  const market = { call, raw: async () => file, signUpload: () => "" } as unknown as Market;
  return { market, content: createContentClient(market), rpc };
}

test("a job shows its worker, its output, and the end of its review period", async () => {
  const text = formatJob(
    await inspectJob(marketWith(submittedJob, "7 words\n", resultBytes), { id: "c1" }),
  );
  expect(text.split("\n")).toEqual([
    "c1",
    "state     submitted: review the result until 2001-09-09T01:46:40.000Z; then it is paid unless you dispute it",
    "worker    0xa",
    "progress  100 %",
    "reward    0.5",
    "output:",
    "7 words",
  ]);
});

test("an open job shows which workers are excluded", async () => {
  const open = { ...submittedJob, status: "open", failedBy: ["0xa", "0xb", "0xa", "0xa"] };
  const text = formatJob(await inspectJob(marketWith(open, null, resultBytes), { id: "c1" }));
  expect(text).toContain(
    "open: waiting for a worker other than 0xa; a result can be submitted until",
  );
  const postponed = { ...open, isPostponed: true, after: ["c2"], afterState: "confirmed" };
  const later = formatJob(await inspectJob(marketWith(postponed, null, resultBytes), { id: "c1" }));
  expect(later).toContain("open: waiting for c2 to be confirmed; a result can");
});

test("a job without a description is not shown as waiting for a worker", async () => {
  const bare = { ...submittedJob, status: "open", kind: null };
  const text = formatJob(await inspectJob(marketWith(bare, null, resultBytes), { id: "c1" }));
  expect(text).toContain('no description yet, so no worker can start it; "job cancel c1"');
});

test("the fee is shown beside the reward", async () => {
  const text = formatJob(
    await inspectJob(marketWith(submittedJob, null, resultBytes, chainWith(150)), { id: "c1" }),
  );
  expect(text).toMatch(/^reward +0\.5, after a fee of 1\.5 % set by governance$/m);
});

test("a disputed job shows the reason, and a finished job shows whether its reward has been paid", async () => {
  const textFor = async (overrides: Partial<JobView>) =>
    formatJob(
      await inspectJob(marketWith({ ...submittedJob, ...overrides }, null, resultBytes), {
        id: "c1",
      }),
    );
  const disputed = await textFor({ status: "disputed", disputeReason: "it is empty" });
  expect(disputed).toMatch(/^dispute +it is empty$/m);
  expect(await textFor({ status: "confirmed" })).toContain('"job settle c1" pays out the reward');
  const paid = { status: "confirmed", chain: { book, closedIn: "0x7a" } };
  expect(await textFor(paid)).toContain("the reward was paid out in 0x7a");
});

test("result files are written only if they match their CIDs", async () => {
  const dir = join(temporaryFolder(), "result");
  const cid = await computeCid(resultBytes);
  const job = { ...submittedJob, result: [cid] };
  const forged = marketWith(job, null, new TextEncoder().encode("8"));
  await expect(inspectJob(forged, { id: "c1", dir })).rejects.toThrow(`in place of ${cid}`);
  expect(await readdir(dir)).toEqual([]);
  await inspectJob(marketWith(job, null, resultBytes), { id: "c1", dir });
  expect(await readFile(join(dir, cid), "utf8")).toBe("7");
});

async function writeResult(name: string, dir: string, byCid = false) {
  const job = { ...submittedJob, result: [await computeCid(resultBytes)], resultNames: [name] };
  const inspection = await inspectJob(marketWith(job, null, resultBytes), { id: "c1", dir, byCid });
  return { text: formatJob(inspection), files: (await readdir(dir, { recursive: true })).sort() };
}

test("result files are also written under their names, unless the name is hidden or leaves the folder", async () => {
  const cid = await computeCid(resultBytes);
  const dir = temporaryFolder();
  for (const _ of ["first", "again"]) {
    const { text, files } = await writeResult("a/b", dir);
    expect(files).toEqual(["a", "a/b", cid]);
    expect(text).not.toContain("only by CID");
  }
  expect(await readFile(join(dir, "a/b"), "utf8")).toBe("7");
  for (const name of ["../a", ".git/config"]) {
    expect((await writeResult(name, temporaryFolder())).files).toEqual([cid]);
  }
  expect((await writeResult("a", temporaryFolder(), true)).files).toEqual([cid]);
});

test.for(["creator.key", "creator.key/a", "link/a", "dangling", "é".repeat(200)])(
  "a result file name that cannot be written (%#) does no harm, and the file is still written under its CID",
  async (name) => {
    const [dir, outside] = [temporaryFolder(), temporaryFolder()];
    await writeFile(join(dir, "creator.key"), "mine");
    await symlink(outside, join(dir, "link"));
    await symlink(join(outside, "new"), join(dir, "dangling"));
    expect((await writeResult(name, dir)).text).toContain(`only by CID  ${name}: `);
    expect(await readFile(join(dir, await computeCid(resultBytes)), "utf8")).toBe("7");
    expect(await readFile(join(dir, "creator.key"), "utf8")).toBe("mine");
    expect(await readdir(outside)).toEqual([]);
  },
);
