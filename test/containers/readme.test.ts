/** Runs every command of README.md, in a fresh copy of the project. Only the ports and Compose's names differ. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { buildReservationMs, findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { shellWord } from "../../scripts/lib/shellWord.ts";
import { openTerminal, type Terminal } from "../cluster/guides/terminals.ts";
import { sharedFolder } from "../support/folders.ts";
import { openProject } from "./project.ts";

const readme = readFileSync("README.md", "utf8");
const blocks = [...readme.matchAll(/^```(?:sh|ts)\n(.*?)^```$/gms)].map(([, text = ""]) => text);
const [start = "", calls = "", create = "", code = "", rehearse = ""] = blocks;
const [startCompose = "", startProcesses = ""] = start.split(/ +# or, .*?: /);

const folder = sharedFolder();
const clone = join(folder, "clone");
const service = join(folder, "my-service");
const terminals: Terminal[] = [];

function open(cwd: string, commands: string, variables: NodeJS.ProcessEnv = {}): Terminal {
  const { HOME } = process.env;
  const ofReader = { HOME, npm_config_offline: "false", COMPOSE_PROJECT_NAME: "" };
  const exports = Object.entries({ ...ofReader, ...variables }).map(
    ([name, value = ""]) => `export ${name}=${shellWord(value)}`,
  );
  const terminal = openTerminal(cwd, commands, exports.join("\n"));
  terminals.push(terminal);
  return terminal;
}

/** Pastes the calls of the counter, and then stops the cluster. */
async function useCounter(cluster: Terminal, variables: NodeJS.ProcessEnv = {}): Promise<void> {
  const [, port = ""] = await cluster.waitFor(/curl -X POST http:\/\/127\.0\.0\.1:(\d+)/);
  const typed = calls.replace(/:808(\d)/g, (_, digit) => `:${Number(port) + Number(digit) - 1}`);
  const output = await open(clone, typed, variables).ended;
  expect(output).toMatch(/^\{"value":1,.*"role":"(leader|follower)"/s);
  expect(output).toMatch(/is the new leader: voted in by node\d and node\d/);
  await cluster.pressCtrlC();
}

beforeAll(() => {
  const files = execFileSync("git", ["ls-files", "-z"], { encoding: "utf8" }).split("\0");
  for (const file of files.filter(existsSync)) cpSync(file, join(clone, file));
});

afterAll(async () => {
  for (const terminal of terminals.toReversed()) await terminal.pressCtrlC();
});

test("the README has no other commands, except for the tests, which .ci/run runs", () => {
  expect(blocks).toHaveLength(5);
  const inText = readme.match(/(?<=`)(npm|npx|docker|curl) [^`]*(?=`(?!`))/g);
  expect(inText).toEqual([startCompose, "npm ci && npm test"]);
  expect(readFileSync(".ci/run", "utf8")).toMatch(/step npm test.*step npm ci/s);
});

test("Compose starts a counter that survives the loss of its leader", async ({
  onTestFinished,
}) => {
  const project = await openProject();
  onTestFinished(project.remove);
  const cluster = open(clone, startCompose, project.variables);
  await useCounter(cluster, project.variables);
  const [, story = ""] = /```text\n(.*?)\n…/s.exec(readme) ?? [];
  const steps = story.replace(/ 0x.*/, "").split("\n");
  expect(steps).toHaveLength(3);
  for (const step of steps) expect(cluster.output()).toContain(step);
});

test("npm starts the same without Docker", async () => {
  const basePort = await findBasePort(3, buildReservationMs);
  await useCounter(open(clone, `${startProcesses.trim()} -- --base-port ${basePort}`));
});

test("a rehearsal serves the page of a new service, within ten commands", async () => {
  expect(`${create}${rehearse}`.match(/\n|&&/g)?.length).toBeLessThanOrEqual(10);
  await open(clone, create).ended;
  expect(readFileSync(join(service, "service.ts"), "utf8")).toBe(code);
  const [, url = ""] = await open(service, rehearse).waitFor(/^Page: (\S+)\n/m);
  const page = await (await fetch(url)).text();
  expect(page).toContain("openCluster");
  expect(readme).toContain(`of ${page.trimEnd().split("\n").length} lines`);
});
