/** The contract's owner lets a cluster go on without a lost member. */
import { expect, test } from "vitest";
import { increment } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { tryCli } from "../support/commandLine.ts";

const cluster = useCluster();
const stranger = "0xa0ee7a142d267c1f36714e4a8f75612f20a79720";
const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const permit = (...args: readonly string[]) =>
  tryCli(["permit-cold-start", ...args, "--data-dir", cluster.layout.dataDir, "--yes"]);

test.each([
  [[], "expected either the lost members, such as node3, or --withdraw"],
  [["node9"], "node9 is not a member: expected one of"],
  [
    ["node2", "node3"],
    "a cold start needs 2 of the 3 members, so it cannot go without node2 and node3",
  ],
])("permit-cold-start %j is refused", async (args, message) => {
  expect(await permit(...args)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});

test("permit-cold-start reports a signer that is not the owner", async () => {
  expect(await permit("node1", "--unlocked", stranger)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`The signer, ${stranger}, is not the account`),
  });
});

test("permit-cold-start warns of a member that responds", async () => {
  const { stderr } = await permit("node3", "--unlocked", stranger);
  expect(stderr).toContain("warning: node3 responds");
});

test("a cluster with one lost and one restarted member resumes with its data once the owner permits it", async () => {
  const before = await increment(url(0), { by: 7 });
  await Promise.all([0, 1].map((position) => cluster.kill(position, "SIGKILL")));
  await cluster.restart(1);

  const { code, stdout, stderr } = await permit("node1");
  expect(stderr).not.toContain("responds");
  expect([code, stdout]).toEqual([
    0,
    expect.stringContaining("permit one cold start without node1"),
  ]);
  await cluster.waitUntilServing(60_000, [1, 2]);
  expect((await increment(url(1))).value).toBe(before.value + 1);

  await cluster.restart(0);
  await cluster.waitUntilServing(60_000);
  expect((await increment(url(0))).value).toBe(before.value + 2);
});
