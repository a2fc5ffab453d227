/** `deploy --phala` leaves no secret in a public file, also if an earlier release has put it there. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readDeployment, writeDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { checkMovedSecrets } from "../../../scripts/doctor/publishedSecrets.ts";
import { useDeployBed } from "./bed/deployBed.ts";

const bed = await useDeployBed();
const key = "Zk3v9QmXb7Lw2RtYc8Nd5HsGj4PfAe6U";
const url = `${bed.chain.url}/?id=${key}`;

function expectKeyHidden(): void {
  const files = readdirSync(bed.dir).filter((name) =>
    readFileSync(join(bed.dir, name), "utf8").includes(key),
  );
  expect(files.filter((name) => !name.endsWith(".env"))).toEqual([]);
  expect(bed.listServing()).toHaveLength(3);
  for (const { appCompose, node } of bed.world.cvms) {
    expect(appCompose).toContain("/?id={key}");
    expect(node?.environment).toMatchObject({ RPC_KEYS: key });
  }
  expect(bed.transcript.join().replaceAll(/^\$ .*|,\$ .*/gm, "")).not.toContain(key);
}

test("a new cluster gets its API key as a secret, and the same command changes nothing", async () => {
  await bed.reset({ members: 0 });
  const args = [...bed.listCreationArguments().slice(0, -1), `RPC_URLS=${url}`];
  const [run] = await bed.deployFully(args);
  expect(run?.text).not.toContain("has published");
  expectKeyHidden();
  expect(await checkMovedSecrets(bed.dir, ["node1"])).toEqual([]);
  for (const again of [args, []])
    expect(await bed.deploy(again)).toMatchObject({ code: 0, changeCount: 0 });
});

test("a published key moves with the next run, across a timelock's delay, and is named", async () => {
  await bed.reset({ owner: "timelock" });
  const saved = (await readDeployment(bed.dir)) ?? expect.fail();
  await writeDeployment(bed.dir, { ...saved, values: { ...saved.values, RPC_URLS: url } });
  const [run] = await bed.deployFully();
  expect(run?.stderr).toContain("published a password or a key in RPC_URLS: replace it");
  expectKeyHidden();
  expect(bed.world.outageCount).toBe(0);

  expect(await checkMovedSecrets(bed.dir, ["node1", "node2"])).toMatchObject([
    { result: "ill", found: expect.stringMatching(/^key 1 of RPC_KEYS was once .* still use it$/) },
  ]);
  await bed.deployFully([`RPC_URLS=${url.replace("Zk3", "New")}`]);
  expect(await checkMovedSecrets(bed.dir, ["node1", "node2"])).toEqual([]);
});

test("a secret that cannot move is refused before anything changes", async () => {
  await bed.reset();
  const { text } = await bed.expectRefusal(
    ["IPFS_API_URL=http://me:sesame@kubo:5001"],
    "without a login",
  );
  expect(text).not.toContain("sesame");
});
