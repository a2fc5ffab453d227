import { expect, test } from "vitest";
import { checkPlainVariables } from "../../../scripts/doctor/plainVariables.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

test("Compose services with plain variables are named, without the values", async () => {
  const project = { name: "shop", service: "db" };
  const deployments = [
    { name: "shop-db", spec: { project, env: { PASSWORD: "hunter2" } } },
    { name: "shop-web", spec: { project, env: {}, sealedComposeEnv: "00" } },
    { name: "alone", spec: { env: { LEVEL: "info" } } },
  ];
  const endpoint = await serveHttp(
    (_request, response) => void response.end(JSON.stringify(deployments)),
  );
  expect(
    await checkPlainVariables([{ name: "node1", member: { endpoint } }], patienceMs),
  ).toMatchObject([{ found: "the variables of shop-db are stored in clear" }]);
});
