/** Values that are recognisably mistyped are refused, and no error repeats a secret. */
import { scryptSync } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { commands } from "../../../scripts/commands/table.ts";
import { findMixUp } from "../../../scripts/deploy/checks/mixUps.ts";
import { chooseDeployment } from "../../../scripts/deploy/chooseDeployment.ts";
import { parseDeployOptions } from "../../../scripts/deploy/cli.ts";
import { runCommand } from "../run.ts";

const account = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8";
const mistyped = account.replace("79C8", "97C8");
const [kms, contract] = [`0x${"5f".repeat(20)}`, `0x${"c0".repeat(20)}`];
const hash = "d1".repeat(32);
const hashOfNothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const rpc = ["--rpc", "http://127.0.0.1:1"];

test.each<readonly [args: readonly string[], problem: string]>([
  ...["--owner", "--governed", "--contract", "--kms", "--kms-root"].map(
    (option) => [["deploy", option, mistyped], "checksum is wrong"] as const,
  ),
  [["deploy", "--member", `node1=${mistyped}`], "checksum is wrong"],
  [["app-compose", "--release", "1.0.0", `CONTRACT_ADDRESS=${mistyped}`], "checksum is wrong"],
  ...[`apps/${account}`, `apps/${account.slice(2)}`, "services/orders/", "orders"].map(
    (owner) => [["shares", owner], "40 lower-case hex digits"] as const,
  ),
  [["guardian", mistyped], "checksum is wrong"],
  [["verify", mistyped, ...rpc], "checksum is wrong"],
  [["workload", mistyped, ...rpc], "checksum is wrong"],
  [
    [
      "workload",
      "a1".repeat(20),
      "--os-image",
      "de9c74f0c85d0820ce075cb4a99f8e39f7b681be632907c5bf8bdc95ea72feb9",
      ...rpc,
    ],
    "for development",
  ],
  [["workload", `${mistyped.slice(2)}/${hash}`, ...rpc], "checksum is wrong"],
  [["deploy", "--owner", `0x${"0".repeat(40)}`], "not an account"],
  [["deploy", "--member", `node1=${"0".repeat(40)}`], "not zeros"],
  [["deploy", "--member", `node1=${kms}`, "--member", `node1=${contract}`], "node1 once"],
  [["deploy", "--device", "0".repeat(64)], "one digit repeated"],
  [["deploy", "--os-image", "f".repeat(64)], "one digit repeated"],
  [["deploy", "--compose-hash", hashOfNothing], "hash of an empty file"],
  [["deploy", "--rpc", "wss://127.0.0.1:1"], "http or https"],
  [["deploy", ...rpc, "--dir", ""], "'--dir <folder>' is empty"],
  [["deploy", ...rpc, "--account", ""], "'--account <name>' is empty"],
  [["store", "save", "-", "--cacert", ""], "'--cacert <file>' is empty"],
  [["backup", "file", "--token="], "'--token <token>' is empty"],
])("%j is refused", async (args, problem) => {
  const complaint = expect.stringContaining(problem);
  expect(await runCommand(args)).toMatchObject({ code: 2, complaint });
});

test.each([account, account.toLowerCase(), `0x${account.slice(2).toUpperCase()}`])(
  "the address %s is accepted",
  (owner) =>
    expect(parseDeployOptions([...rpc, "--owner", owner]).owner).toBe(account.toLowerCase()),
);

test.each<readonly [args: readonly string[], problem: string | null]>([
  [["--owner", account, "--governed", account, "--device", hash], null],
  [["--owner", kms], "--owner and as the KMS contract"],
  [["--contract", kms], "the KMS contract and as the membership contract"],
  [["--contract", contract, "--governed", contract], "--governed and as the membership contract"],
  [
    ["--contract", contract, "--member", `node1=${contract.slice(2)}`],
    "--member node1 and as the membership contract",
  ],
  [["--device", hash, "--compose-hash", hash], "a device and as a compose hash"],
])("one value has only one meaning in %j", (args, problem) => {
  const first = ["--kms", kms, "--release", "1.0.0", "--no-gateway", "RPC_URLS=https://a.example"];
  const options = parseDeployOptions([...rpc, ...first, ...args]);
  expect(findMixUp(chooseDeployment(null, options, 1), options)).toEqual(
    problem && expect.stringContaining(`is given as ${problem}:`),
  );
});

const password = "sesame 123456";

test.each([`${password}\n\n`, ` \n${password} \n \n`, `\ufeff${password}\r\n`])(
  "password reads %j as the text that an editor shows",
  async (input) => {
    const { output } = await runCommand(["password"], input);
    const [, salt = "", hashed] = output.trim().split(":");
    expect(scryptSync(password, Buffer.from(salt, "hex"), 32).toString("hex")).toBe(hashed);
  },
);

test.each([
  ["", "at least 12 characters"],
  [`${password}\nmore\n`, "several lines"],
  [` ${password}\n`, "begins or ends with a blank"],
  [`sesame\u00a0123456`, "invisible character"],
  [`sesame\u200b123456`, "invisible character"],
  [Buffer.from(password, "utf16le"), "in UTF-8"],
  [Buffer.from(`${password}\r\n`, "utf16le"), "in UTF-8"],
  [Buffer.from(`\ufeff${password}`, "utf16le"), "standard input: it is not UTF-8 text"],
  ["a".repeat(1_021), "at most 1020 characters"],
  ["scrypt:0123456789", "a hash already"],
])("password refuses %j", async (input, problem) => {
  const complaint = expect.stringContaining(problem);
  expect(await runCommand(["password"], input)).toEqual({ code: 2, output: "", complaint });
});

test.each([...commands.keys()])("%s repeats no secret in a usage error", async (name) => {
  vi.stubEnv("PHALA_CLOUD_API_KEY", "phak_sesame_0123");
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const args of [
    ["--rpc", "wss://127.0.0.1:1/v2/sesame0123456789"],
    ["--url", "ftp://ops:sesame@127.0.0.1:1"],
    ["--password=sesame"],
    ["--phak_sesame_0123"],
  ]) {
    const { code, output, complaint } = await runCommand([name, ...args, "--unknown", "--json"]);
    expect([code, output + complaint]).toEqual([2, expect.not.stringContaining("sesame")]);
  }
});

test("a password in --user is not repeated", async () => {
  const { complaint } = await runCommand(["store", "save", "-", "--user", "root:sesame"]);
  expect(complaint).toContain("--user root:…: expected the password in ETCDCTL_PASSWORD");
});
