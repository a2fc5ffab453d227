/** `dstack-cluster compose-hash` as a person runs it, against a real chain and the real contract. */
import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { sharedFolder } from "../../support/folders.ts";
import { deployMembership } from "../../support/membership.ts";
import { runCommand } from "../run.ts";

const pinned = `services:\n  node:\n    image: x/y@sha256:${"ab".repeat(32)}\n`;
const content = JSON.stringify({ name: "a", docker_compose_file: pinned });
const hash = createHash("sha256").update(content).digest("hex");
const nobody = `0x${"11".repeat(20)}`;

const directory = sharedFolder();
let file: string;
let unpinnedFile: string;
let anvil: Anvil;
let contract: string;

beforeAll(async () => {
  file = await write("app-compose.json", content);
  unpinnedFile = await write("open.json", content.replace("@sha256:", ":"));
  anvil = await startAnvil();
  const deployed = await deployMembership(anvil, {
    kmsRoot: `0x${"22".repeat(20)}`,
    appId: "33".repeat(20),
    genesisSize: 1,
  });
  contract = deployed.contract;
});

afterAll(() => anvil?.stop());

async function write(name: string, bytes: string): Promise<string> {
  const path = join(directory, name);
  await writeFile(path, bytes);
  return path;
}

const run = (args: readonly string[], input = "") => runCommand(["compose-hash", ...args], input);

const onChain = () => ["--rpc", anvil.url, "--contract", contract];

async function isAllowed(): Promise<boolean> {
  const data = `0x${selectors.allowed}${hash}`;
  return BigInt(await anvil.rpc<string>("eth_call", [{ to: contract, data }, "latest"])) === 1n;
}

/** Computed with `cast sig`, so that the call is not checked against the code that made it. */
const selectors = {
  allowed: "2f6622e5",
  add: "dfc77223",
  remove: "67b3f22c",
  transferOwnership: "f2fde38b",
  acceptOwnership: "79ba5097",
};

/** Transfers ownership in the contract's two steps. `eth_accounts` does not list impersonated accounts. */
async function makeOwner(wallet: string): Promise<void> {
  const [owner] = await anvil.rpc<readonly string[]>("eth_accounts");
  const transfer = `0x${selectors.transferOwnership}${wallet.slice(2).padStart(64, "0")}`;
  await anvil.rpc("eth_sendTransaction", [{ from: owner, to: contract, data: transfer }]);
  await anvil.rpc("anvil_setBalance", [wallet, "0xde0b6b3a7640000"]);
  await anvil.rpc("anvil_impersonateAccount", [wallet]);
  const accept = `0x${selectors.acceptOwnership}`;
  await anvil.rpc("eth_sendTransaction", [{ from: wallet, to: contract, data: accept }]);
}

test("the output is only the hash, for a file and for standard input", async () => {
  expect(await run([file])).toEqual({ code: 0, output: `${hash}\n`, complaint: "" });
  expect(await run(["-"], content)).toEqual({ code: 0, output: `${hash}\n`, complaint: "" });
});

test("a compose file with an unpinned image causes a warning, and a failure with --strict", async () => {
  const warned = await run([unpinnedFile]);
  expect(warned).toMatchObject({ code: 0, output: expect.stringMatching(/^[0-9a-f]{64}\n$/) });
  expect(warned.complaint).toMatch(/^warning: .*open\.json: line 3 names an image without digest/);
  expect(await run([unpinnedFile, "--strict"])).toEqual({ ...warned, code: 1 });
});

test("the owner can add and remove a hash, and the result is read back from the contract", async () => {
  const added = await run([file, "--add", ...onChain()]);
  expect(added).toMatchObject({ code: 0, complaint: "" });
  expect(added.output).toBe(
    `${hash}\nThe contract ${contract.toLowerCase()} of chain 31337 allows it: updated and confirmed.\n`,
  );
  expect(await isAllowed()).toBe(true);

  const block = await anvil.rpc("eth_blockNumber");
  const again = await run([file, "--add", "--json", ...onChain()]);
  expect(JSON.parse(again.output)).toMatchObject({ outcome: { kind: "already", chainId: 31337 } });
  expect(await anvil.rpc("eth_blockNumber")).toBe(block);

  const removed = await run([file, "--remove", ...onChain()]);
  expect(removed.output).toMatch(/ does not allow it: updated and confirmed\.\n$/);
  expect(await isAllowed()).toBe(false);
});

