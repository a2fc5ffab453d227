/** What the operator of a deployed cluster, and its timelock's multisig, do around a recovery. */
import { join } from "node:path";
import { expect } from "vitest";
import { readRecoveries } from "../../../node/src/chain/contract/recoveries.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readSecret } from "../../../scripts/deploy/cvms/defaults.ts";
import { fileNames, readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { createViemActions, waitForReceipt } from "../../../scripts/lib/viem.ts";
import type { CommandResult } from "../../support/commandLine.ts";
import { startConnect } from "../../support/connect.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { runInProcess } from "../../support/inProcess.ts";
import { patienceMs } from "../../support/patience.ts";
import type { Operator } from "./operator.ts";

export type Owner = Awaited<ReturnType<typeof createOwner>>;

const multisig = "0x3c44cdddb6a900fa2b585dd299e03d12fa4293bc";
export const timelockOptions = ["--timelock", multisig, "--timelock-delay", "1s"];
export const patience = { timeout: 240_000, interval: 200 };

export async function createOwner({ dir, rpc: rpcUrl, root, environment }: Operator) {
  const contract = (await readDeployment(dir))?.contract ?? expect.fail("expected a contract");
  const password = readSecret(dir, fileNames.rootPassword) ?? "";
  const rpc = createRpcEndpoint(rpcUrl, 0, patienceMs);
  const readTime = async () => (await createViemActions(rpc).getBlock()).timestamp;
  const connect = (...more: readonly string[]) =>
    startConnect([contract, "--rpc", rpcUrl, "--root", root, ...more], { env: environment });
  async function send(transaction: object): Promise<void> {
    const hash = await rpc.call("eth_sendTransaction", [{ from: multisig, ...transaction }]);
    await waitForReceipt(rpc, hash as `0x${string}`, patienceMs);
  }
  return {
    contract,
    password,
    rpc,
    connect,
    send,
    countRecoveries: async () => (await readRecoveries(rpc, contract)).length,
    /** Sends the call that the command has printed for the multisig, and waits for the delay. */
    async schedule({ stdout, stderr }: CommandResult): Promise<void> {
      const [, to, data] =
        /sent by the timelock's multisig:\n.*\n +to +(\w+)\n +data +(\w+)/.exec(stdout) ??
        expect.fail(stdout + stderr);
      await send({ to, data });
      const scheduled = await readTime();
      await expect.poll(readTime, patience).toBeGreaterThanOrEqual(scheduled + 1n);
    },
    async takeBackup(): Promise<string> {
      const [file, proxy] = [join(temporaryFolder(), "night.backup"), await connect()];
      await runInProcess(["backup", file, "--url", proxy.url, "--user", "root"], {
        ETCDCTL_PASSWORD: password,
      });
      await proxy.stop();
      return file;
    },
  };
}
