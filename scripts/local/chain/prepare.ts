/**
 * Runs before the chain's container starts. If an earlier one was killed while it wrote its state,
 * repairs that; otherwise makes a copy to go back to.
 *
 * Environment: CHAIN_STATE, the state file's path. Exit codes: 0 done, 2 configured wrongly.
 */

import { printError, printLine } from "../../lib/terminal.ts";
import { copyChainState, repairChainState } from "./chainState.ts";

const misconfigured = 2;
const { CHAIN_STATE: chainState } = process.env;

if (chainState === undefined || chainState === "") {
  printError("CHAIN_STATE is missing: expected the path of the chain's state");
  process.exitCode = misconfigured;
} else {
  const repaired = repairChainState(chainState);
  if (repaired !== null) printLine(repaired);
  await copyChainState(chainState);
}
