/** Reads a node's configuration from the variables that it needs, and those that a test adds. */
import { readConfig } from "../../../node/src/config/config.ts";

type Variables = Readonly<Record<string, string | undefined>>;

export const requiredVariables = {
  RPC_URLS: "http://127.0.0.1:8545",
  CONTRACT_ADDRESS: "0x5FbDB2315678afecb367f032d93F642f64180aa3",
  ENDPOINT: "http://127.0.0.1:8081",
  PEER_ENDPOINT: "127.0.0.1:8181",
};

export function parseTestConfig(environment: Variables) {
  const read = readConfig({ ...requiredVariables, ...environment });
  if (!read.ok) throw new Error(read.problems.join("\n"));
  return read.config;
}

export function configProblems(environment: Variables): readonly string[] {
  const read = readConfig({ ...requiredVariables, ...environment });
  return read.ok ? [] : read.problems;
}
