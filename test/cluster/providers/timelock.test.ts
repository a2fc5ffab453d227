/** A cluster on the simulated Phala Cloud, whose contract a plain timelock owns. */
import { expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createViemActions, waitForReceipt } from "../../../scripts/lib/viem.ts";
import { readDeployment } from "../../../scripts/operations/deploy/deployment.ts";
import { startConnect } from "../../support/connect.ts";
import { patienceMs } from "../../support/patience.ts";
import { startRpcProxy } from "../../support/rpcProxy.ts";
import { createOperator } from "./operator.ts";

const multisig = "0x3c44cdddb6a900fa2b585dd299e03d12fa4293bc";
const described = "OpenZeppelin's TimelockController with a delay of 2 s";

test("a cluster is handed to a timelock, passes --strict, and is upgraded through it", async () => {
  const {
    deploy,
    verify,
    recordRelease,
    cvms,
    dir,
    rpc: rpcUrl,
    root,
    kms,
    environment,
    values,
  } = await createOperator();
  const rpc = createRpcEndpoint(rpcUrl, 0, patienceMs);
  // `--strict` refuses members that rely on one endpoint.
  const second = await startRpcProxy(rpcUrl);
  onTestFinished(second.stop);
  Object.assign(values, {
    RPC_URLS: `${rpcUrl},${second.url}`,
    RPC_QUORUM: "2",
    ANCHOR_EVERY_MS: "3600000",
  });
  const readTime = async () => (await createViemActions(rpc).getBlock()).timestamp;
  /** Sends the call that the command has printed for the multisig, and waits for the delay. */
  async function schedule({ stdout, stderr }: { stdout: string; stderr: string }): Promise<void> {
    const [, to, data] =
      /sent by the timelock's multisig:\n.*\n +to +(\w+)\n +data +(\w+)/.exec(stdout) ??
      expect.fail(stdout + stderr);
    const hash = await rpc.call("eth_sendTransaction", [{ from: multisig, to, data }]);
    await waitForReceipt(rpc, hash as `0x${string}`, patienceMs);
    const scheduled = await readTime();
    await expect.poll(readTime, { timeout: patienceMs }).toBeGreaterThan(scheduled + 2n);
  }

  const first = await deploy("--timelock", multisig, "--timelock-delay", "2s");
  expect(first.code, first.stderr).toBe(0);
  expect(first.stdout).toContain("warning: owner");
  await schedule(first);
  expect(await deploy()).toMatchObject({ code: 0, stdout: expect.stringContaining(described) });

  const record = await recordRelease("1.0.1+core");
  const upgrade = () => deploy("--release", "1.0.1");
  const bootCounts = cvms.all.map(({ bootCount }) => bootCount);
  const waiting = await upgrade();
  expect(waiting).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("Waiting for the timelock"),
  });
  expect(cvms.all.map(({ bootCount }) => bootCount)).toEqual(bootCounts);
  await schedule(waiting);
  const upgraded = await upgrade();
  expect(upgraded).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("1.0.1+core on node1, node2, node3"),
  });
  await schedule(upgraded);
  expect(await upgrade()).toMatchObject({ code: 0 });

  const contract = (await readDeployment(dir))?.contract ?? "";
  const strict = await verify(contract, "--strict");
  expect(strict).toMatchObject({ code: 0, stdout: expect.stringContaining(described) });
  const trust = ["--rpc", rpcUrl, "--root", root, "--kms", kms, "--record", record];
  const proxy = await startConnect([contract, "--strict", ...trust], { env: environment });
  await expect.poll(proxy.output, { timeout: patienceMs }).toContain(described);
}, 900_000);
