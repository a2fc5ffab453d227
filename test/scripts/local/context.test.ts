import { expect, test } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { type Context, prepare } from "../../../scripts/local/context.ts";
import { temporaryFolder } from "../../support/folders.ts";

test("only one of two concurrent starts gets the data directory, and the other's error names the holder", async () => {
  const options = { dataDir: temporaryFolder(), basePort: await findBasePort(1), nodeCount: 1 };

  const outcomes = await Promise.allSettled([prepare(options), prepare(options)]);

  const contexts = outcomes.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  const reasons = outcomes.flatMap((one) =>
    one.status === "rejected" ? [String(one.reason)] : [],
  );
  expect(contexts).toHaveLength(1);
  expect(reasons).toEqual([
    expect.stringMatching(`StartError: ${options.dataDir} is in use by process ${process.pid} `),
  ]);
  await end(contexts[0]);
  await end(await prepare({ ...options, fresh: true }));
});

async function end(context: Context | undefined): Promise<void> {
  await context?.update({ supervisor: null });
  context?.release();
}
