/**
 * Follows docs/build/first-service.md and docs/build/pages.md as printed, from a packed package and outside the checkout.
 * The rehearsal stands in for the cloud. `test/containers/serviceImage.test.ts` builds the real image.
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
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { buildReservationMs, findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { shellWord } from "../../scripts/lib/shellWord.ts";
import { isCoreRun } from "../levels/levels.ts";
import { launchBrowser, noBrowser } from "../support/browser.ts";
import { sharedFolder } from "../support/folders.ts";
import { patience, patienceMs } from "../support/patience.ts";
import { gitIdentity } from "../support/serviceProject.ts";
import { readGatewayRecord, recordGateway } from "./guides/gatewayRecord.ts";
import { openPage, type PageUser } from "./guides/pageUser.ts";
import { openTerminal, type Terminal } from "./guides/terminals.ts";

function readBlocks(guide: string) {
  const matches = readFileSync(`docs/${guide}.md`, "utf8").matchAll(/^ *```(\w+)\n(.*?)^ *```$/gms);
  return [...matches].map(([, language = "", text = ""]) => ({ language, text }));
}

/** A step that both guides print is taken once. */
const blocks = new Map(
  ["build/first-service", "build/pages"].flatMap(readBlocks).map((each) => [each.text, each]),
);
const unused = new Set(blocks.values());
const folder = sharedFolder();
const [tool, project] = [join(folder, "tool"), join(folder, "my-service")];
const basePort = await findBasePort(4, buildReservationMs);
const connectPort = await findBasePort(1, buildReservationMs);
const plainSeat = randomUUID();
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
const saveService = (code: string) => writeFileSync(join(project, "rooms.ts"), code);
const gatewayRecord = join(folder, "gateway");
const pageLine = /^Page: (\S+)\n/m;
const browser = noBrowser ? null : await launchBrowser();

beforeAll(async () => {
  await promisify(execFile)("npm", ["pack", "--pack-destination", folder]);
  await open("mkdir tool && cd tool && echo {} >package.json && npm install ../*.tgz", folder)
    .ended;
  await open(take("sh", "new ../my-service"), tool).ended;
  await open("rm -r tool", folder).ended;
}, stepMs);

afterAll(async () => {
  for (const terminal of terminals.toReversed()) await terminal.pressCtrlC();
  await browser?.close();
}, stepMs);

let firstVersion = "";

test("`new` has written the guide's service and page of 35 lines, and their test passes", async () => {
  const files = ["service.ts", "page/index.html"].map((path) =>
    readFileSync(join(project, path), "utf8"),
  );
  expect(files).toEqual([take("ts", "signedIn"), take("html", "passkey")]);
  expect(files.join("").trimEnd().split("\n")).toHaveLength(35);
  firstVersion = take("ts", "seats");
  saveService(firstVersion);
  await open(take("sh", ">>service.ts")).ended;
  expect(await open(take("sh", "npm test")).ended).toMatch(/ pass 1$/m);
});

test("the project has the files that the guide to monitoring names", () => {
  const guide = readFileSync("docs/operate/monitoring.md", "utf8");
  const paths = guide.match(/compose\/monitoring\/[\w.]+/g) ?? [];
  expect(paths).toHaveLength(2);
  for (const path of paths)
    expect(readFileSync(join(project, path), "utf8")).toBe(readFileSync(path, "utf8"));
});

