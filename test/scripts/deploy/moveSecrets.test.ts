/** Which secrets leave a deployment's values, and which are refused. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parseDeployOptions } from "../../../scripts/deploy/cli.ts";
import { moveSecrets } from "../../../scripts/deploy/moveSecrets.ts";
import { writeDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { blankDeployment } from "./samples.ts";

const key = "0123456789abcdef0123456789abcdef";
const [a, b] = ["https://a.example", "https://b.example"];
const wallet = `0x${"a1".repeat(20)}` as const;

function move(args: readonly string[], dir = temporaryFolder(), environment = {}) {
  return moveSecrets(parseDeployOptions(["--rpc", a, "--dir", dir, ...args]), environment);
}

async function saveFolder(values: Record<string, string>, ...files: readonly string[]) {
  const dir = temporaryFolder();
  await writeDeployment(dir, {
    ...blankDeployment,
    chainId: 1,
    kms: wallet,
    contract: null,
    values,
    members: { node1: wallet, node2: wallet },
  });
  for (const [index, text] of files.entries())
    writeFileSync(join(dir, `node${index + 1}.env`), text);
  return dir;
}

test.each([
  [`${a}/v2/${key}, ${b}/?id=${key}1`, `${a}/v2/{key}, ${b}/?id={key}`, `${key},${key}1`],
  [`${a}/onlyLettersInThisApiKey/base`, `${a}/{key}/base`, "onlyLettersInThisApiKey"],
  [`${a}/?chain=base&apiKey=short`, `${a}/?chain=base&apiKey={key}`, "short"],
])("RPC_URLS=%s becomes %s", async (given, RPC_URLS, RPC_KEYS) => {
  const { values, secrets } = await move([`RPC_URLS=${given}`]);
  expect([values, secrets]).toEqual([{ RPC_URLS }, { RPC_KEYS }]);
});

test.each([
  ["postgres://me:a%40b@db/x", "postgres://me@db/x"],
  ["postgres://me:other@db/x?password=a@b&sslmode=require", "postgres://me@db/x?sslmode=require"],
])("DATABASE_URL=%s becomes %s", async (given, DATABASE_URL) => {
  const { values, secrets } = await move([`DATABASE_URL=${given}`]);
  expect([values, secrets]).toEqual([{ DATABASE_URL }, { DATABASE_PASSWORD: "a@b" }]);
});

test.each([
  `RPC_URLS=${a}/?key={key},https://the-long-name-of-host-1/ethereum-mainnet-archive`,
  "PUBLIC_ROUTES=GET /a-long-route-of-version-2",
  "BACKUP_S3_URL=s3://bucket/a-long-prefix-of-the-year-2027",
  "DATABASE_URL=postgres://me@db:5432/a_long_name_of_database_1",
])("%s has no secret", async (value) => {
  const { values, secrets } = await move([value]);
  expect([Object.entries(values).flat().join("="), secrets]).toEqual([value, {}]);
});

test.each([
  [`RPC_URLS=${a},https://me:sesame@b.example`, "entry 2 of RPC_URLS"],
  [`RPC_URLS=${a}/?token=with.dots`, "RPC_URLS"],
  [`PCCS_URL=${a}/${key}`, "PCCS_URL"],
  ["DATABASE_URL=postgres://me:a%0ALOG_LEVEL=debug@db/x", "DATABASE_URL"],
])("%s is refused", async (value, place) => {
  await expect(move([value])).rejects.toThrow(`${place} has a password or a key`);
});

test.each([
  ["environment: { POSTGRES_PASSWORD: open-sesame }", "POSTGRES_PASSWORD of db"],
  ["environment: [RPC_KEYS=open-sesame]", "RPC_KEYS of db"],
  ["environment: [CLOUDFLARE_API_TOKEN=open-sesame]", "CLOUDFLARE_API_TOKEN of db"],
  ["environment: [AWS_SECRET_ACCESS_KEY=open-sesame]", "AWS_SECRET_ACCESS_KEY of db"],
  ["environment: [SECRET_KEY=open-sesame]", "SECRET_KEY of db"],
  [`environment: { ETH_RPC_URL: "${a}/${key}" }`, "a URL of db"],
  [`environment: ["RPC_URLS=${a}/{key},${b}/${key}"]`, "a URL of db"],
  [`environment: ["RPC_URLS=${a}/{key}", PAYMENT_TOKEN=0x${"12".repeat(20)}]`, null],
  ["command: ['postgres://me:sesame@db/x']", "a URL of db"],
  ["environment: [ALLOW_EMPTY_PASSWORD=yes, A_SECRET=/run/secrets/a]", null],
])("--with and %s: the refusal names %s", async (field, place) => {
  const file = join(temporaryFolder(), "with.yaml");
  writeFileSync(file, `services: { db: { image: "a@sha256:${"ab".repeat(32)}", ${field} } }`);
  const refusal = await move(["--with", file]).then(() => null, String);
  expect(refusal).toEqual(place && expect.stringContaining(`${place} in --with`));
});

test("a moved key takes its place among the exported ones", async () => {
  const args = [`RPC_URLS=${a}/${key},${b}/{key}`, `REPUTATION_RPC_URLS=${a}/{key}`];
  const { secrets } = await move(args, temporaryFolder(), { RPC_KEYS: "second,third" });
  expect(secrets).toEqual({ RPC_KEYS: `${key},second,third` });
  await expect(move(args)).rejects.toThrow("expected one for each {key}, 2,");
});

test("a saved key stays with its URL, and goes to no other provider", async () => {
  const values = { RPC_URLS: `${a}/{key},${b}/{key}` };
  const dir = await saveFolder(values, "RPC_KEYS=ofA,ofB");
  const reordered = [`RPC_URLS=${b}/{key},${a}/${key}`];
  expect((await move(reordered, dir)).secrets).toEqual({ RPC_KEYS: `ofB,${key}` });
  const other = [`RPC_URLS=https://c.example/{key},${a}/${key}`];
  await expect(move(other, dir)).rejects.toThrow("RPC_KEYS: expected");
  const differing = await saveFolder(values, "RPC_KEYS=ofA,ofB", "RPC_KEYS=own,keys");
  await expect(move(reordered, differing)).rejects.toThrow("RPC_KEYS: expected");
});

test("the password that the members use outlasts a published one that it overruled", async () => {
  const dir = await saveFolder(
    { DATABASE_URL: "postgres://me:old@db/x" },
    "DATABASE_PASSWORD=used",
  );
  expect((await move([], dir)).secrets).toEqual({ DATABASE_PASSWORD: "used" });
  const given = ["DATABASE_URL=postgres://me:new@db/x"];
  expect((await move(given, dir)).secrets).toEqual({ DATABASE_PASSWORD: "new" });
});

test("a published secret blocks no change of the members, but a change of the file", async () => {
  const dir = await saveFolder({ RPC_URLS: `${a}/${key}`, IPFS_API_URL: "http://me:sesame@kubo" });
  for (const args of [
    ["--remove", "node1"],
    ["--members", "3"],
    ["--recover", "file"],
  ])
    expect(await move(args, dir)).not.toHaveProperty("secrets");
  expect((await move([], dir)).values).toEqual({ RPC_URLS: `${a}/{key}` });
  for (const args of [
    ["--release", "9.0.0"],
    ["--members", "3", "BACKUP_KEEP=3"],
  ])
    await expect(move(args, dir)).rejects.toThrow("IPFS_API_URL has a password");
});
