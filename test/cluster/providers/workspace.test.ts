/** Apps, faults and the account's limits in the workspace of `deploy --phala --rehearse --keep`. The tests run in order. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { sharedFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { openTerminal, prepareClone, type Terminal } from "../guides/terminals.ts";

const clone = sharedFolder();
const terminals: Terminal[] = [];
const cli = "node_modules/.bin/dstack-cluster";
const cast = "node_modules/.bin/cast";
const callStore = (method: string, body: object) =>
  `sh -c 'curl -fsS "$ETCD_ENDPOINT/v3/kv/${method}" -H content-type:application/json -d "$0"' '${JSON.stringify(body)}'`;
const [key, value] = [btoa("color"), btoa("blue")];

function open(commands: string): Terminal {
  const terminal = openTerminal(clone, `. deployment/rehearsal/enter.sh\n${commands}`);
  terminals.push(terminal);
  return terminal;
}

function run(commands: string): Promise<string> {
  return open(commands).ended;
}

async function fault(words: string) {
  return JSON.parse(await run(`${cli} fault ${words} --json`));
}

beforeAll(async () => {
  prepareClone(clone);
  const rehearsal = openTerminal(clone, `${cli} deploy --phala --rehearse --keep`);
  terminals.push(rehearsal);
  await rehearsal.waitFor(/enter\.sh/);
}, 5 * patienceMs);
afterAll(() => Promise.all(terminals.map((terminal) => terminal.pressCtrlC())));

test("the rehearsal has printed one screen without a warning, and logged the rest", async () => {
  const output = terminals[0]?.output() ?? "";
  const rows = output
    .trimEnd()
    .split("\n")
    .map(({ length }) => Math.ceil(length / 100) || 1);
  expect(
    rows.reduce((sum, count) => sum + count),
    output,
  ).toBeLessThanOrEqual(24);
  expect(output).toMatch(/\[5\/5\].*Verified.*\$219\.00 a month.* ETH.*curl .*enter\.sh/s);
  expect(output).not.toContain("warning");
  expect(await run("cat deployment/logs/deploy.log")).toMatch(/mint token 1.*still trust/s);
});

test("a Compose file is a new version of the same app, which waits for the grant that its sidecar prints", async () => {
  await run(`${cli} app shop --namespace -- ${callStore("put", { key, value })}`);
  await run(
    `echo "services: { store: { image: store@sha256:${"0".repeat(64)}, volumes: [/run/dstack.sock:/run/dstack.sock], command: [--attest, --namespace, --contract=$CONTRACT, '--rpc=$RPC_URLS'] } }" >shop.yaml`,
  );
  const app = open(
    `${cli} app shop --compose shop.yaml -- ${callStore("range", { key })} 2>&1 | tee shop.log`,
  );
  await app.waitFor(/dstack-cluster workload .*\n/);
  const log = await run("cat shop.log");
  const [, appId] = /has the app ID (\w+)/.exec(log) ?? [];
  expect(await run(`${cast} call 0x${appId} 'owner()(address)'`)).toBe(
    await run(`${cast} wallet address "$APP_KEY"`),
  );
  await run(`${cli} ${/dstack-cluster (workload .*)/.exec(log)?.[1]} --yes`);
  expect(await app.ended).toContain(value);
});

test("an app does not boot a file whose image the host could choose", async () => {
  await run("sed 's/store@sha256:0*/$STORE_IMAGE/' shop.yaml >open.yaml");
  await expect(run(`${cli} app shop --compose open.yaml -- true`)).rejects.toThrow(
    "the compose hash does not cover store's image",
  );
});

test("an app does not boot an image that the KMS refuses", async () => {
  await expect(run(`${cli} app shop --os-image ${"ab".repeat(32)} -- true`)).rejects.toThrow(
    "the KMS gives shop no keys",
  );
});

test.each(["kill", "partition"])("`fault %s leader` brings a new leader", async (kind) => {
  expect((await fault(`${kind} leader`)).election).toContainEqual(
    expect.objectContaining({ event: "serving" }),
  );
  await fault("heal");
});

