/** `deploy` names each protection that is missing, before it sends anything. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as Value from "ox/Value";
import { afterAll, beforeAll, expect, test } from "vitest";
import { deployDevelopmentKms } from "../../../scripts/contracts/kms.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { writeDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { createRetryingEndpoint } from "../../../scripts/lib/patientEndpoint.ts";
import { productionImages } from "../../../scripts/release/osImages.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { sharedFolder, temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { runCommand } from "../run.ts";
import { blankDeployment } from "./samples.ts";

const [image, otherImage] = [productionImages[0].hash, `0x${"0e".repeat(32)}`] as const;
const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
const releases = sharedFolder();
let anvil: Anvil;
let common: readonly string[];

beforeAll(async () => {
  anvil = await startAnvil();
  const rpc = createRetryingEndpoint(anvil.url, patienceMs);
  const [operator = ""] = await anvil.rpc<readonly string[]>("eth_accounts");
  common = [
    ...["--kms", await deployDevelopmentKms(rpc, [image, otherImage]), "--rpc", anvil.url],
    ...["--record", await recordPlaceholderRelease(releases, "1.0.0"), "--release", "1.0.0"],
    ...["--unlocked", operator, "--no-gateway", "--fund", "0.1", `RPC_URLS=${anvil.url}`],
  ];
});
afterAll(() => anvil?.stop());

const deploy = (...args: readonly string[]) =>
  runCommand(["deploy", "--dir", temporaryFolder(), ...common, ...args]);

const safe = {
  device: ["--device", "d1".repeat(32)],
  anchors: ["ANCHOR_EVERY_MS=3600000"],
  backups: [`BACKUP_RECIPIENTS=${recipient}`],
};
const toArgs = (change: object) => Object.values({ ...safe, ...change }).flat();

test("funds with which no node can register are refused", async () => {
  // That is more than a registration costs, but less than a node may bid for it.
  const fund = Value.formatEther(800_000n * BigInt(`${await anvil.rpc("eth_gasPrice")}`));
  const { code, complaint } = await deploy(...toArgs({}), "--dry-run", "--fund", fund);
  expect([code, complaint]).toEqual([1, expect.stringContaining("--fund is too little")]);
});

test.each<readonly [change: object, warning: string | null]>([
  [{}, null],
  [{ image: ["--os-image", otherImage] }, "is not a known production image"],
  [{ device: ["--any-device"] }, "any machine may run a member"],
  [{ anchors: [] }, "without anchors"],
  [{ backups: [] }, "cannot be backed up"],
  [{ more: ["ROOT_PASSWORD=off"] }, "permissions are off"],
  [{ more: ["TLS=off"] }, "hosts can read and change"],
  [{ more: ["--public-logs"] }, "anyone can read the logs"],
  [{ more: ["--compose-hash", "c1".repeat(32)] }, "check it first with `compose-hash"],
])("a dry run with %j succeeds, and warns: %s", async (change, warning) => {
  const { code, output, complaint } = await deploy("--dry-run", "--json", ...toArgs(change));
  const { warnings } = JSON.parse(output) as { readonly warnings: readonly string[] };
  expect([code, warnings]).toEqual([0, warning === null ? [] : [expect.stringContaining(warning)]]);
  expect(complaint).toBe(warnings.map((each) => `warning: ${each}\n`).join(""));
});

test("a real run warns before its question", async () => {
  const args = toArgs({ more: ["--compose-hash", "c2".repeat(32)] });
  expect((await deploy(...args)).complaint).toMatch(/^warning: .*\nerror: cannot ask without/);
});

test("steps keep the plan's numbers if the owner has to send some of them", async () => {
  const [owner, wallet] = [`0x${"0f".repeat(20)}`, `0x${"a1".repeat(20)}`];
  const { output } = await deploy(
    "--yes",
    "--owner",
    owner,
    "--member",
    `node1=${wallet}`,
    ...toArgs({}),
  );
  const [, number] = /^ +(\d+) +fund node1/m.exec(output) ?? [];
  expect(output.match(/\d+(?= done)/g)).toEqual(["1", "2", number]);
});

test("a deployment by hand writes the database's password into each member's file", async () => {
  const dir = temporaryFolder();
  const database = "DATABASE_URL=postgres://me:sesame@db/x";
  const { code, complaint } = await runCommand([
    "deploy",
    "--dir",
    dir,
    ...common,
    "--yes",
    ...toArgs({}),
    database,
  ]);
  expect([code, complaint]).toEqual([0, ""]);
  const read = (name: string) => readFileSync(join(dir, name), "utf8");
  expect(read("node3.env")).toContain("\nDATABASE_PASSWORD=sesame\n");
  expect(read("deployment.json") + read("app-compose.json")).not.toContain("sesame");
});

test("a new deployment by hand pins the production image", async () => {
  const { output } = await deploy("--dry-run", ...toArgs({}));
  expect(output).toContain(`allow the OS image ${image}`);
});

test("a folder without a pinned image gets no new file until --os-image names one", async () => {
  const dir = temporaryFolder();
  const run = (...args: readonly string[]) =>
    runCommand(["deploy", "--dir", dir, ...common, ...args]);
  await writeDeployment(dir, {
    ...blankDeployment,
    chainId: Number(await anvil.rpc("eth_chainId")),
    kms: `0x${"0f".repeat(20)}`,
    contract: null,
  });
  expect(await run("--yes", ...toArgs({}))).toMatchObject({
    code: 1,
    complaint: expect.stringMatching(/^error: a host may boot any OS image/),
  });
  expect(await run("--dry-run", ...toArgs({}), "--os-image", image)).toMatchObject({ code: 0 });
});
