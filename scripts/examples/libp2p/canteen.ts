/**
 * Serves Canteen's `client.py` over libp2p, and passes its requests to a cluster: `canteen.ts MEMBER [PORT]`.
 * Run `npm ci` in this folder first. If permissions are on, set `DSTACK_CLUSTER_TOKEN`.
 *
 * The protocol has no login, so whoever can connect may deploy. The server therefore listens only on loopback.
 */
import { noise } from "@chainsafe/libp2p-noise";
import { yamux } from "@chainsafe/libp2p-yamux";
import { tcp } from "@libp2p/tcp";
import { createLibp2p } from "libp2p";
import { defaultDataDir } from "../../lib/arguments.ts";
import { describeError } from "../../lib/failure.ts";
import { stopRequested } from "../../lib/stopRequested.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { openCluster } from "../../optional/deployments/open.ts";
import { handleRequest, protocolId } from "./protocol.ts";

const [url = "", port = "5000"] = process.argv.slice(2);
const { DSTACK_CLUSTER_TOKEN: token } = process.env;
if (!/^https?:$/.test(URL.parse(url)?.protocol ?? "") || !/^\d+$/.test(port)) {
  printError("expected: canteen.ts http://127.0.0.1:8081 [5000]");
  process.exit(2);
}
await main().catch((error: unknown) => {
  printError(describeError(error));
  process.exit(1);
});

async function main(): Promise<void> {
  const cluster = await openCluster({ url, dataDir: defaultDataDir, ...(token && { token }) });
  const node = await createLibp2p({
    addresses: { listen: [`/ip4/127.0.0.1/tcp/${port}`] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  });
  await node.handle(protocolId, async (stream) => {
    // The client reads only once, so the response must be sent in one piece.
    stream.send(await handleRequest(cluster, stream));
    await stream.close();
  });
  printLine(`client.py --operator ${node.getMultiaddrs().join()}`);
  await stopRequested();
  await node.stop();
}
