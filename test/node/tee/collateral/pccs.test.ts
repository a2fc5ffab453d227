import { createServer } from "node:https";
import { expect, test } from "vitest";
import { fetchCollateral } from "../../../../node/src/tee/collateral/pccs.ts";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import { createCollateralHandler } from "../../../../simulator/src/pccs/collateral.ts";
import { listenLocally } from "../../../support/servers.ts";
import { hierarchy, model } from "../development.ts";

const pki = await hierarchy();

/** A service with a self-signed certificate, as the installer of Intel's makes one. */
async function startOwnPccs(body?: string) {
  const answer = createCollateralHandler(pki);
  const { certificate: cert, privateKey } = await createTlsIdentity("pccs.example");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const server = createServer({ cert, key }, async ({ url = "/" }, response) => {
    const { pathname: path, searchParams: query } = new URL(url, "https://pccs");
    const reply = await answer({ path, query, faults: [], now: new Date() });
    response.writeHead(reply.status, reply.headers).end(body ?? reply.body);
  });
  const url = `https://127.0.0.1:${await listenLocally(server)}`;
  return { url, certificate: cert, timeoutMs: 60_000 };
}

test("a PCCS with a self-signed certificate is accepted if the certificate is configured, whatever host it names", async () => {
  const collateral = await fetchCollateral(model, await startOwnPccs());
  expect(JSON.parse(collateral.tcbInfo)).toMatchObject({ fmspc: "00DE57AC0000" });
});

test("a PCCS with a self-signed certificate is refused if none or another is configured", async () => {
  const { url, timeoutMs } = await startOwnPccs();
  const { certificate } = await createTlsIdentity("pccs.example");
  for (const named of [null, certificate]) {
    const fetched = fetchCollateral(model, { url, timeoutMs, certificate: named });
    await expect(fetched).rejects.toThrow("self-signed certificate");
  }
});

test("a response that is not JSON is not quoted in the error", async () => {
  await expect(fetchCollateral(model, await startOwnPccs("secret is no key"))).rejects.toThrow(
    /^a response is not JSON: expected PCCS_URL to name a PCCS$/,
  );
});
