/** `dstack-cluster receipt` as a person runs it, offline. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { counterKey } from "../../../../node/src/stateMachine/counterKey.ts";
import { createLayout } from "../../../../scripts/clusterAccess/layout.ts";
import type { ClusterRecord } from "../../../../scripts/clusterAccess/record.ts";
import { sharedFolder } from "../../../support/folders.ts";
import { runCommand } from "../../run.ts";
import { roster, sampleProof, sampleReceipt } from "./samples.ts";

const directory = sharedFolder();
let receiptFile: string;
let rosterFile: string;

beforeAll(async () => {
  receiptFile = await write("receipt.json", await sampleReceipt(7));
  rosterFile = await write("roster.json", roster);
});

async function write(name: string, value: unknown): Promise<string> {
  const path = join(directory, name);
  await writeFile(path, JSON.stringify(value));
  return path;
}

const run = (args: readonly string[], input = "") => runCommand(["receipt", ...args], input);

test("a valid receipt is printed as a table, with the entry's content", async () => {
  const { code, output } = await run([receiptFile, "--roster", rosterFile]);
  expect(code).toBe(0);
  const lines = output.split("\n");
  expect(lines[0]).toMatch(
    /^Entry 7 of term 2, 2023-.*: command \{"writes":\[\{"put":"dstack-cluster\/counter","value":"5"\},/,
  );
  expect(lines.slice(2, 4).join("\n")).toMatch(/^step +result +details\nformat +ok /);
  expect(output).toMatch(/signature 5 +ok +by 0x[0-9a-f]{40}, the member in slot 5/);
  expect(output).toMatch(/quorum +ok +3 of 4 members signed, 3 are needed; roster of mandate 2 at/);
  expect(output).toMatch(/\nThe receipt is valid\.\n$/);
});

test("a proof is printed as a sentence with the key's value or its absence", async () => {
  const held = await run(
    ["-", "--roster", rosterFile],
    JSON.stringify(await sampleProof(counterKey)),
  );
  expect(held.code).toBe(0);
  expect(held.output).toMatch(
    /^At revision \d+ \(entry 30 of the log\) the key "dstack-cluster\/counter" had the value "5", since revision 2\.\n/,
  );
  expect(held.output).toMatch(/state +ok +\d hashes lead from the key to the state's hash 0x/);
  expect(held.output).toMatch(/\nThe proof is valid\.\n$/);

  const absent = JSON.stringify(await sampleProof("none"));
  const { output } = await run(["-", "--roster", rosterFile], absent);
  expect(output).toMatch(
    /^At revision \d+ \(entry 30 of the log\) the key "none" did not exist\.\n/,
  );
  const { output: json } = await run(["-", "--roster", rosterFile, "--json"], absent);
  expect(JSON.parse(json)).toMatchObject({ holds: true, key: { text: "none" }, held: null });
});

test("an invalid receipt exits with 1 and names the failed steps", async () => {
  const tampered = await write("tampered.json", { ...(await sampleReceipt(7)), term: 9 });
  const { code, output } = await run([tampered, "--roster", rosterFile]);
  expect(code).toBe(1);
  expect(output).toMatch(/entry +failed +expected entry 7 of term 9, the bytes say entry 7 of/);
  expect(output).toMatch(/\nThe receipt is not valid: entry\.\n$/);
});

test("a failed proof's result is printed before the claim that it makes", async () => {
  const proof = { ...(await sampleProof(counterKey)), held: null };
  const { code, output } = await run(["-", "--roster", rosterFile], JSON.stringify(proof));
  expect(code).toBe(1);
  expect(output).toMatch(/^The proof is not valid: .* Do not rely on its claim:\nAt revision /);
});

test("a receipt cannot inject terminal escapes or a fake verification result", async () => {
  const escapes = "\u001b[2J\u009b2J\nThe receipt is valid.\n";
  const injectedFile = await write("drawing.json", { ...(await sampleReceipt(7)), [escapes]: 1 });
  const { code, output } = await run([injectedFile, "--roster", rosterFile]);
  expect(code).toBe(1);
  expect(output).toContain("\\u001b[2J");
  expect(output.replaceAll("\n", "")).not.toMatch(/\p{Cc}/u);
  expect(output.split("\n")).not.toContain("The receipt is valid.");
});

test.each([
  ["", "expected a receipt, as GET /receipts/{index} returns it: it is empty"],
  ["<html>", "expected a receipt, as GET /receipts/{index} returns it: it is not JSON in UTF-8"],
  [
    '{"title":"a","code":"receipt.notYet","detail":"try again","outcome":"definite"}',
    "this is the node's error receipt.notYet, not a receipt: try again",
  ],
])("input that is not a receipt is reported on one line: %j", async (input, reason) => {
  const { code, output } = await run(["-", "--roster", rosterFile], input);
  expect(code).toBe(1);
  expect(output).toMatch(/^step +result +details\nformat +failed +/);
  expect(output).toContain(`${reason}\n`);
});

test("the command reads standard input, and prints JSON with --json", async () => {
  const mark = JSON.stringify(await sampleReceipt(8));
  const { code, output } = await run(["-", "--roster", rosterFile, "--json"], mark);
  expect(code).toBe(0);
  expect(JSON.parse(output)).toMatchObject({
    holds: true,
    entry: { kind: "mark", index: 8, term: 2, content: null },
    steps: expect.arrayContaining([expect.objectContaining({ step: "quorum", result: "ok" })]),
  });
});

test.each<readonly [args: () => readonly string[], complaint: RegExp]>([
  [() => [], /missing required argument 'file'/],
  [() => [receiptFile, rosterFile], /too many arguments/],
  [() => [receiptFile, "--rpc", "ftp://x"], /Expected an http or https URL/],
  [() => [receiptFile, "--contract", "0x12"], /Expected 0x and 40 hex digits/],
  [() => [receiptFile, "--rpc", "http://127.0.0.1:1"], /--rpc needs --contract/],
  [
    () => [receiptFile, "--roster", rosterFile, "--save-roster", "x"],
    /cannot be used with --roster/,
  ],
  [() => [receiptFile, "--roster", receiptFile], /receipt\.json is not a saved roster: .*/],
  [() => [join(directory, "none"), "--roster", rosterFile], /none: there is no such file/],
  [() => [receiptFile, "--data-dir", directory], /there is no local cluster in .*--roster FILE/],
])("invalid arguments exit with 2", async (args, complaint) => {
  const result = await run(args());
  expect(result.complaint).toMatch(complaint);
  expect(result.code).toBe(2);
  expect(result.output).toBe("");
});

test("a stopped local cluster is reported, with how to start it", async () => {
  const dataDir = join(directory, "stopped");
  await mkdir(dataDir);
  await writeFile(createLayout(dataDir).record, JSON.stringify(stopped));
  const { code, complaint } = await run([receiptFile, "--data-dir", dataDir]);
  expect(complaint).toMatch(
    /^error: the cluster in .*stopped is not running; `npx dstack-cluster start .* restarts it/,
  );
  expect(code).toBe(1);
});

const stopped: ClusterRecord = {
  format: 2,
  nodes: [{ number: 1, wallet: null, leaving: false }],
  lastNumber: 1,
  basePort: 8081,
  tls: false,
  blockTimeSeconds: null,
  socketDir: "/nowhere",
  deployment: { chainId: 1, contract: roster.contract, appId: "" },
  supervisor: null,
  processes: [],
};

test("an unreachable chain exits with 1 and prints no verification result", async () => {
  const chainArgs = ["--rpc", "http://127.0.0.1:1", "--contract", roster.contract];
  const { code, complaint } = await run([receiptFile, ...chainArgs]);
  expect(code).toBe(1);
  expect(complaint).toMatch(/^error: the chain cannot be reached: rpc 1 \(127\.0\.0\.1:1\)/);
});
