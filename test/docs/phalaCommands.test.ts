/** Every `phala` command that the manual, a message or phala.sh prints. No rehearsal runs these. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { writeFiles } from "../../scripts/deploymentState/files.ts";
import { blankDeployment } from "../scripts/deploy/samples.ts";
import { temporaryFolder } from "../support/folders.ts";
import { findProblems } from "./phalaCli.ts";

const scriptTemplate = "scripts/deploymentState/hosts.ts";
/** It starts a code span or a line of a shell, or has a word after it that only a command has. */
const commandPattern =
  /(?:(?<=`|^[ #]*|\$\(|[{!] )phala |(?<![-\w./@])phala (?=deploy|cvms|api|envs|logs))([^`|\n)\]]*)/gm;

/** @returns the words after each `phala`. Further arguments of phala.sh go to `phala deploy`. */
function listCommands(text: string): readonly (readonly string[])[] {
  const plain = text
    .replaceAll(/\\\n/g, " ")
    .replaceAll("\\`", "`")
    .replaceAll(/error: phala.*|"\$@"/g, "")
    .replaceAll(/sh \S*phala\.sh \w+(?= -)/g, "phala deploy -c FILE");
  return [...plain.matchAll(commandPattern)].map(
    ([, line = ""]) => line.replace(/ (?:#|2?>).*/, "").match(/(?:"[^"]*"|\S)+/g) ?? [],
  );
}

function listProblems(text: string): readonly string[] {
  return listCommands(text).flatMap((words) =>
    findProblems(words).map((problem) => `phala ${words.join(" ")}: ${problem}`),
  );
}

test("the manual and the messages print only commands that phala accepts", () => {
  const files = globSync([
    "README.md",
    "{docs,compose}/**/*.md",
    "{scripts,node/src}/**/*.{md,ts}",
  ]);
  const texts = files
    .filter((file) => file !== scriptTemplate)
    .map((file) => readFileSync(file, "utf8"))
    .filter((text) => text.includes("phala"));
  expect(texts.flatMap(listCommands).length).toBeGreaterThan(25);
  expect(texts.flatMap(listProblems)).toEqual([]);
});

test.each([
  [1, { public_logs: true }],
  [8_453, { port_policy: { restrict_mode: false, ports: [{ port: 8080, pp: true }] } }],
])("phala.sh for chain %i has only commands that phala accepts", async (chainId, settings) => {
  const folder = temporaryFolder();
  const address = `0x${"c0".repeat(20)}` as const;
  const deployment = {
    ...blankDeployment,
    chainId,
    kms: address,
    contract: address,
    gateway: "gateway.example",
    members: { node1: null },
  };
  const text = JSON.stringify({ allowed_envs: [], docker_compose_file: "", ...settings });
  await writeFiles(folder, deployment, { text, hash: `0x${"11".repeat(32)}` }, null);
  const script = readFileSync(join(folder, "phala.sh"), "utf8");
  expect(listCommands(script)).toContainEqual(expect.arrayContaining(["deploy", "--secure-time"]));
  expect(listProblems(script)).toEqual([]);
});

test.each([
  ["phala deploy --name shop \\\n  -c shop.yaml", "invalid name shop"],
  ["Run `phala deploy --cvm-id NAME --image IMAGE --wait`.", "--compose is required"],
  ["phala cvms attestation node1 --json | jq", "unknown command cvms attestation"],
  ["phala deploy --cvm-id my-shop -c shop.yaml", "without --wait"],
  ["phala deploy --cvm-id my-shop -c shop.yaml --wait --kms base", "an update refuses --kms"],
  ["Run `phala deploi`.", "unknown command deploi"],
  ["sh deployment/phala.sh node1 --nodes", "unknown option --nodes"],
  ["phala logs --cvm-id", "--cvm-id lacks its value"],
])("the check refuses %j", (text, problem) => {
  expect(listProblems(text)).toEqual([expect.stringContaining(problem)]);
});
