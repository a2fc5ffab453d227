/** `dstack-cluster app-compose` as a person runs it. */
import { createHash } from "node:crypto";
import { mkdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { buildTemplate } from "../../../scripts/release/appCompose.ts";
import { computeComposeHash } from "../../../scripts/release/composeHash.ts";
import { sharedFolder } from "../../support/folders.ts";
import { runCommand } from "../run.ts";
import { digest, sampleRelease } from "./samples.ts";

const RPC_URLS = "RPC_URLS=https://eth.example/v2/{key},https://other.example";
const CONTRACT_ADDRESS = `CONTRACT_ADDRESS=0x${"5f".repeat(20)}`;
const release = ["--release", "1.0.0"];
const folder = sharedFolder();
const written = join(folder, "app-compose.json");

beforeAll(async () => {
  const composeFile = await readFile("compose/dstack.yaml", "utf8");
  const template = Buffer.from(buildTemplate(composeFile, `x/y@${digest}`));
  const recorded = { ...sampleRelease("1.0.0"), templateHash: computeComposeHash(template) };
  await mkdir(join(folder, "releases/1.0.0"), { recursive: true });
  await writeFile(join(folder, recorded.template), template);
  const changed = { ...recorded, version: "1.1.0", templateHash: "00".repeat(32) };
  await writeFile(join(folder, "releases.json"), JSON.stringify([recorded, changed]));
});

function run(...args: readonly string[]) {
  const pathArgs = ["--record", join(folder, "releases.json"), "--output", written];
  return runCommand(["app-compose", ...pathArgs, ...args]);
}

test("app-compose writes a cluster's app-compose.json, and prints its hash", async () => {
  const { code, output, complaint } = await run(...release, RPC_URLS, CONTRACT_ADDRESS);
  expect(complaint).toBe(`wrote ${written}; its compose hash:\n`);
  const file = await readFile(written);
  expect(code).toBe(0);
  expect(output).toBe(`${createHash("sha256").update(file).digest("hex")}\n`);
  expect(JSON.parse(file.toString()).docker_compose_file).toContain(
    '"RPC_URLS": "https://eth.example/v2/{key},https://other.example",\n',
  );
  const again = await run(...release, RPC_URLS, CONTRACT_ADDRESS, "COLD_START=majority");
  expect(again.complaint).toContain(`, replacing ${output.trim()}; its compose hash:`);
  await rm(written);
});

test.each([
  ["postgres://ann:secret@db/shop", true],
  ["postgres://ann@db:5432/shop", false],
  ["https://code.example/example/prometheus-s3-exporter", false],
  ["postgres://db/shop?user=ann&password=secret", true],
  ["postgres://db/shop?password=$$SECRET", false],
  ["--rpc=https://one.example/v3/0123456789abcdef0123456789abcdef,https://two.example", true],
])("the URL %s in a file of --with is refused: %s", async (url, isRefused) => {
  const file = `${written}.yaml`;
  await writeFile(
    file,
    `services: { a: { image: "a@sha256:${"ab".repeat(32)}", command: ["${url}"] } }`,
  );
  const { code, complaint } = await run(...release, RPC_URLS, CONTRACT_ADDRESS, "--with", file);
  expect([code, complaint.includes("has a password or a key")]).toEqual([
    isRefused ? 2 : 0,
    isRefused,
  ]);
  await rm(written, { force: true });
});

test("an API key is refused, and neither written nor repeated", async () => {
  const key = "0123456789abcdef0123456789abcdef";
  const urls = `RPC_URLS=https://one.example/v2/{key},https://two.example/v3/${key}`;
  const { code, complaint } = await run(...release, urls, CONTRACT_ADDRESS);
  expect(complaint).toMatch(
    /^error: entry 2 of RPC_URLS has a password or a key, .* write \{key\}/,
  );
  expect(complaint).not.toContain(key);
  expect(code).toBe(2);
  await expect(stat(written)).rejects.toThrow("ENOENT");
});

test.each<readonly [args: readonly string[], code: number, expected: RegExp]>([
  [[...release], 2, /missing required argument/],
  [[RPC_URLS, CONTRACT_ADDRESS], 2, /required option '--release/],
  [[...release, "RPC_URLS"], 2, /Expected NAME=value/],
  [[...release, RPC_URLS, RPC_URLS], 2, /Expected RPC_URLS once/],
  [[...release, RPC_URLS], 2, /^error: CONTRACT_ADDRESS: not set/],
  [
    [...release, RPC_URLS, `CONTRACT_ADDRESS=0x${"00".repeat(20)}`],
    2,
    /no contract is at the zero/,
  ],
  [[...release, RPC_URLS, CONTRACT_ADDRESS, "RPC_KEYS=a"], 2, /RPC_KEYS: differs for each member/],
  [
    [...release, RPC_URLS, CONTRACT_ADDRESS, `BACKUP_RECIPIENTS=age1${"q".repeat(58)}`],
    2,
    /BACKUP_RECIPIENTS: expected public keys .*typing mistake/,
  ],
  [
    [...release, RPC_URLS, CONTRACT_ADDRESS, `PRIVATE_BACKUP_RECIPIENTS=age1${"q".repeat(58)}`],
    2,
    /PRIVATE_BACKUP_RECIPIENTS: expected public keys .*typing mistake/,
  ],
  [
    [...release, RPC_URLS, CONTRACT_ADDRESS, `BACKUP_RECIPIENTS=AGE-SECRET-KEY-1${"Q".repeat(58)}`],
    2,
    /^error: BACKUP_RECIPIENTS: expected public keys [^Q]*; its value is not shown/,
  ],
  [["--release", "2.0.0", RPC_URLS, CONTRACT_ADDRESS], 1, /there is no release 2\.0\.0/],
  [["--release", "1.1.0", RPC_URLS, CONTRACT_ADDRESS], 1, /is not what was released: expected 00/],
  [[...release, RPC_URLS, CONTRACT_ADDRESS, "OTHER=a"], 1, /compose file has no OTHER/],
])("app-compose writes no file if its arguments are invalid", async (args, code, expected) => {
  const result = await run(...args);
  expect(result.complaint).toMatch(expected);
  expect(result).toMatchObject({ code, output: "" });
  await expect(stat(written)).rejects.toThrow(/ENOENT/);
});

test.each([
  ["SERVICES_OFF=events", "workers needs events"],
  ["SERVICES_ON=countr", "SERVICES_ON: expected some of"],
  ["SERVICES=/app/a.ts;/app/b.ts", "separated by commas"],
  ["FRONT_PORTS=8180-8190", "includes 8181"],
  ["FRONT_PORTS=8085-8095", "8090 belongs to dstack's guest agent"],
  ["SHARED_PORTS=db:8181", "8181 is the node's own"],
  ["DOCKER_SOCKET=on", "where the compose file mounts it"],
  ["TCB_POLICY=OutOfDate", "expected UpToDate among them"],
  ["NODE_MEMORY_LIMIT=8g STORE_MEMORY_QUOTA=1500MiB", "STORE_MEMORY_QUOTA: expected at most 857"],
])("%s is refused, because it cannot work in a CVM", async (values, problem) => {
  const { code, complaint } = await run(
    ...release,
    RPC_URLS,
    CONTRACT_ADDRESS,
    ...values.split(" "),
  );
  expect([code, complaint]).toEqual([2, expect.stringContaining(problem)]);
});
