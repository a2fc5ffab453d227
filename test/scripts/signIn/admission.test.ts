import { expect, test } from "vitest";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { writeRecord } from "../../../scripts/clusterAccess/record.ts";
import { main } from "../../../scripts/signIn/admission.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { serveHttp } from "../../support/servers.ts";

test("the error for a missing guest agent suggests --agent, and the local cluster's socket if there is one", async () => {
  const offer = { nonce: "ab".repeat(32), chainId: 1, contract: `0x${"33".repeat(20)}` };
  const url = await serveHttp((_, response) => response.end(JSON.stringify(offer)));
  const dataDir = temporaryFolder();
  const admission = () => main([url, "--dir", dataDir, "--data-dir", dataDir]);

  await expect(admission()).rejects.toThrow(/; run this inside a CVM, or pass --agent$/);
  await writeRecord(createLayout(dataDir).record, {
    format: 2,
    basePort: 8081,
    tls: true,
    blockTimeSeconds: null,
    socketDir: "/sockets",
    nodes: [{ number: 4, wallet: null, leaving: false }],
    lastNumber: 4,
    deployment: null,
    supervisor: null,
    processes: [],
  });
  await expect(admission()).rejects.toThrow("--agent /sockets/node4/dstack.sock");
});