test("a file with an unpinned image is added only with --force", async () => {
  const block = await anvil.rpc("eth_blockNumber");
  const refused = await run([unpinnedFile, "--add", ...onChain()]);
  expect(refused).toMatchObject({
    code: 1,
    complaint: expect.stringMatching(/; use --force to add it anyway\n$/),
  });
  expect(await anvil.rpc("eth_blockNumber")).toBe(block);
  const forced = await run([unpinnedFile, "--add", "--force", ...onChain()]);
  expect(forced).toMatchObject({
    code: 0,
    output: expect.stringMatching(/ allows it: updated and confirmed/),
  });
});

test("compose-hash prints the calldata if the owner's account is not unlocked at the RPC endpoint", async () => {
  await makeOwner(nobody);

  const { code, output } = await run([file, "--add", ...onChain()]);
  expect(code).toBe(1);
  expect(output).toContain(
    `Nothing was sent: the contract's owner, ${nobody}, is not an unlocked account on chain 31337`,
  );
  expect(output).toContain(`calldata  0x${selectors.add}${hash}\n`);
  expect(await isAllowed()).toBe(false);

  // The printed call data works if the owner sends it.
  const [calldata] = /0x[0-9a-f]{72}$/m.exec(output) ?? [];
  await anvil.rpc("eth_sendTransaction", [{ from: nobody, to: contract, data: calldata }]);
  // anvil responds before the block is mined.
  await expect.poll(isAllowed).toBe(true);
});

test("--calldata does not contact a chain", async () => {
  const { code, output } = await run([file, "--remove", "--calldata", "--contract", nobody]);
  expect(code).toBe(0);
  expect(output.split("\n")).toEqual([
    hash,
    `to        ${nobody}`,
    "function  removeComposeHash(bytes32)",
    `argument  0x${hash}`,
    `calldata  0x${selectors.remove}${hash}`,
    "",
  ]);
});

test("a missing contract or an unreachable chain exits with 1", async () => {
  const absent = await run([file, "--add", "--rpc", anvil.url, "--contract", nobody]);
  expect(absent).toMatchObject({
    code: 1,
    complaint: `error: there is no contract at ${nobody} on this chain\n`,
  });
  const silent = await run([file, "--add", "--rpc", "http://127.0.0.1:1", "--contract", nobody]);
  expect(silent).toMatchObject({ code: 1, complaint: expect.stringMatching(/ECONNREFUSED/) });
});

test.each<readonly [args: () => readonly string[], complaint: RegExp]>([
  [() => [], /missing required argument 'file'/],
  [() => [join(directory, "none")], /none: there is no such file/],
  [() => [import.meta.filename], /composeHashCommand\.test\.ts: it is not an app-compose\.json: /],
  [() => [file, "--add", "--remove"], /--add and --remove cannot be used together/],
  [() => [file, "--add"], /need --contract/],
  [() => [file, "--force"], /--force requires --add/],
  [() => [file, "--add", "--contract", nobody], /need --rpc, or --calldata/],
  [() => [file, "--rpc", "http://127.0.0.1:1"], /need --add or --remove/],
  [() => [file, "--add", "--calldata", ...onChain()], /--calldata does not contact a chain/],
  [() => [file, "--contract", "0x12"], /Expected 0x and 40 hex digits/],
  [() => [file, "--rpc", "ftp://x"], /Expected an http or https URL/],
])("invalid arguments exit with 2", async (args, complaint) => {
  const result = await run(args());
  expect(result.complaint).toMatch(complaint);
  expect(result).toMatchObject({ code: 2, output: "" });
});

const withFields = (fields: object) => JSON.stringify({ ...JSON.parse(content), ...fields });

test.each(["init_script", "pre_launch_script", "bash_script", "unheard_of"])(
  "--strict fails on the field %s, even without a deployment",
  async (name) => {
    const { code, complaint } = await run(["-", "--strict"], withFields({ [name]: "echo" }));
    expect([code, complaint]).toEqual([1, expect.stringContaining(`warning: -: ${name} `)]);
  },
);

test("a provider's file is compared with the deployment's, apart from harmless fields", async () => {
  const compare = (fields: object, ...args: readonly string[]) =>
    run(["-", "--dir", directory, ...args], withFields(fields));
  const harmless = { name: "", storage_fs: "zfs", pre_launch_script: "" };
  expect(await compare(harmless, "--strict")).toMatchObject({ code: 0, complaint: "" });
  const changed = { public_logs: true, docker_compose_file: `${pinned}    privileged: true\n` };
  const complaint = `warning: -: it differs from ${file} in docker_compose_file, public_logs\n`;
  expect(await compare(changed)).toMatchObject({ code: 0, complaint });
  expect(await compare(changed, "--strict")).toMatchObject({ code: 1, complaint });
  expect(await run([file, "--dir", join(directory, "none")])).toMatchObject({ code: 2 });
});
