/**
 * Runs the chain set-up as a standalone program, for a cluster of containers. Writes the contract's address to a file
 * that the nodes load as environment variables (`node --env-file`).
 *
 * Environment: RPC_URL; AGENTS, comma-separated `name=endpoint`; CONTRACT_FILE. Exit codes: 0 if the chain is ready, 1
 * if the set-up failed, 2 if the configuration is invalid.
 */
import { z } from "zod";
import { printLine } from "../../lib/terminal.ts";
import { readContractFile, writeContractFile } from "./contractFile.ts";
import { setUp } from "./setup.ts";

const timeoutMs = 60_000;
const misconfiguredExitCode = 2;

const agentsSchema = z
  .string()
  .transform((text) => text.split(",").map((pair) => pair.split("=", 2)))
  .pipe(z.array(z.tuple([z.string().min(1), z.string().min(1)])).min(1));
const environmentSchema = z.object({
  RPC_URL: z.url({ protocol: /^https?$/ }),
  AGENTS: agentsSchema,
  CONTRACT_FILE: z.string().min(1),
});

process.exitCode = await main();

async function main(): Promise<number> {
  const environment = environmentSchema.safeParse(process.env);
  if (!environment.success) {
    for (const { path, message } of environment.error.issues)
      printLine(`${path.join(".")}: ${message}`);
    return misconfiguredExitCode;
  }
  const { RPC_URL: rpcUrl, AGENTS: pairs, CONTRACT_FILE: contractFile } = environment.data;
  try {
    const contract = readContractFile(contractFile);
    const deployment = await setUp({
      rpcUrl,
      agents: pairs.map(([name, endpoint]) => ({ name, endpoint })),
      contract,
      timeoutMs,
    });
    if (deployment.deployed) await writeContractFile(contractFile, deployment.contract);
    const outcome = deployment.deployed ? "deployed" : "found";
    printLine(`contract ${deployment.contract} ${outcome} on chain ${deployment.chainId}`);
    const { jobBook, deploymentBook, governance } = deployment.contracts;
    if (jobBook) printLine(`job book ${jobBook}`);
    if (deploymentBook) printLine(`deployment book ${deploymentBook}`);
    if (governance) printLine(`governance ${governance}`);
    return 0;
  } catch (error) {
    printLine(error instanceof Error ? error.message : String(error));
    return 1;
  }
}
