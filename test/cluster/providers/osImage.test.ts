/** A cluster on the simulated Phala Cloud outlives its OS image. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { createClient } from "../../../node/client/index.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { counter } from "../../../node/src/services/counter/index.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { fileNames, readDeployment } from "../../../scripts/operations/deploy/deployment.ts";
import { readAllowlists } from "../../../scripts/operations/deploy/membership.ts";
import { readSecret } from "../../../scripts/operations/provision/defaults.ts";
import { productionImages } from "../../../scripts/operations/release/osImages.ts";
import { startConnect } from "../../support/connect.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { createOperator, type Operator } from "./operator.ts";

const [oldImage] = productionImages;

/** Increments the counter through `connect`, as root, with the client's default settings. */
async function startWriting({ rpc, root, dir, environment }: Operator, contract: string) {
  const { url } = await startConnect([contract, "--rpc", rpc, "--root", root], {
    env: environment,
  });
  const login = await fetch(`${url}/v3/auth/authenticate`, {
    method: "POST",
    body: JSON.stringify({ name: "root", password: readSecret(dir, fileNames.rootPassword) }),
  });
  const { token } = JSON.parse(await login.text());
  const service = createClient({ members: [url], token }).service<typeof counter>();
  const failures: string[] = [];
  let [isWriting, count] = [true, 0];
  const writers = Array.from({ length: 4 }, async () => {
    for (; isWriting; await pause(100)) {
      count += 1;
      await service.call("POST /increment").catch((error) => failures.push(String(error)));
    }
  });
  onTestFinished(() => {
    isWriting = false;
  });
  return async function stop() {
    isWriting = false;
    await Promise.all(writers);
    return { failures, count, value: (await service.call("GET /counter")).value };
  };
}

test("after its image is delisted, a lost member is replaced, and all move to the new image without a failed write", async () => {
  const operator = await createOperator(0, {}, 6);
  const { deploy, deployUntil, conditions, cvms, dir, rpc, countTransactions } = operator;
  const created = await deploy("--json");
  expect(created.code, created.stderr).toBe(0);
  const { contract } = JSON.parse(created.stdout);
  const oldCopy = join(temporaryFolder(), "deployment");
  cpSync(dir, oldCopy, { recursive: true });
  const stopWriting = await startWriting(operator, contract);

  conditions.listedImages.delete(oldImage.name);
  const lost = cvms.all[1] ?? expect.fail();
  await cvms.lose(lost);
  const survivors = cvms.all.map(({ instanceId, bootCount }) => ({
    instanceId,
    bootCount: bootCount + 1,
  }));
  const replace = ["--remove", "node2", "--members", "3"];
  const transactionCount = await countTransactions();
  expect((await deploy(...replace)).stderr).toContain("pass --move-to-os-image");
  const mistyped = await deploy(...replace, "--move-to-os-image", `0x${"91".repeat(32)}`);
  expect(mistyped.stderr).toContain("does not offer node3 the OS image");
  expect(await countTransactions()).toBe(transactionCount);

  await deployUntil("is healthy again", ...replace, "--move-to-os-image", newerImage.hash);
  const moved = await deploy();
  expect(moved.code, moved.stdout + moved.stderr).toBe(0);
  expect(moved.stdout + moved.stderr).not.toContain(oldImage.name);
  expect(cvms.all.map(({ image }) => image.hash)).toEqual(Array(3).fill(newerImage.hash));
  expect(cvms.all.slice(0, 2)).toMatchObject(survivors);
  expect(cvms.all[2]?.machine).not.toBe(lost.machine);

  const { failures, count, value } = await stopWriting();
  expect({ failures, value }).toEqual({ failures: [], value: count });
  const query = { composeHashes: [], devices: [], osImages: [oldImage.hash, newerImage.hash] };
  const allowed = await readAllowlists(createRpcEndpoint(rpc, 0, patienceMs), contract, query);
  expect(allowed.osImages).toEqual([newerImage.hash]);
  expect(await readDeployment(dir)).not.toHaveProperty("formerOsImages");
  const { plan } = JSON.parse((await deploy("--dry-run", "--json")).stdout);
  expect(plan).toMatchObject({ transactions: [], create: [], restart: [] });
  expect((await deploy("--dir", oldCopy)).stderr).toMatch(
    /node2 was removed from the cluster.*no longer allows this folder's OS image/s,
  );
}, 900_000);

test("a dry run reports every mismatch, and spends nothing", async () => {
  const { deploy, conditions, dishonesty, cvms, countTransactions } = await createOperator();
  conditions.listedImages.delete(oldImage.name);
  conditions.cvmCountMax = 1;
  dishonesty.add("offers-root-script");
  const { code, stderr } = await deploy("--dry-run", "--fund", "999999");
  expect(code).not.toBe(0);
  expect(stderr.split("\n").filter((line) => line.startsWith("error:"))).toEqual([
    expect.stringContaining("no machine offers the production image"),
    expect.stringContaining("a file that is not the release's"),
    expect.stringContaining("send it more ether"),
    expect.stringContaining("CVM"),
  ]);
  expect([cvms.all.length, await countTransactions()]).toEqual([0, 0]);
});
