/** A new cluster that takes the place of a lost one, while the clients keep running. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { onTestFinished } from "vitest";
import { findBasePort, host } from "../../../scripts/clusterAccess/ports.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import { temporaryFolder } from "../../support/folders.ts";

export type Replacement = {
  readonly dataDir: string;
  readonly url: string;
  /** Listens on the ports of the old members, and passes their clients on, as `connect` would. */
  takeOver(oldUrls: readonly string[]): Promise<void>;
};

/** It has one member, and is stopped when the test ends. */
export async function startReplacement(): Promise<Replacement> {
  const basePort = await findBasePort(3);
  const dataDir = join(temporaryFolder(), "data");
  const cluster = await startCluster({ dataDir, nodeCount: 1, basePort });
  onTestFinished(() => cluster.stop());
  return {
    dataDir,
    url: `http://${host}:${basePort}`,
    async takeOver(oldUrls) {
      for (const url of oldUrls) {
        const proxy = createServer((client) =>
          pipeline(client, connect(basePort, host), client, () => undefined),
        );
        onTestFinished(() => void proxy.close());
        await once(proxy.listen(Number(new URL(url).port), host), "listening");
      }
    },
  };
}
