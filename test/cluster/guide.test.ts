/**
 * Follows docs/services.md as printed, from a packed package and outside the checkout. The rehearsal stands in for the
 * cloud. `test/containers/serviceImage.test.ts` builds the real image.
 */
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text as readBody } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { buildReservationMs, findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { shellWord } from "../../scripts/lib/shellWord.ts";
import { isCoreRun } from "../levels/levels.ts";
import { launchBrowser, noBrowser } from "../support/browser.ts";
import { sharedFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { listenLocally } from "../support/servers.ts";
import { gitIdentity } from "../support/serviceProject.ts";
import { openTerminal, type Terminal } from "./guides/terminals.ts";

const blocks = [
  ...readFileSync("docs/services.md", "utf8").matchAll(/^```(\w+)\n(.*?)^```$/gms),
].map(([, language = "", text = ""]) => ({ language, text }));
const unused = new Set(blocks);
const folder = sharedFolder();
const [tool, project] = [join(folder, "tool"), join(folder, "my-service")];
const basePort = await findBasePort(4, buildReservationMs);
const connectPort = await findBasePort(1, buildReservationMs);
const apiKey = "key-for-the-mail-server";
const stepMs = 900_000;
const terminals: Terminal[] = [];
vi.setConfig({ testTimeout: stepMs });

/** Returns the first block with this text that the test has not used yet. */
function take(language: string, part: string): string {
  const block = [...unused].find((each) => each.language === language && each.text.includes(part));
  if (block === undefined) throw new Error(`the guide has no further block with ${part}`);
  unused.delete(block);
  return block.text;
}

/** Only the ports differ from the guide's. */
function open(commands: string, cwd = project, setup = ""): Terminal {
  const { HOME = "" } = process.env;
  const variables = {
    HOME,
    XDG_CACHE_HOME: join(folder, "cache"),
    npm_config_offline: "false",
    ...gitIdentity,
  };
  const exports = Object.entries(variables).map(
    ([name, value]) => `export ${name}=${shellWord(value)}`,
  );
  const adapted = commands
    .replace(/:808([123])/g, (_, digit) => `:${basePort + Number(digit) - 1}`)
    .replace("--watch", `--watch --base-port ${basePort}`)
    .replaceAll(":2379", `:${connectPort}`)
    .replace("cluster connect", `cluster connect --port ${connectPort}`);
  const terminal = openTerminal(cwd, adapted, [...exports, setup].join("\n"));
  terminals.push(terminal);
  return terminal;
}

const openInRehearsal = (commands: string, setup = "") =>
  open(commands, project, `. deployment/rehearsal/enter.sh\n${setup}`);
const saveService = (code: string) => writeFileSync(join(project, "service.ts"), code);

beforeAll(async () => {
  await promisify(execFile)("npm", ["pack", "--pack-destination", folder]);
  await open("mkdir tool && cd tool && echo {} >package.json && npm install ../*.tgz", folder)
    .ended;
  await open(take("sh", "new ../my-service"), tool).ended;
  await open("rm -r tool", folder).ended;
}, stepMs);

afterAll(async () => {
  for (const terminal of terminals.toReversed()) await terminal.pressCtrlC();
}, stepMs);

let firstVersion = "";

test("`new` has written the guide's ten lines, and their test passes", async () => {
  firstVersion = take("ts", "seats");
  expect(readFileSync(join(project, "service.ts"), "utf8")).toBe(firstVersion);
  expect(firstVersion.trimEnd().split("\n")).toHaveLength(10);
  expect(await open(take("sh", "npm test")).ended).toMatch(/ pass 1$/m);
});

test("the project has the files that the guide to monitoring names", () => {
  const guide = readFileSync("docs/monitoring.md", "utf8");
  const paths = guide.match(/compose\/monitoring\/[\w.]+/g) ?? [];
  expect(paths).toHaveLength(2);
  for (const path of paths)
    expect(readFileSync(join(project, path), "utf8")).toBe(readFileSync(path, "utf8"));
});

test("a local cluster serves it", async () => {
  const cluster = open(take("sh", "--watch"));
  await cluster.waitFor(/Ctrl-C stops/);
  expect(await open(take("sh", ":8081")).ended).toBe(take("json", "Ada").trim());
  await cluster.pressCtrlC();
});

const faults = [
  ['throw new Error("a mistake");', "a mistake"],
  [
    'export const more = service("more", { rows: table(z.object({ id: z.string().default(crypto.randomUUID()) })) });',
    "computed when the file loads",
  ],
];
test.each(faults.slice(0, isCoreRun ? 1 : undefined))(
  "the rehearsal fails before any release exists if the service ends with %s",
  async (line, reason) => {
    saveService(`${firstVersion}${line}\n`);
    const failure = await open("npm run rehearse").ended.catch((error: Error) => error);
    saveService(firstVersion);
    expect(failure).toHaveProperty("message", expect.stringContaining(reason));
    expect(`${failure}`).not.toContain("Verified");
  },
);

const mailedGuests: string[] = [];
const mailServer = createServer(async (request, response) => {
  const guest = await readBody(request);
  const isAuthorized = request.headers.authorization === `Bearer ${apiKey}`;
  if (isAuthorized) mailedGuests.push(guest);
  response.writeHead(isAuthorized ? 200 : 401).end();
});
const acknowledged: string[] = [];
const stopLoad = new AbortController();
let [token, secondVersion, commit, ship] = ["", "", "", ""];
let load = Promise.resolve();

afterAll(() => {
  stopLoad.abort();
  mailServer.close();
});

function call(path: string, init: RequestInit = {}): Promise<Response> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  return fetch(`http://127.0.0.1:${connectPort}${path}`, {
    headers,
    signal: AbortSignal.timeout(10_000),
    ...init,
  });
}

/** Each call takes a new seat, because an earlier one may have succeeded without a response. */
async function reserve(guest: string): Promise<boolean> {
  const seat = randomUUID();
  const response = await call(`/seats/${seat}`, {
    method: "PUT",
    body: JSON.stringify({ guest }),
  }).catch(() => null);
  await response?.body?.cancel();
  if (response?.ok) acknowledged.push(seat);
  return response?.ok === true;
}

async function keepReserving(): Promise<void> {
  while (!stopLoad.signal.aborted) {
    await reserve("Load");
    await pause(100);
  }
}

/** Uses the guide's commands for its second version. */
async function shipUnderLoad(code: string, version: string): Promise<void> {
  saveService(code);
  await open(commit).ended;
  const countBefore = acknowledged.length;
  const output = await openInRehearsal(ship.replace("0.2.0", version)).ended;
  const head = (await open("git rev-parse HEAD").ended).trim();
  expect(output).toMatch(
    RegExp(`release +my-service ${version}\\+core on node1, node2, node3.*\n +source .*${head}`),
  );
  expect(acknowledged.length).toBeGreaterThan(countBefore);
}

test("version 0.1.0 is shipped, and serves without the optional services", async () => {
  await open(take("sh", "npm run rehearse")).waitFor(/enter\.sh/);
  await open(take("sh", "git init")).ended;
  await openInRehearsal("test -f compose/monitoring/rules.yaml").ended;
  await openInRehearsal(take("sh", "release --build") + take("sh", "--members 3")).ended;
  openInRehearsal(take("sh", "cluster connect"));
  await expect
    .poll(async () => (await call("/health", { headers: {} })).status, { timeout: patienceMs })
    .toBe(200);
  const [seats, signedIn = ""] = (
    await openInRehearsal(`${take("sh", "TOKEN=")}echo; echo "$TOKEN"`).ended
  ).split("\n");
  expect(seats).toBe(take("json", "Bob").trim());
  token = signedIn;
  expect((await call("/api/v1/jobs")).status).toBe(404);
  load = keepReserving();
});

test.skipIf(noBrowser)("a web page of another origin watches and reserves seats", async () => {
  const url = (await openInRehearsal('echo "$PUBLIC_URL"').ended).trim();
  const html = take("html", "fetch").replace("PUBLIC_URL", url);
  const site = createServer((_, response) =>
    response.setHeader("content-type", "text/html").end(html),
  );
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  // The rehearsal's gateway has its own certificate authority.
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  await page.goto(`http://127.0.0.1:${await listenLocally(site)}`);
  await expect.poll(() => page.textContent("#seats"), { timeout: patienceMs }).toMatch(/Bob.*Cy/s);
  expect(await reserve("Di")).toBe(true);
  await expect
    .poll(() => page.textContent("#seats"), { timeout: patienceMs })
    .toMatch(/"changes".*"Di"/);
  // Its headers make the browser ask first.
  const init = {
    method: "PUT",
    headers: { "content-type": "application/json", "idempotency-key": randomUUID() },
    body: '{"guest":"Flo"}',
  };
  const write = `fetch("${url}/seats/f6", ${JSON.stringify(init)}).then(({ status }) => status)`;
  expect([await page.evaluate(write), await page.evaluate(write)]).toEqual([204, 204]);
});

test("a route that the service lacks is refused before anything is paid", async () => {
  const command = "npx dstack-cluster deploy --phala --account operator 'PUBLIC_ROUTES=GET /seat'";
  await expect(openInRehearsal(command).ended).rejects.toThrow(
    /^error: PUBLIC_ROUTES: GET \/seat cannot be public.*GET \/seats/m,
  );
});

test("version 0.2.0 gets an API key, which no file has and no stranger sees", async () => {
  [secondVersion, commit, ship] = [
    take("ts", "apiKey"),
    take("sh", "npm version"),
    take("sh", "--release 0.2.0"),
  ];
  await shipUnderLoad(secondVersion, "0.2.0");
  await open("npm test").ended;
  await once(mailServer.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(mailServer.address() as AddressInfo).port}`;
  const storeKey = take("sh", "MAIL_KEY");
  const variables = `TOKEN=${token}; export MAIL_URL=${url}`;
  await openInRehearsal(storeKey, `${variables} MAIL_KEY=wrong`).ended;
  await expect.poll(() => reserve("Kim"), { timeout: patienceMs }).toBe(true);
  await openInRehearsal(storeKey, `${variables} MAIL_KEY=${apiKey}`).ended;
  const asStranger = { headers: { "content-type": "application/json" } };
  // First, because the load soon pushes the key's entry out of the newest page.
  const log = await (await call("/log?limit=1000", asStranger)).text();
  expect(log).toContain('"put":"…"');
  for (const secret of ["mailer", apiKey]) expect(log).not.toContain(secret);
  const body = JSON.stringify({ url, apiKey: "other" });
  expect((await call("/mailer", { ...asStranger, method: "PUT", body })).status).toBe(401);
  expect(await open(`grep -rl ${apiKey} --exclude-dir node_modules . || true`).ended).toBe("");
  await expect.poll(() => mailedGuests, { timeout: stepMs / 2 }).toContain("Kim");
});

test("version 0.3.0 changes a field under load", async () => {
  const seats =
    "table(z.object({ names: z.array(z.string()) }), { upgrade: (row) => ({ names: [Object(row).guest] }) })";
  const changed = secondVersion
    .replace("table(reservation)", seats)
    .replace("c.params.seat, c.body)", "c.params.seat, { names: [c.body.guest] })");
  await shipUnderLoad(changed, "0.3.0");
  expect(await (await call("/seats")).json()).toMatchObject({ b2: { names: ["Bob"] } });
});

test("version 0.4.0 hangs, and going back loses no acknowledged command", async () => {
  // Like an endless loop, but it leaves the processor to other tests.
  const hang =
    'await 0; if (guest === "Eve") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);';
  const good = readFileSync(join(project, "service.ts"), "utf8");
  await shipUnderLoad(good.replace("const headers", `${hang}\nconst headers`), "0.4.0");
  // The hang may swallow the response, so only the members' silence shows that a reservation has arrived.
  async function provokeAndCountSilent(): Promise<number | undefined> {
    await reserve("Eve");
    const status = await openInRehearsal("npx dstack-cluster status || true").ended;
    return status.match(/^ +node\d .*does not answer/gm)?.length;
  }
  await expect.poll(provokeAndCountSilent, { timeout: stepMs / 2 }).toBeGreaterThanOrEqual(2);

  const output = await openInRehearsal(take("sh", "doctor").replace("0.1.0", "0.3.0")).ended;
  expect(output).toMatch(/release +my-service 0\.3\.0\+core on node1, node2, node3/);
  const countBefore = acknowledged.length;
  await expect
    .poll(() => acknowledged.length, { timeout: patienceMs })
    .toBeGreaterThan(countBefore);
  stopLoad.abort();
  await load;
  const seats = Object.keys(Object(await (await call("/seats")).json()));
  expect(seats).toEqual(expect.arrayContaining(acknowledged));
  await expect.poll(() => mailedGuests, { timeout: patienceMs }).toContain("Eve");
});

test("every block of the guide was used, and the rehearsal recorded no release in the project", async () => {
  expect([...unused].filter(({ language }) => !noBrowser || language !== "html")).toEqual([]);
  expect(await open("git status --porcelain").ended).toBe("");
});
