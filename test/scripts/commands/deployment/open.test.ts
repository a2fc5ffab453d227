import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { certify } from "../../../../node/src/transport/certificate.ts";
import { openCluster } from "../../../../scripts/commands/deployment/open.ts";

test("a member with its own certificate is not asked again, and the error leads to connect", async () => {
  const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const key = keys.privateKey.export({ type: "pkcs8", format: "pem" });
  const server = createServer({ key, cert: certify(keys, "127.0.0.1") });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { call } = await openCluster({ url, dataDir: "unused" });
  await expect(call("GET /api/v1/deployments")).rejects.toThrow(
    `no member can be asked: ${url} (self-signed certificate; expected the --url that \`dstack-cluster connect\` prints)`,
  );
});
