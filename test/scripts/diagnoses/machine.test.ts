import { expect, onTestFinished, test } from "vitest";
import { checkPccs } from "../../../scripts/diagnoses/machine.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";
import { startSimulator } from "../../support/simulator.ts";

function check(pccsUrl: string) {
  return checkPccs({ pccsUrl, pccsCertificate: null }, patienceMs);
}

test("a PCCS passes", async () => {
  const simulator = await startSimulator({ instances: 1, pccs: true });
  onTestFinished(simulator.stop);
  expect(await check(simulator.pccs ?? expect.unreachable())).toMatchObject([{ result: "well" }]);
});

test.each([
  ["<html>Welcome</html>", "is not JSON"],
  ["{}", "has no signed identity"],
  ['{"enclaveIdentity":{},"signature":"00"}', "has no header"],
])("a server that responds with 200 and %s does not pass as a PCCS", async (body, reason) => {
  expect(await check(await serveHttp((_, response) => response.end(body)))).toMatchObject([
    { result: "doubtful", found: expect.stringContaining(reason) },
  ]);
});
