import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { probeGateway } from "../../../scripts/doctor/gatewayLimit.ts";
import { main } from "../../../scripts/doctor/main.ts";
import { startGateway } from "../../../scripts/local/rehearsal/gateway.ts";
import { resolveLocalhostNames } from "../../../scripts/local/rehearsal/localhostNames.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { freePort } from "../../support/processes.ts";
import { listenLocally } from "../../support/servers.ts";

const instanceId = "1".repeat(40);
const getUrl = (port: number) => `https://${instanceId}-8080s.a.localhost:${port}`;
resolveLocalhostNames();

test("the check finds a limit although the member closes each connection, and leaves none behind", async () => {
  const gateway = await startGateway(() => null);
  onTestFinished(gateway.close);
  const { certificate, privateKey } = await createTlsIdentity("127.0.0.1");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const member = createServer({ cert: certificate, key }, (socket) =>
    socket
      .on("error", () => undefined)
      .resume()
      .end(),
  );
  await gateway.register({
    instanceId,
    appId: "2".repeat(40),
    domain: "a.localhost",
    appCompose: "{}",
    ports: new Map([[8_080, await listenLocally(member)]]),
    healthFile: "",
  });
  gateway.setLimits({ connectionsMax: 40 });
  expect(await probeGateway(getUrl(gateway.port), patienceMs)).toMatchObject({
    result: "doubtful",
    found: expect.stringContaining("after 40 more"),
  });
  await expect.poll(() => gateway.countConnections(instanceId)).toBe(0);
});

test("a gateway that cannot be reached is not judged", async () => {
  expect(await probeGateway(getUrl(await freePort()), patienceMs)).toMatchObject({
    isUnjudged: true,
  });
});

test("the option is refused without a deployment's members", async () => {
  await expect(main(["--data-dir", temporaryFolder(), "--gateway-limit"])).rejects.toThrow(
    "--gateway-limit: expected --dir",
  );
});
