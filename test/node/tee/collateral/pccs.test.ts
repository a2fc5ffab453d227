import { createServer } from "node:https";
import { expect, test } from "vitest";
import { fetchCollateral } from "../../../../node/src/tee/collateral/pccs.ts";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import { createCollateralHandler } from "../../../../simulator/src/pccs/collateral.ts";
import { listenLocally } from "../../../support/servers.ts";
import { createTestPki, model } from "../simulatedPccs.ts";

const pki = await createTestPki();

/** A PCCS with a self-signed certificate, like the one that Intel's installer creates. */
async function startSelfSignedPccs(body?: string) {
  const handle = createCollateralHandler(pki);
  const { certificate: cert, privateKey } = await createTlsIdentity("pccs.example");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const server = createServer({ cert, key }, async ({ url = "/" }, response) => {
    const { pathname: path, searchParams: query } = new URL(url, "https://pccs");
    const reply = await handle({ path, query, faults: [], now: new Date() });
    response.writeHead(reply.status, reply.headers).end(body ?? reply.body);
  });
  const url = `https://127.0.0.1:${await listenLocally(server)}`;
  return { url, certificate: cert, timeoutMs: 60_000 };
}

test("a PCCS with a self-signed certificate is accepted if the certificate is configured, whatever host it names", async () => {
  const collateral = await fetchCollateral(model, await startSelfSignedPccs());
  expect(JSON.parse(collateral.tcbInfo)).toMatchObject({ fmspc: "00DE57AC0000" });
});

test("a PCCS with a self-signed certificate is refused if none or another is configured", async () => {
  const { url, timeoutMs } = await startSelfSignedPccs();
  const { certificate } = await createTlsIdentity("pccs.example");
  for (const named of [null, certificate]) {
    const fetched = fetchCollateral(model, { url, timeoutMs, certificate: named });
    await expect(fetched).rejects.toThrow("self-signed certificate");
  }
});

test("a response that is not JSON is not quoted in the error", async () => {
  await expect(
    fetchCollateral(model, await startSelfSignedPccs("secret is no key")),
  ).rejects.toThrow(/^a response is not JSON: expected PCCS_URL to point to a PCCS$/);
});
