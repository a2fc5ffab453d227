import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  chooseDefaults,
  chooseRelease,
  readSecret,
  storeSecrets,
} from "../../../../scripts/deploy/cvms/defaults.ts";
import { buildEnvironment } from "../../../../scripts/deploy/cvms/memberEnvironment.ts";
import { recordPlaceholderRelease } from "../../../../scripts/deploy/rehearse.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const gwei = 10n ** 9n;
const atPrice = (gasPrice: bigint) => ({ gasPrice, dataFee: () => 0n });

test.each([
  { options: {}, previous: null, expected: "2.0.0+core" },
  { options: { full: true }, previous: null, expected: "3.0.0" },
  { options: { release: "1.0.0" }, previous: null, expected: "1.0.0+core" },
  { options: {}, previous: "1.0.0+core", expected: "1.0.0+core" },
  { options: { release: "2.0.0" }, previous: "1.0.0", expected: "2.0.0" },
  { options: { release: "2.0.0+core" }, previous: "1.0.0", expected: "2.0.0+core" },
  { options: { full: false }, previous: "1.0.0", expected: "1.0.0+core" },
  { options: { release: "3.0.0" }, previous: null, expected: "or pass --full" },
])(
  "with $options after $previous, the release is $expected",
  async ({ options, previous, expected }) => {
    const folder = temporaryFolder();
    let record = "";
    for (const version of ["1.0.0", "1.0.0+core", "2.0.0+core", "2.0.0", "3.0.0"])
      record = await recordPlaceholderRelease(folder, version);
    const chosen = await chooseRelease(
      { record, ...options },
      previous === null ? null : { release: previous },
    ).catch(({ message }: Error) => message.split(", ").at(-1));
    expect(chosen).toBe(expected);
  },
);

test.each([
  { price: 0n, hours: 1 },
  { price: gwei / 100n, hours: 1 },
  { price: gwei, hours: 8 },
  { price: 1_000n * gwei, hours: 720 },
])("at $price wei per gas, anchors are $hours hours apart", async ({ price, hours }) => {
  const given = { ROOT_PASSWORD: "none", BACKUP_RECIPIENTS: "" };
  expect(await chooseDefaults(temporaryFolder(), given, atPrice(price))).toMatchObject({
    values: { ANCHOR_EVERY_MS: String(hours * 3_600_000) },
  });
});

test("secrets that a stopped run has stored are used again", async () => {
  const dir = temporaryFolder();
  const first = await chooseDefaults(dir, {}, atPrice(gwei));
  expect(readdirSync(dir)).toEqual([]);
  await storeSecrets(dir, first.secrets);
  const { BACKUP_RECIPIENTS } = first.values;
  const second = await chooseDefaults(dir, {}, atPrice(gwei));
  expect([second.secrets, second.values]).toEqual([
    {},
    expect.objectContaining({ BACKUP_RECIPIENTS }),
  ]);
});

test("a stored password that is too short is refused", async () => {
  const dir = temporaryFolder();
  writeFileSync(join(dir, "root-password"), "short\n");
  await expect(chooseDefaults(dir, {}, atPrice(gwei))).rejects.toThrow("at least 12 characters");
});

test("a member gets a secret of the command's environment only if a value needs it", async () => {
  const values = { RPC_URLS: "https://rpc.example/{key}" };
  const source = {
    dir: temporaryFolder(),
    members: ["node1", "node2"],
    values,
    contract: `0x${"11".repeat(20)}`,
  } as const;
  await expect(
    buildEnvironment({ ...source, environment: {} }, "node1", "gateway.test"),
  ).rejects.toThrow("RPC_KEYS");
  const environment = { RPC_KEYS: "key1", DATABASE_PASSWORD: "another project's" };
  expect(await buildEnvironment({ ...source, environment }, "node1", "gateway.test:9204")).toEqual({
    ENDPOINT: "https://{instanceId}-8080s.{gatewayDomain}:9204",
    PEER_ENDPOINT: "{instanceId}-8181s.{gatewayDomain}:9204",
    GATEWAY_DOMAIN: "gateway.test",
    RPC_KEYS: "key1",
  });
  await expect(
    buildEnvironment({ ...source, environment }, "node1", "a\nTOKEN_ID=1"),
  ).rejects.toThrow("expected a domain");
});

test("a new member gets the secrets of the others", async () => {
  const dir = temporaryFolder();
  writeFileSync(join(dir, "node1.env"), "RPC_KEYS=key1\n");
  const values = { RPC_URLS: "https://rpc.example/{key}" };
  const source = {
    dir,
    members: ["node1", "node2"],
    values,
    environment: {},
    contract: `0x${"11".repeat(20)}`,
  } as const;
  expect(await buildEnvironment(source, "node2", "gateway.test")).toMatchObject({
    RPC_KEYS: "key1",
  });
});

test("a stored password may have blanks after it, but must be UTF-8", async () => {
  const dir = temporaryFolder();
  writeFileSync(join(dir, "root-password"), "\ufeff0123456789abcdef \r\n\r\n");
  expect(readSecret(dir, "root-password")).toBe("0123456789abcdef");
  writeFileSync(join(dir, "root-password"), "0123456789abcdef\n", "utf16le");
  await expect(chooseDefaults(dir, {}, atPrice(gwei))).rejects.toThrow(/root-password: .*UTF-8/);
});

test("every key in the backup key's file is used, whatever blanks it has", async () => {
  const [dir, given] = [temporaryFolder(), { ROOT_PASSWORD: "none" }];
  const made = [
    await chooseDefaults(dir, given, atPrice(gwei)),
    await chooseDefaults(dir, given, atPrice(gwei)),
  ];
  const lines = made.map(({ secrets }) => `# created\n ${secrets["backup-key.txt"]} \n`);
  writeFileSync(join(dir, "backup-key.txt"), lines.join(""));
  expect((await chooseDefaults(dir, given, atPrice(gwei))).values).toMatchObject({
    BACKUP_RECIPIENTS: made.map(({ values: { BACKUP_RECIPIENTS } }) => BACKUP_RECIPIENTS).join(),
  });
});
