/**
 * Records a release for `routes.test.ts`. In a checkout of the release, start a new cluster, and then run this file:
 *
 *     DOCKER_SOCKET=/var/run/docker.sock node scripts/main.ts start --fresh --detach
 *     node …/record.ts VERSION http://127.0.0.1:8081 IMAGE_ID
 *
 * IMAGE_ID is the `sha256:…` of a local image that has `sleep`.
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { pollUntil } from "../../../../scripts/lib/wait.ts";
import { writeRecording } from "./recording.ts";
import { runScenario, type Setup } from "./scenario.ts";
import { readSchemas } from "./schemas.ts";

const [version = "", url = "", image = ""] = process.argv.slice(2);
const prefix = "dstack-cluster/";
/** The account that has all tokens on a development chain. */
const staker = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266";

const setup = await prepareCluster();
const schemas = readSchemas(await (await fetch(`${url}/openapi.json`)).text());
const rows = await fetchRows();
const observed = await runScenario(
  (path, init) => fetch(url + path, init),
  setup,
  Object.keys(schemas),
);
writeRecording(version, { setup, rows, schemas, observed });
await call("DELETE", "/api/v1/deployments/web");

/** Creates the state that needs a chain, a container engine or time. */
async function prepareCluster(): Promise<Setup> {
  const run = (...args: string[]) =>
    execFileSync(process.execPath, ["scripts/main.ts", ...args], {
      stdio: ["ignore", "ignore", "inherit"],
    });
  const waitFor = async (path: string, pattern: RegExp) => {
    const matches = async () => pattern.test(await (await fetch(url + path)).text());
    if (!(await pollUntil(matches, 120_000))) throw new Error(`${path}: expected ${pattern}`);
  };
  const web = {
    name: "web",
    image,
    command: ["sleep", "3600"],
    resources: { cpu: 0.1, memoryMb: 32 },
  };
  await call("POST", "/deploy", web);
  await call("POST", "/api/v1/benchmark/start", { duration: 1 });
  await waitFor("/api/v1/benchmark", /"last":\{/);
  run("governance", "stake", "100000", "--yes");
  run("governance", "propose", "SUSPECT_AFTER_MS=3000", "--yes");
  await waitFor("/api/v1/governance/proposals", /"id"/);
  writeFileSync("empty.wasm", "\0asm\x01\0\0\0");
  run("job", "post", "--module", "empty.wasm", "--reward", "1", "--cpu", "1000");
  await waitFor("/api/v1/deployments/web", /"healthy":1/);
  await waitFor("/receipts/2", /"signatures"/);
  const { chain } = await call("GET", "/status");
  const members: readonly { readonly wallet: string }[] = await call("GET", "/members");
  const [{ id: proposal }] = await call("GET", "/api/v1/governance/proposals");
  const { module: cid } = await call("GET", "/api/v1/jobs/c1");
  return {
    chainId: chain.id,
    contract: chain.contract,
    nowMs: Date.now(),
    members: members.map(({ wallet }) => wallet),
    staker,
    proposal,
    image,
    cid,
  };
}

async function fetchRows(): Promise<Record<string, unknown>> {
  const range = { key: btoa(prefix), range_end: btoa("dstack-cluster0") };
  const kvs: readonly Record<"key" | "value", string>[] = (
    await call("POST", "/v3/kv/range", range)
  ).kvs;
  const decode = (base64: string) => Buffer.from(base64, "base64").toString();
  return Object.fromEntries(
    kvs.map(({ key, value }) => [decode(key).slice(prefix.length), JSON.parse(decode(value))]),
  );
}

async function call(method: string, path: string, body?: object) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url + path, {
    method,
    ...(body && { headers, body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
  return JSON.parse(text || "null");
}
