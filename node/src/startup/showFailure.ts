/**
 * Nobody sees the output of a container in a CVM, and a process that exits at once never responds. So a node that cannot
 * start serves its reason on the clients' port for a while between its attempts.
 */
import { setTimeout as pause } from "node:timers/promises";
import { schema } from "../config/schema.ts";
import type { Environment } from "../config/values.ts";
import { startFailureServer } from "../http/failureServer.ts";
import type { ExitReport } from "../runtime/report/memberLog.ts";
import { createTlsIdentity } from "../transport/identity.ts";
import type { Files } from "./configuredFiles.ts";
import { createLogProver } from "./logAccess.ts";
import type { NodeOptions } from "./nodeContext.ts";

/** Docker resets its back-off for a container that has run for 10 s, so the next process follows at once. */
const showMs = 20_000;

/** The measured file fixes these, so they can be used even if the host's variables are wrong. */
const cvmSchema = schema.pick({
  DATA_DIR: true,
  HTTP_HOST: true,
  HTTP_PORT: true,
  PROXY_PROTOCOL_FROM: true,
  ROOT_PASSWORD: true,
  DSTACK_SIMULATOR_ENDPOINT: true,
});
type CvmVariables = ReturnType<typeof cvmSchema.parse>;

/** Invalid values count as unset. @returns null unless the node was started from a measured file */
export function readCvmVariables(environment: Environment): CvmVariables | null {
  const { MEASURED_SERVICE = "" } = environment;
  if (MEASURED_SERVICE === "") return null;
  const valid = Object.entries(cvmSchema.shape).flatMap(([name, variable]) => {
    const value = environment[name];
    return value && variable.safeParse(value).success ? [[name, value]] : [];
  });
  return cvmSchema.parse(Object.fromEntries(valid));
}

type ShowFailureOptions = Pick<NodeOptions, "environment" | "recentLog" | "processRecord"> & {
  readonly files: Files | null;
};

/** Resolves at once outside a CVM, or if the port cannot be used. */
export async function showFailure(
  { environment, files, recentLog, processRecord }: ShowFailureOptions,
  startFailure: ExitReport,
): Promise<void> {
  const variables = readCvmVariables(environment);
  if (variables === null) return;
  const { tlsKey, ...tls } = await createTlsIdentity("localhost");
  const dstackEndpoint = variables.DSTACK_SIMULATOR_ENDPOINT;
  const server = await startFailureServer({
    host: variables.HTTP_HOST,
    port: variables.HTTP_PORT,
    proxyProtocolFrom: variables.PROXY_PROTOCOL_FROM,
    tls,
    startFailure,
    memberLog: {
      read: recentLog.read,
      prove: createLogProver({ environment, dstackEndpoint, files, tlsKey }),
      findRootHash: async () => processRecord.getRootHash() ?? variables.ROOT_PASSWORD ?? null,
    },
  }).catch(() => null);
  if (server === null) return;
  await pause(showMs);
  server.close().closeAllConnections();
}
