/** Runs the commands that docs/ tells readers to type, on local clusters. */
import { execFile, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { startFaultCluster } from "../scripts/lab/faults/faultCluster.ts";

/** The order matters: one example kills a leader, and the next ones find the cluster healed. */
const examples = [
  { page: "docs/start/local-cluster.md", has: "order-17", shows: "settled" },
  { page: "docs/build/http.md", has: "order-17", shows: '"consistency":"linearizable"' },
  { page: "docs/build/etcd-api.md", has: "v3/kv/range", shows: "greeting\nhello\n" },
  { page: "docs/security/verify.md", has: "/receipts/", shows: "The receipt is valid." },
  {
    page: "docs/security/verify.md",
    has: "/proof?",
    shows: 'the key "greeting" had the value "hello"',
  },
];

const hasEtcdctl = spawnSync("etcdctl", ["version"]).status === 0;

test.skipIf(!hasEtcdctl)("the docs' examples work on a cluster as described", async () => {
  const basePort = await findBasePort(3);
  const { place } = await startFaultCluster(basePort);
  const folder = join(place.dataDir, "typed");
  await mkdir(folder);
  const env = { ...process.env, DSTACK_CLUSTER_DATA_DIR: place.dataDir };

  for (const { page, has, shows } of examples) {
    const typed = findShellBlock(page, has)
      .replace(/:808([123])/g, (_, digit) => `:${basePort + Number(digit) - 1}`)
      .replaceAll("npx dstack-cluster", resolve("scripts/dstack-cluster.js"));
    const args = ["-O", "expand_aliases", "-ec", typed];
    const { stdout } = await promisify(execFile)("bash", args, { cwd: folder, env });
    expect(stdout, page).toContain(shows);
  }
});

test.skipIf(!hasEtcdctl)("the guide's app stores a secret, and root is denied", async () => {
  const { place } = await startFaultCluster(await findBasePort(3), "--production");
  const env = { ...process.env, DSTACK_CLUSTER_DATA_DIR: place.dataDir };
  const run = (line: string) => promisify(execFile)("bash", ["-ec", line], { env });
  const lines = findShellBlock("docs/build/sidecar.md", "--role root").split("\n");
  const [, put = "", get = "", getAsOther = "", getAsRoot = ""] = lines;

  expect((await run(put)).stdout).toBe("OK\n");
  await expect(run(getAsRoot)).rejects.toMatchObject({
    stderr: expect.stringContaining("etcdserver: permission denied"),
  });
  // Only root may list the roles, so the denial above is not for a lack of that role.
  await expect(run(getAsRoot.replace(/get --prefix \S+/, "role list"))).resolves.toBeDefined();
  expect((await run(get)).stdout).toBe("/secret\n42\n");
  expect((await run(getAsOther)).stdout).toBe("");
  await expect(run("scripts/failures/kill-leader.sh")).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining("refuses /counter with status 401. Permissions are on"),
  });
});

/** The block of shell commands that contains this text. */
function findShellBlock(page: string, text: string): string {
  const blocks = readFileSync(page, "utf8").matchAll(/```sh\n(.*?)```/gs);
  const found = [...blocks].map(([, block = ""]) => block).find((block) => block.includes(text));
  if (found === undefined) throw new Error(`${page} has no example with ${text}`);
  return found;
}
