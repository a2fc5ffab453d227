/** Which built-in services a node's variables turn on. */
import { expect, test } from "vitest";
import { readConfig } from "../../../node/src/config/config.ts";
import type { Environment } from "../../../node/src/config/values.ts";
import {
  builtInNames,
  coreNames,
  findSelectionProblem,
  listDisabled,
} from "../../../node/src/services/catalog.ts";

const required = {
  RPC_URLS: "https://a",
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  ENDPOINT: "https://b",
  PEER_ENDPOINT: "b:1",
};
const database = { DATABASE_URL: "postgres://a/b" };

/** @returns the services that are on, or the problem */
function select(variables: Environment, available = builtInNames): readonly string[] | string {
  const result = readConfig({ ...required, ...variables });
  if (!result.ok) return result.problems.join("\n");
  expect(result.warnings).toEqual([]);
  const { config } = result;
  const disabled = listDisabled(config, available);
  return (
    findSelectionProblem(config, config, available) ??
    builtInNames.filter((name) => !disabled.includes(name))
  );
}

test.each([
  [{}, builtInNames],
  [{ SERVICES_ON: "all ", SERVICES_OFF: "" }, builtInNames],
  [{ SERVICES_ON: "none" }, []],
  [{ SERVICES_ON: "workers, counter,events" }, ["counter", "events", "workers"]],
  [{ SERVICES_ON: "counter", SERVICES_OFF: "events" }, ["counter"]],
  [{ SERVICES_ON: "events", ...database }, ["events"]],
  [{ SERVICES_ON: "all", SERVICES_OFF: "counter" }, builtInNames.slice(1)],
  [{ SERVICES_OFF: builtInNames.join() }, []],
])("%j turns on %j", (variables, names) => {
  expect(select(variables)).toEqual(names);
});

test.each([
  [{ SERVICES_ON: "" }, /^SERVICES_ON: .*expected all, none, or names separated by commas/],
  [{ SERVICES_ON: "counter," }, /^SERVICES_ON: .*expected all, none, or names/],
  [{ SERVICES_ON: "all,counter" }, /^SERVICES_ON: .*expected all, none, or names/],
  [{ SERVICES_ON: "jobs" }, /^SERVICES_ON: jobs needs workers, jobs needs events/],
  [{ SERVICES_ON: "job" }, /^SERVICES_ON: expected some of counter, .* got "job"$/],
  [{ SERVICES_ON: "constructor" }, /^SERVICES_ON: expected some of/],
  [{ SERVICES_ON: "jobs,events" }, /^SERVICES_ON: jobs needs workers: expected both to be on/],
  [{ SERVICES_ON: "flags", SERVICES_OFF: "flags" }, /^SERVICES_ON: SERVICES_OFF also names flags/],
  [{ SERVICES_ON: "counter", ...database }, /^SERVICES_ON: the mirror needs events/],
  [{ SERVICES_OFF: "job" }, /^SERVICES_OFF: expected some of counter, .* got "job"$/],
  [{ SERVICES_OFF: "workers,reputation" }, /^SERVICES_OFF: jobs needs workers: .* be off/],
  [{ SERVICES_OFF: builtInNames.join(), ...database }, /^SERVICES_OFF: the mirror needs events/],
])("%j is refused", (variables, problem) => {
  expect(select(variables)).toMatch(problem);
});

test.each([
  [{}, ["counter"]],
  [{ SERVICES_OFF: "events" }, ["counter"]],
  [{ SERVICES_ON: "none" }, []],
])("in the core image, %j turns on %j", (variables, names) => {
  expect(select(variables, coreNames)).toEqual(names);
});

test.each([
  ["SERVICES_ON", "counter,jobs", "jobs"],
  ["DATABASE_URL", database.DATABASE_URL, "events"],
  ["IPFS_API_URL", "http://kubo:5001", "content"],
  ["DOCKER_SOCKET", "/var/run/docker.sock", "deployments"],
  ["FRONT_PORTS", "9000-9009", "deployments"],
  ["REPUTATION_BOOK", required.CONTRACT_ADDRESS, "reputation"],
])("the core image refuses %s=%s, because it lacks %s", (variable, value, name) => {
  expect(select({ [variable]: value }, coreNames)).toContain(
    `${variable}: asks for the service ${name}, but the core image has only counter`,
  );
});