test("a lie reaches only the member that it is meant for", async () => {
  await fault("lies 2 --no-wait");
  async function listMandates(): Promise<readonly boolean[]> {
    const { nodes } = JSON.parse(await run(`${cli} status --json || true`));
    return [1, 2].map((at) => nodes[at].status?.mandate === nodes[0].status?.mandate);
  }
  await expect.poll(listMandates, { timeout: patienceMs }).toEqual([false, true]);
  await fault("heal");
});

test("a provider and the chain fail until they are healed", async () => {
  const askProvider = () => run(`${cast} chain-id --rpc-url "\${RPC_URLS%%,*}"`);
  // As a node sends it: `cast call` would put the selector into `input`.
  const call = `"$(printf '{"to":"%s","data":"%s"}' "$CONTRACT" "$(${cast} sig 'cluster()')")"`;
  const readCluster = (url: string) =>
    run(`${cast} rpc eth_call ${call} latest --rpc-url "${url}"`);
  await fault("provider 1 lies");
  expect(await readCluster(`\${RPC_URLS%%,*}`)).not.toBe(await readCluster("$ETH_RPC_URL"));
  expect((await fault("chain stop")).after.head).toBeNull();
  await expect(askProvider()).rejects.toThrow("exited with 1");
  await fault("heal");
  expect(await askProvider()).toBe("8453\n");
});

test("a gateway is down until it is healed, and the members behind the other one serve on", async () => {
  async function listServing(): Promise<readonly boolean[]> {
    const { nodes } = JSON.parse(await run(`${cli} status --json || true`));
    return [0, 1, 2].map((at) => nodes[at].trouble === null);
  }
  await run("sh deployment/break-cloud.sh prod2.localhost");
  await expect.poll(listServing, { timeout: patienceMs }).toEqual([true, false, true]);
  await fault("heal");
  await expect.poll(listServing, { timeout: patienceMs }).toEqual([true, true, true]);
});

test("a Node.js program reaches the public URL, and verify accepts that URL", async () => {
  const program = "fetch(process.argv[1]).then(({ ok }) => console.log(`ok: ` + ok))";
  expect(await run(`node -e '${program}' "$PUBLIC_URL/status"`)).toContain("ok: true");
  const verified = await run(`${cli} verify "$PUBLIC_URL" --contract "$CONTRACT"`);
  expect(verified).toMatch(/The URL itself proves nothing.*Verified: all 3 members pass/s);
});

test("a fault that CVMs cannot have is refused", async () => {
  await expect(fault("clock 1 1h")).rejects.toThrow("a rehearsal cannot shift");
});

test("the account has room for eight CVMs, and a deleted one frees its place", async () => {
  const plan = (options: string) =>
    run(`${cli} deploy --phala --account operator --dry-run ${options}`);
  expect(await plan("--members 5")).toMatch(/node4 +prod2.*node5 +prod1/s);
  await expect(plan("--members 9")).rejects.toThrow("CVMs leaves 5");
  expect(await run("sh deployment/delete-cvm.sh")).toContain("-node3  on prod1");
  await expect(run("sh deployment/delete-cvm.sh node9")).rejects.toThrow("-node3  on prod1");
  await run(`sh deployment/delete-cvm.sh "cluster-\${CONTRACT:2:8}-node3"`);
  await expect(plan("--remove node3 --members 9")).rejects.toThrow("CVMs leaves 6");
});

test("a person who enters the workspace is told so, and is warned once the rehearsal has ended", async () => {
  const enter = () =>
    openTerminal(clone, "bash --norc -ic '. deployment/rehearsal/enter.sh' 2>&1").ended;
  expect(await enter()).toMatch(/now in the rehearsal, in .*rehearsal-workspace\./);
  await terminals[0]?.pressCtrlC();
  expect(await enter()).toContain("warning: this rehearsal has ended");
});
