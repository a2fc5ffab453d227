/** `deploy` and `doctor` with a KMS that reads only final blocks. anvil treats a block as final 64 blocks later. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../../node/src/chain/endpoints/rpc.ts";
import { main } from "../../../../scripts/deploy/main.ts";
import {
  type App,
  awaitFinality,
  toApp,
} from "../../../../scripts/deploy/transactions/finality.ts";
import { readDeployment } from "../../../../scripts/deploymentState/deployment.ts";
import { checkFinality } from "../../../../scripts/doctor/finality.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { sharedFolder } from "../../../support/folders.ts";
import { patienceMs } from "../../../support/patience.ts";

let anvil: Anvil;
let rpc: Endpoint;
const folder = sharedFolder();
let app: App;
/** The options that resume the deployment. */
let options: readonly string[];

const makeHash = (digits: string) => `0x${digits.repeat(32)}` as const;
/** Base needs 20 minutes for this. */
const finalize = () => anvil.rpc("anvil_mine", [64, 19]);
const verdict = async (at = rpc) => (await checkFinality(at, app))[0];

beforeAll(async () => {
  anvil = await startAnvil({ chainId: 8_453 });
  rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const pathArgs = ["--dir", folder, "--record", join(folder, "none.json")];
  const { text = "" } = await main([
    "--rehearse",
    "--rpc",
    anvil.url,
    "--members",
    "1",
    ...pathArgs,
  ]);
  options = [...(/npx dstack-cluster deploy (.*)$/.exec(text)?.[1]?.split(" ") ?? []), "--yes"];
  const deployment = await readDeployment(join(folder, "rehearsal"));
  if (deployment?.contract == null) throw new Error("nothing was deployed");
  app = toApp(deployment, deployment.contract, [makeHash("c1"), makeHash("c2")]);
});

afterAll(() => anvil?.stop());

test("doctor warns about a new contract until it is final, and reports how long a change takes", async () => {
  expect(await verdict()).toMatchObject({
    result: "doubtful",
    found: expect.stringContaining("not final yet"),
  });
  await finalize();
  expect(await verdict()).toMatchObject({
    result: "well",
    found: expect.stringMatching(/^all changes are final; a new one takes about 2\d minutes$/),
  });
});

test("deploy waits until the transaction that allowed a compose hash is final, and does not wait when nothing has changed", async () => {
  await finalize();
  const args = [...options, "--wait", "--compose-hash", makeHash("c1")];
  const child = spawn(process.execPath, ["scripts/main.ts", "deploy", ...args]);
  const ended = once(child, "close");
  const lines: string[] = [];
  for await (const line of createInterface(child.stdout)) {
    lines.push(line);
    if (/^Waiting for finality, .*: about 2\d minutes\.$/.test(line)) await finalize();
  }
  expect(await ended).toEqual([0, null]);
  expect(lines.join("\n")).toMatch(/1 done.*Waiting for finality.*The changes are final, after /s);
  expect(await main(args)).toMatchObject({ exitCode: 0 });
});

test("the wait for finality uses block numbers if the endpoint lacks old states, and times out", async () => {
  await main([...options, "--no-wait", "--compose-hash", makeHash("c2")]);
  const prunedEndpoint: Endpoint = {
    name: "rpc 1",
    async call(method, params) {
      if (params[1] === "finalized") throw new RpcRefusal(-32_000, "missing trie node", null);
      return await rpc.call(method, params);
    },
  };
  expect(await verdict(prunedEndpoint)).toMatchObject({
    result: "doubtful",
    found: expect.stringContaining("rpc 1 cannot tell"),
  });
  const noWait = { log: () => undefined, timeoutMs: 0 };
  expect(await awaitFinality(prunedEndpoint, app, noWait)).toMatch(/not final: the final block is/);
  const waiting = Promise.withResolvers<string>();
  const waited = awaitFinality(prunedEndpoint, app, { log: waiting.resolve });
  await waiting.promise;
  await finalize();
  expect(await waited).toBeNull();
});
