/** `deploy` checks `PUBLIC_ROUTES` before it pays. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { listPublicUrls } from "../../../scripts/deploy/publicUrls.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { useDeployBed } from "./bed/deployBed.ts";

const bed = await useDeployBed();

test.each(["POST /login", "GET /backup", "POST /incremnt", "GET /metrics", "GET /api/v1/jobs"])(
  "%s is refused before anything is paid",
  async (route) => {
    await bed.reset({ members: 0 });
    const refused = await bed.deploy([
      ...bed.listCreationArguments({}),
      `PUBLIC_ROUTES=GET /status,${route}`,
    ]);
    expect(refused).toMatchObject({ code: 1, changeCount: 0 });
    expect(refused.stderr).toContain(`PUBLIC_ROUTES: ${route} cannot be public`);
  },
);

test("a further service cannot share the public port", async () => {
  await bed.reset({ members: 0 });
  const file = join(temporaryFolder(), "web.json");
  const web = { image: `nginx@sha256:${"ab".repeat(32)}`, ports: ["80:8000"] };
  writeFileSync(file, JSON.stringify({ services: { web } }));
  const refused = await bed.deploy([
    ...bed.listCreationArguments({}),
    "PUBLIC_ROUTES=GET /status",
    "--with",
    file,
  ]);
  expect(refused.changeCount).toBe(0);
  expect(refused.stderr).toContain("PUBLIC_ROUTES: needs port 80");
});

test("a URL that does not respond is reported, and does not fail the run", async () => {
  await bed.reset();
  const { code, stdout } = await bed.deploy(["PUBLIC_ROUTES=POST /increment"]);
  expect(code).toBe(0);
  expect(stdout).toMatch(
    /https:\S+ {2}0 of 20 test calls got a response; the others failed: the gateway/,
  );
  expect(stdout).not.toContain("curl -X POST");
});

test("a remembered route that is no longer served is refused with the list that works", async () => {
  await bed.reset();
  await bed.deploy(["PUBLIC_ROUTES=GET /status,POST /increment"]);
  const refused = await bed.deploy(["SERVICES_ON=none"]);
  expect(refused).toMatchObject({ code: 1, changeCount: 0 });
  expect(refused.stderr).toMatch(
    /does not serve POST \/increment.*add 'PUBLIC_ROUTES=GET \/status'/,
  );
  const plan = await bed.deploy(["SERVICES_ON=none", "PUBLIC_ROUTES=GET /status", "--dry-run"]);
  expect(plan.stdout).toContain("Close the public routes POST /increment.");
});

test.each([
  ["a c c b", "c a b"],
  ["b c a c", "c a b"],
  ["c b a", "a b c"],
])("members behind the gateways %s get their URLs in the order %s", (gateways, expected) => {
  const cluster = { contract: "0xAB", values: { PUBLIC_ROUTES: "GET /status" } };
  const urls = expected.split(" ").map((gateway) => `https://ab.${gateway}`);
  expect(listPublicUrls(cluster, gateways.split(" "))).toEqual(urls);
});
