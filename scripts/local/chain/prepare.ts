/**
 * Runs before the chain's container starts. If an earlier container was killed while writing the chain's state, repairs
 * the state file. Then backs it up.
 *
 * Environment: CHAIN_STATE, the state file's path. Exit codes: 0 on success, 2 if the configuration is invalid.
 */

import { printError, printLine } from "../../lib/terminal.ts";
import { copyChainState, repairChainState } from "./chainState.ts";

const misconfiguredExitCode = 2;
const { CHAIN_STATE: chainState } = process.env;

if (chainState === undefined || chainState === "") {
  printError("CHAIN_STATE is missing: expected the path of the chain's state");
  process.exitCode = misconfiguredExitCode;
} else {
  const repaired = repairChainState(chainState);
  if (repaired !== null) printLine(repaired);
  await copyChainState(chainState);
}