test("a local cluster serves it, and its page", async () => {
  const cluster = open(take("sh", "--watch"));
  await cluster.waitFor(/Ctrl-C stops/);
  expect(await open(take("sh", ":8081")).ended).toBe(take("json", "Ada").trim());
  expect(cluster.output()).toContain(take("text", "Page:").replace("8981", `${basePort + 900}`));
  if (browser !== null) {
    const [, url = ""] = await cluster.waitFor(pageLine);
    await using user = await openPage(browser, url);
    await user.signIn("#join");
    await user.save("A local note");
    await using withoutKey = await openPage(browser, url, { hasPrf: false });
    await withoutKey.page.click("#join");
    await expect.poll(() => withoutKey.read("#notice"), patience).toMatch(/cannot derive a key/);
  }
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
    const file = join(project, "service.ts");
    const good = readFileSync(file, "utf8");
    writeFileSync(file, `${good}${line}\n`);
    const failure = await open("npm run rehearse").ended.catch((error: Error) => error);
    writeFileSync(file, good);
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

/** Prints the command of each member's process. */
const listPrograms = `curl -s "$(jq -r .machinesUrl "$DSTACK_CLUSTER_REHEARSAL")" | jq '.[].pid' | xargs -n1 ps -ww -o args= -p`;
const users: PageUser[] = [];
/** What the gateway must never see. */
const planted = new Set(["/notes"]);

/** Each user's page must show exactly that user's notes. */
async function saveNotes(): Promise<void> {
  for (const user of users) {
    const text = randomUUID();
    await user.save(text);
    for (const secret of [text, ...(await user.listSecrets())]) planted.add(secret);
  }
  for (const user of users) await user.expectOwnNotes();
}

test("in a rehearsal, two users of the page see only their own notes, also after the leader is killed", async () => {
  const recorder = `export NODE_OPTIONS=--import=${shellWord(recordGateway(gatewayRecord))}`;
  const rehearsal = open(take("sh", "npm run rehearse"), project, recorder);
  await rehearsal.waitFor(/enter\.sh/);
  expect(rehearsal.output()).not.toMatch(/warning|leaves out/);
  const [, url = ""] = await rehearsal.waitFor(pageLine);
  if (browser !== null) users.push(await openPage(browser, url), await openPage(browser, url));
  for (const user of users) await user.signIn("#join");
  await saveNotes();
  const [kill = "", heal = ""] = take("sh", "fault kill").split("\n");
  await openInRehearsal(kill).ended;
  await saveNotes();
  await openInRehearsal(heal).ended;
});

test("version 0.1.0 is shipped under the open pages, and runs the core image's program", async () => {
  await open(take("sh", "git init")).ended;
  await openInRehearsal("test -f compose/monitoring/rules.yaml").ended;
  const deploy = take("sh", "--members 3");
  // The guide for pages has the same command, without the public routes.
  expect(deploy).toContain(take("sh", "--members 3").trimEnd());
  const output = await openInRehearsal(take("sh", "release --build") + deploy).ended;
  expect(output).toContain(take("text", "Upload").trimEnd());
  expect(output).toMatch(/^ +sites +https:\/\/notes\.example, http:\/\/localhost:\d+;/m);
  const page = await openInRehearsal(
    "cmp deployment/page/index.html ../../page/index.html && ls deployment/page",
  ).ended;
  expect(page).toBe("cluster.json\ndstack-cluster.js\nindex.html\n");
  const programs = await openInRehearsal(listPrograms).ended;
  expect(programs.match(/\/core-\w+\/package\/dist\/node\/src\/main\.js$/gm)).toHaveLength(3);
  await saveNotes();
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

test("anyone can reserve a seat under the public URL, beside the pages", async () => {
  const calls = `curl -fsS -X PUT "$PUBLIC_URL/seats/${plainSeat}" -d '{"guest": "Cy"}'; curl -fsS "$PUBLIC_URL/seats"`;
  expect(await openInRehearsal(calls).ended).toMatch(/"Bob"/);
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

async function shipChangedField(): Promise<void> {
  const seats =
    "table(z.object({ names: z.array(z.string()) }), { upgrade: (row) => ({ names: [Object(row).guest] }) })";
  const changed = secondVersion
    .replace("table(reservation)", seats)
    .replace("c.params.seat, c.body)", "c.params.seat, { names: [c.body.guest] })");
  await shipUnderLoad(changed, "0.3.0");
  expect(await (await call("/seats")).json()).toMatchObject({ b2: { names: ["Bob"] } });
}

async function shipHangAndGoBack(): Promise<void> {
  // Like an endless loop, but it leaves the processor to other tests.
  const hang =
    'await 0; if (guest === "Eve") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);';
  const good = readFileSync(join(project, "rooms.ts"), "utf8");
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
  await expect.poll(() => mailedGuests, { timeout: patienceMs }).toContain("Eve");
}

// These ship three times and wait for hanging members, which takes minutes.
if (!isCoreRun) {
  test("version 0.3.0 changes a field under load", shipChangedField);
  test("version 0.4.0 hangs, and going back ends the outage", shipHangAndGoBack);
}

test("no release has lost an acknowledged command", async () => {
  const countBefore = acknowledged.length;
  await expect
    .poll(() => acknowledged.length, { timeout: patienceMs })
    .toBeGreaterThan(countBefore);
  stopLoad.abort();
  await load;
  const seats = Object.keys(Object(await (await call("/seats")).json()));
  expect(seats).toEqual(expect.arrayContaining(acknowledged));
});

test.skipIf(noBrowser)(
  "the pages report a total loss, and show the backup's notes after a recovery",
  async () => {
    const find = (guide: string, part: string) =>
      readBlocks(guide).find(({ text }) => text.includes(part))?.text ?? expect.unreachable();
    await saveNotes();
    await openInRehearsal(find("operate/backup", "backup today.backup")).ended;
    for (const user of users) await user.save("Lost with the machines");
    await openInRehearsal("sh deployment/break-cloud.sh machines").ended;
    for (const user of users)
      await expect.poll(() => user.read("#notice"), patience).toBe("Reconnecting…");
    await openInRehearsal(find("operate/recover", "--recover"), "BACKUP=today.backup").ended;
    for (const user of users) {
      user.notes.pop();
      await user.expectOwnNotes();
      expect(await user.read("#notice")).toBe("");
    }
    await saveNotes();
    // The passkey leads to the same account again.
    for (const user of users) {
      await user.page.click("#leave");
      await expect.poll(() => user.read("#user"), patience).toBe("Not signed in");
      await user.signIn("#enter");
    }
    await saveNotes();
  },
);

test.skipIf(noBrowser)("the gateway has seen a plain call, and nothing of the pages' calls", () => {
  const seen = readGatewayRecord(gatewayRecord);
  expect(seen).toContain(`PUT /seats/${plainSeat}`);
  expect(seen).toContain(`"${plainSeat}":{"guest":"Cy"}`);
  expect(seen).toContain("POST /sealed");
  expect(planted.size).toBeGreaterThan(20);
  expect([...planted].filter((text) => seen.toLowerCase().includes(text.toLowerCase()))).toEqual(
    [],
  );
});

test("every block of the guides was used, and the rehearsal recorded no release in the project", async () => {
  // The block for going back.
  if (isCoreRun) take("sh", "doctor");
  expect([...unused]).toEqual([]);
  expect(await open("git status --porcelain").ended).toBe("");
});
