/** An operator who runs `deploy --phala` or `deploy --vmm` against the simulated providers. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createTransport } from "../../../scripts/clusterAccess/transport.ts";
import { readSecret } from "../../../scripts/deploy/cvms/defaults.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { fileNames } from "../../../scripts/deploymentState/deployment.ts";
import { createViemActions } from "../../../scripts/lib/viem.ts";
import type { SimulatedCvm } from "../../../scripts/local/rehearsal/cvms.ts";
import { startSimulatedProviders } from "../../../scripts/local/rehearsal/providers.ts";
import { program } from "../../support/commandLine.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";

export type Operator = Awaited<ReturnType<typeof createOperator>>;

/**
 * @param vmmCount with none, the operator uses Phala Cloud
 * @param machineCount Phala Cloud's machines. By default it has two, which the members share.
 */
export async function createOperator(
  vmmCount = 0,
  variables: Readonly<Record<string, string>> = {},
  machineCount?: number,
) {
  const folder = temporaryFolder();
  const providers = await startSimulatedProviders(join(folder, "logs"), vmmCount, { machineCount });
  onTestFinished(providers.close);
  const { rpc, kms, operator, root, values, vmmUrls } = providers;
  const dir = join(folder, "deployment");
  const record = await recordPlaceholderRelease(folder, "1.0.0+core");
  const environment = { ...providers.environment, ...variables };
  const listArgs = (more: readonly string[]) => [
    ...["deploy", ...(vmmCount === 0 ? ["--phala"] : ["--vmm", ...vmmUrls])],
    ...(vmmCount === 0 && machineCount === undefined ? ["--share-machines"] : []),
    // A verification and a backup each wait for a checkpoint.
    "CHECKPOINT_MS=300",
    ...Object.entries(values).map(([name, value]) => `${name}=${value}`),
    ...[
      "--dir",
      dir,
      "--record",
      record,
      "--kms",
      kms,
      "--root",
      root,
      "--unlocked",
      operator,
      "--wait",
      "--yes",
      ...more,
    ],
  ];
  const env = { ...process.env, ...environment };
  const startDeploy = (more: readonly string[]) =>
    spawn(process.execPath, [program, ...listArgs(more)], { env });
  const viem = createViemActions(createRpcEndpoint(rpc, 0, 30_000));
  const countTransactions = () => viem.getTransactionCount({ address: operator });
  const call = callThrough.bind(null, providers.gatewayPort);

  return {
    ...providers,
    dir,
    record,
    countTransactions,
    listArgs,
    startDeploy,
    call,
    recordRelease: (version: string) => recordPlaceholderRelease(folder, version),
    deploy: (...more: readonly string[]) => tryInProcess(listArgs(more), environment),
    verify: (contract: string, ...more: readonly string[]) =>
      tryInProcess(
        [
          "verify",
          contract,
          "--rpc",
          rpc,
          "--root",
          root,
          "--record",
          record,
          "--kms",
          kms,
          ...more,
        ],
        environment,
      ),
    /** Kills the command once it prints this text. */
    async deployUntil(awaited: string, ...more: readonly string[]): Promise<void> {
      const child = startDeploy(more);
      const closed = once(child, "close");
      for await (const line of createInterface(child.stdout))
        if (line.includes(awaited)) child.kill("SIGKILL");
      await closed;
      if (!child.killed) throw new Error(`deploy ended without printing "${awaited}"`);
    },
    async listTransactions() {
      const last = Number((await viem.getBlock()).number);
      const numbers = Array.from({ length: last + 1 }, (_, number) => BigInt(number));
      const blocks = await Promise.all(
        numbers.map((blockNumber) => viem.getBlock({ blockNumber, includeTransactions: true })),
      );
      return blocks
        .flatMap(({ transactions }) => transactions)
        .filter(({ from }) => from.toLowerCase() === operator);
    },
    async readGreeting(cvm: SimulatedCvm): Promise<string> {
      const password = readSecret(dir, fileNames.rootPassword);
      const login = await call(cvm, "/v3/auth/authenticate", { name: "root", password });
      const { token: authorization } = JSON.parse(await login.text());
      const range = await call(cvm, "/v3/kv/range", { key: btoa("greeting") }, { authorization });
      return atob(JSON.parse(await range.text()).kvs[0].value);
    },
  };
}

function callThrough(
  gatewayPort: number,
  cvm: SimulatedCvm,
  path: string,
  body: object,
  headers = {},
): Promise<Response> {
  const url = `https://${cvm.instanceId}-8080s.${cvm.domain}:${gatewayPort}${path}`;
  return createTransport({ pin: "any" }).fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
}
