/**
 * Generates TypeScript modules from the contracts' compiled artefacts: the typed ABI for the node, and the bytecode, so
 * that deployment needs no compiler.
 *
 * `--check` writes nothing, and fails if a committed module differs from what would be generated now.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { foundryProgram } from "../../lib/foundry.ts";
import { biome, root } from "./tools.ts";

type Artefact = {
  readonly abi: readonly { readonly type: string }[];
  readonly bytecode: { readonly object: string };
};

const standIns = ["DevelopmentKms", "DevelopmentApp"];
const standInSources = standIns.map((name) => `contracts/test/support/${name}.sol`);
/** No contract of the core imports it. */
const timelockSource = "node_modules/@openzeppelin/contracts/governance/TimelockController.sol";
const example = "scripts/examples/auction/Escrow";

function main(): void {
  const { values } = parseArgs({ options: { check: { type: "boolean", default: false } } });
  // Skips the Solidity tests: after a contract changes, they may not compile until they are updated.
  const sources = ["contracts/src", ...standInSources, timelockSource, `${example}.sol`];
  execFileSync(foundryProgram("forge"), ["build", ...sources], {
    cwd: root,
    stdio: ["ignore", "ignore", "inherit"],
  });

  for (const [path, text] of generateModules()) {
    if (values.check) checkUpToDate(path, text);
    else writeFileSync(join(root, path), text);
  }
}

function generateModules(): readonly (readonly [path: string, text: string])[] {
  const membership = readMembership();
  const verifier = readArtefact("ReceiptVerifier");
  const workloads = readArtefact("Workloads");
  return [
    formatModule(
      "scripts/optional/contracts/governance.abi.ts",
      ["ClusterToken", "ClusterStaking", "ClusterGovernor", "ClusterParams"]
        .map((name) => formatAbi(lowerFirst(name), readArtefact(name)))
        .join("\n\n"),
    ),
    formatModule(
      "scripts/optional/contracts/governance.bytecode.ts",
      [
        formatBytecode("clusterToken", readArtefact("ClusterToken")),
        formatAbi("clusterGovernance", readArtefact("ClusterGovernance")),
        formatBytecode("clusterGovernance", readArtefact("ClusterGovernance")),
      ].join("\n\n"),
    ),
    formatModule("node/src/chain/abi/membership.abi.ts", formatAbi("membership", membership)),
    formatModule(
      "scripts/contracts/membership.bytecode.ts",
      formatBytecode("membership", membership),
    ),
    formatModule("node/src/chain/abi/workloads.abi.ts", formatAbi("workloads", workloads)),
    formatModule("scripts/contracts/workloads.bytecode.ts", formatBytecode("workloads", workloads)),
    formatModule(
      "scripts/optional/contracts/jobBook.abi.ts",
      formatAbi("jobBook", readArtefact("JobBook")),
    ),
    formatModule(
      "scripts/optional/contracts/jobBook.bytecode.ts",
      formatBytecode("jobBook", readArtefact("JobBook")),
    ),
    formatModule(
      "scripts/optional/contracts/reputationBook.abi.ts",
      formatAbi("reputationBook", readArtefact("ReputationBook")),
    ),
    formatModule(
      "scripts/optional/contracts/reputationBook.bytecode.ts",
      formatBytecode("reputationBook", readArtefact("ReputationBook")),
    ),
    formatModule(
      "scripts/optional/contracts/deploymentBook.abi.ts",
      formatAbi("deploymentBook", readArtefact("DeploymentBook")),
    ),
    formatModule(
      "scripts/optional/contracts/deploymentBook.bytecode.ts",
      formatBytecode("deploymentBook", readArtefact("DeploymentBook")),
    ),
    formatModule(
      "scripts/contracts/receiptVerifier.ts",
      `${formatAbi("receiptVerifier", verifier)}\n\n${formatBytecode("receiptVerifier", verifier)}`,
    ),
    ...[...standIns, "TimelockController"].map((name) =>
      generateCommandLineModule(name, "scripts"),
    ),
    ...["CanteenFront", "LamdaRegistry"].map((name) =>
      generateCommandLineModule(name, "scripts/optional"),
    ),
    generateExampleArtefact(),
  ];
}

/** Has the shape of Foundry's artefact, so that users can replace it by their own. */
function generateExampleArtefact(): readonly [path: string, text: string] {
  const { object } = readArtefact("Escrow").bytecode;
  return [`${example}.json`, `${JSON.stringify({ bytecode: { object } }, null, 2)}\n`];
}

/** Nodes never call these contracts, so their ABIs stay with the command line. */
function generateCommandLineModule(
  contract: string,
  folder: string,
): readonly [path: string, text: string] {
  const [name, artefact] = [lowerFirst(contract), readArtefact(contract)];
  return formatModule(
    `${folder}/contracts/${name}.ts`,
    `${formatAbi(name, artefact)}\n\n${formatBytecode(name, artefact)}`,
  );
}

/** The membership contract also serves the functions of its views, through its fallback function. */
function readMembership(): Artefact {
  const { abi, bytecode } = readArtefact("DstackMembershipNFT");
  const items = [...abi, ...readArtefact("MembershipViews").abi].filter(
    ({ type }) => type !== "fallback",
  );
  return { abi: [...new Map(items.map((item) => [formatLiteral(item), item])).values()], bytecode };
}

/** A contract that both compiler profiles build may have the profile in its artefact's name. */
function readArtefact(contract: string): Artefact {
  const stem = join(root, `contracts/out/${contract}.sol/${contract}`);
  const path = existsSync(`${stem}.default.json`) ? `${stem}.default.json` : `${stem}.json`;
  return JSON.parse(readFileSync(path, "utf8")) as Artefact;
}

/**
 * Writes one ABI item per line. Human-readable signatures would be nicer, but parsing their types costs the type
 * checker 20 s.
 */
function formatAbi(name: string, { abi }: Artefact): string {
  const items = abi.map((item) => `  ${formatLiteral(item)},\n`);
  return `// biome-ignore format: one item a line\nexport const ${name}Abi = [\n${items.join("")}] as const;`;
}

/** Omits the `internalType` fields, which nothing uses. */
function formatLiteral(item: object): string {
  const json = JSON.stringify(item, (key, value) => (key === "internalType" ? undefined : value));
  return json
    .replaceAll("},{", "}, {")
    .replace(/"(\w+)":/g, " $1: ")
    .replaceAll("}", " }");
}

function formatBytecode(name: string, { bytecode }: Artefact): string {
  return `export const ${name}Bytecode = "${bytecode.object}";`;
}

function lowerFirst(name: string): string {
  return name.charAt(0).toLowerCase() + name.slice(1);
}

function formatModule(path: string, declaration: string): readonly [path: string, text: string] {
  const header = "// Generated from contracts/src by `npm run contracts:abi`. Do not edit.\n\n";
  const text = execFileSync(biome, ["format", `--stdin-file-path=${path}`], {
    cwd: root,
    input: `${header}${declaration}\n`,
    encoding: "utf8",
  });
  return [path, text];
}

function checkUpToDate(path: string, expected: string): void {
  let actual = "";
  try {
    actual = readFileSync(join(root, path), "utf8");
  } catch {
    // A missing module is reported as out of date, because the fix is the same.
  }
  if (actual === expected) return;
  console.error(`${path} is out of date with contracts/src: run \`npm run contracts:abi\``);
  process.exitCode = 1;
}

main();
