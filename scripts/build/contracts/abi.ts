/**
 * Generates TypeScript modules from the contracts' compiled artefacts: the typed ABI for the node,
 * and the bytecode for deployment, which then needs no compiler.
 *
 * `--check` writes nothing, and fails if a committed module differs from what the sources give.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { foundryProgram } from "../../lib/foundry.ts";
import { biome, root } from "./tools.ts";

type Artefact = {
  readonly abi: readonly object[];
  readonly bytecode: { readonly object: string };
};

const kmsSource = "contracts/test/support/DevelopmentKms.sol";

function main(): void {
  const { values } = parseArgs({ options: { check: { type: "boolean", default: false } } });
  // Leaves out the tests, which compile only once they agree with a changed contract.
  execFileSync(foundryProgram("forge"), ["build", "contracts/src", kmsSource], {
    cwd: root,
    stdio: ["ignore", "ignore", "inherit"],
  });

  for (const [path, text] of modules()) {
    if (values.check) requireCurrent(path, text);
    else writeFileSync(join(root, path), text);
  }
}

function modules(): readonly (readonly [path: string, text: string])[] {
  const membership = artefactOf("DstackMembershipNFT");
  const verifier = artefactOf("ReceiptVerifier");
  const kms = artefactOf("DevelopmentKms");
  const workloads = artefactOf("Workloads");
  const jobBook = artefactOf("JobBook");
  const reputationBook = artefactOf("ReputationBook");
  const deploymentBook = artefactOf("DeploymentBook");
  const governance = ["ClusterToken", "ClusterStaking", "ClusterGovernor", "ClusterParams"];
  return [
    generated(
      "node/src/chain/abi/governance.abi.ts",
      governance.map((name) => abiOf(lowerFirst(name), artefactOf(name))).join("\n\n"),
    ),
    generated(
      "scripts/contracts/governance.bytecode.ts",
      [
        bytecodeOf("clusterToken", artefactOf("ClusterToken")),
        abiOf("clusterGovernance", artefactOf("ClusterGovernance")),
        bytecodeOf("clusterGovernance", artefactOf("ClusterGovernance")),
      ].join("\n\n"),
    ),
    generated("node/src/chain/abi/membership.abi.ts", abiOf("membership", membership)),
    generated("scripts/contracts/membership.bytecode.ts", bytecodeOf("membership", membership)),
    generated("node/src/chain/abi/workloads.abi.ts", abiOf("workloads", workloads)),
    generated("scripts/contracts/workloads.bytecode.ts", bytecodeOf("workloads", workloads)),
    generated("node/src/chain/abi/jobBook.abi.ts", abiOf("jobBook", jobBook)),
    generated("scripts/contracts/jobBook.bytecode.ts", bytecodeOf("jobBook", jobBook)),
    generated("node/src/chain/abi/reputationBook.abi.ts", abiOf("reputationBook", reputationBook)),
    generated(
      "scripts/contracts/reputationBook.bytecode.ts",
      bytecodeOf("reputationBook", reputationBook),
    ),
    generated("node/src/chain/abi/deploymentBook.abi.ts", abiOf("deploymentBook", deploymentBook)),
    generated(
      "scripts/contracts/deploymentBook.bytecode.ts",
      bytecodeOf("deploymentBook", deploymentBook),
    ),
    generated(
      "scripts/contracts/receiptVerifier.ts",
      `${abiOf("receiptVerifier", verifier)}\n\n${bytecodeOf("receiptVerifier", verifier)}`,
    ),
    generated(
      "scripts/contracts/developmentKms.ts",
      `${abiOf("developmentKms", kms)}\n\n${bytecodeOf("developmentKms", kms)}`,
    ),
  ];
}

/** A contract that both compiler profiles build may have the profile in its artefact's name. */
function artefactOf(contract: string): Artefact {
  const stem = join(root, `contracts/out/${contract}.sol/${contract}`);
  const path = existsSync(`${stem}.default.json`) ? `${stem}.default.json` : `${stem}.json`;
  return JSON.parse(readFileSync(path, "utf8")) as Artefact;
}

/** One item a line. Signatures would read better, but parsing their types costs the type checker 20 s. */
function abiOf(name: string, { abi }: Artefact): string {
  const items = abi.map((item) => `  ${literalOf(item)},\n`);
  return `// biome-ignore format: one item a line\nexport const ${name}Abi = [\n${items.join("")}] as const;`;
}

/** Leaves out the names of Solidity types, which nobody reads. */
function literalOf(item: object): string {
  const json = JSON.stringify(item, (key, value) => (key === "internalType" ? undefined : value));
  return json
    .replaceAll("},{", "}, {")
    .replace(/"(\w+)":/g, " $1: ")
    .replaceAll("}", " }");
}

function bytecodeOf(name: string, { bytecode }: Artefact): string {
  return `export const ${name}Bytecode = "${bytecode.object}";`;
}

function lowerFirst(name: string): string {
  return name.charAt(0).toLowerCase() + name.slice(1);
}

function generated(path: string, declaration: string): readonly [path: string, text: string] {
  const header = "// Generated from contracts/src by `npm run contracts:abi`. Do not edit.\n\n";
  const text = execFileSync(biome, ["format", `--stdin-file-path=${path}`], {
    cwd: root,
    input: `${header}${declaration}\n`,
    encoding: "utf8",
  });
  return [path, text];
}

function requireCurrent(path: string, expected: string): void {
  let actual = "";
  try {
    actual = readFileSync(join(root, path), "utf8");
  } catch {
    // A missing module counts as stale: the remedy is the same.
  }
  if (actual === expected) return;
  console.error(`${path} is not what contracts/src compiles to: run \`npm run contracts:abi\``);
  process.exitCode = 1;
}

main();
