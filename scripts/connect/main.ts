/** `connect`: accepts local connections without TLS, and forwards them to enclaves. */

import { host } from "../clusterAccess/ports.ts";
import { exitCodes, type Result } from "../lib/command.ts";
import { setProgress, stopProgress } from "../lib/progress.ts";
import { stopRequested } from "../lib/stopRequested.ts";
import { withRpcEndpoints } from "../verify/rpcEndpoints.ts";
import { parseConnectOptions } from "./cli.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = await withRpcEndpoints(parseConnectOptions(args));
  const { port, ownNode: own } = options;
  const url = `http://${host}:${port}`;
  const buildResult = (text: string): Result => ({
    exitCode: exitCodes.success,
    document: { url },
    text,
    ongoingWork: stopRequested(),
  });
  // These two run as services, and log each obstacle once.
  if (options.attest !== null || own !== null) stopProgress();
  else setProgress("Verifying the members");
  // Each mode's module is imported only when it is needed. Otherwise the verifier would take up memory in every
  // member's CVM.
  if (options.attest !== null) {
    const { connectAsWorkload } = await import("./sidecar.ts");
    const user = await connectAsWorkload(options, options.attest);
    const result = buildResult(`${url} forwards to the verified members, as the workload ${user}.`);
    return { ...result, document: { url, user } };
  }
  if (options.metrics) {
    const { serveMetrics } = await import("./metrics.ts");
    await serveMetrics(port, options);
    return buildResult(`${url}/targets lists the members for Prometheus. Press Ctrl-C to stop.`);
  }
  if (own === null) {
    const { connectToVerified } = await import("./verified.ts");
    return buildResult(
      `${await connectToVerified(options)}\n${url} forwards to these members. Press Ctrl-C to stop.`,
    );
  }
  const { connectToOwn } = await import("./ownNode.ts");
  await connectToOwn(port, own);
  return buildResult(`${url} forwards to the node at port ${own.nodePort}.`);
}
