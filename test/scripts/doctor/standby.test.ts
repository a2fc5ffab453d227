import { expect, test } from "vitest";
import { checkStandby } from "../../../scripts/doctor/standby.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

async function diagnose(fields: object) {
  const report = JSON.stringify({ hasPrivateKeys: true, otherRecipients: [], ...fields });
  const endpoint = await serveHttp((_request, response) => void response.end(report));
  return await checkStandby([{ member: { endpoint } }], patienceMs);
}

test("doctor asks for a standby only if the contract or the member cannot recover", async () => {
  const warning = [{ remedy: expect.stringContaining("docs/operate/migrate.md") }];
  expect(await diagnose({ canRecover: true })).toEqual([]);
  expect(await diagnose({ canRecover: false })).toMatchObject(warning);
  expect(await diagnose({})).toMatchObject(warning);
});
