import { generateKeyPairSync } from "node:crypto";
import { createServer } from "node:https";
import { expect, test } from "vitest";
import { createSelfSignedCertificate } from "../../../../node/src/transport/certificate.ts";
import { openCluster } from "../../../../scripts/optional/deployments/open.ts";
import { listenLocally } from "../../../support/servers.ts";

test("a member with a self-signed certificate is not retried, and the error suggests connect", async () => {
  const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const key = keys.privateKey.export({ type: "pkcs8", format: "pem" });
  const server = createServer({ key, cert: createSelfSignedCertificate(keys, "127.0.0.1") });
  const url = `https://127.0.0.1:${await listenLocally(server)}`;
  const { call } = await openCluster({ url, dataDir: "unused" });
  await expect(call("GET /api/v1/deployments")).rejects.toThrow(
    `no member can be called: ${url} (self-signed certificate; expected the --url that \`dstack-cluster connect\` prints)`,
  );
});
