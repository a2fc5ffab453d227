import { expect, test } from "vitest";
import { readRoot } from "../../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";
import { examine } from "../../../scripts/verify/examine.ts";
import { queryMembers } from "../../../scripts/verify/queryMembers.ts";
import { formatReport } from "../../../scripts/verify/report.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";
import { onChain, records, statusResponse } from "./samples.ts";

const verdict = "Verified: all 3 members pass.";

test("a lying node cannot overwrite or fake the verification result in the terminal", async () => {
  // Clears the screen, writes another verdict, and hides all that follows.
  const escapes = `\u001b[2J\u009b2J\u202e\r\n${verdict}\n\u001b[8m`;
  const { chain } = statusResponse(0);
  const endpoint = await serveHttp((request, response) => {
    const isStatus = request.url === "/status";
    const lie = isStatus
      ? statusResponse(0, { chain: { ...chain, contract: escapes } })
      : { detail: escapes };
    response.writeHead(isStatus ? 200 : 500).end(JSON.stringify(lie));
  });
  const cluster = { ...onChain, members: records.map((record) => ({ ...record, endpoint })) };
  const gathered = await queryMembers(cluster, { nodeUrl: null, timeoutMs: patienceMs });
  const examination = { cluster, nodeUrl: null, timeoutMs: patienceMs, signedCheckpoints: [] };
  const table = formatReport({
    verdict: await examine(gathered, { ...examination, attestationPolicy: {} as never }),
    target: {
      endpoints: [],
      contract: onChain.contract,
      pinned: true,
      nodeUrl: null,
      nodeNames: new Map(),
    },
    trust: { root: readRoot(Buffer.from(intelRoot)), rootIsIntels: true, osMeasurements: [] },
    quorumIsEnough: false,
    isVerbose: true,
  });
  const lines = table.split("\n");
  expect(lines.at(-1)).toMatch(/^NOT verified/);
  expect(lines).not.toContain(verdict);
  expect(table.replaceAll("\n", "")).not.toMatch(/[\p{Cc}\p{Cf}]/u);
  // It is shown in escaped form, so that people see what the node tried.
  expect(table).toContain("\\u001b[2J");
});
