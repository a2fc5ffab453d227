/** The image that a TEE runs and measures, on its own. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { GenericContainer, type StartedTestContainer, Wait } from "testcontainers";
import { afterAll, beforeAll, expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");
const image = "dstack-cluster:test-node";
const started: StartedTestContainer[] = [];

beforeAll(async () => {
  await GenericContainer.fromDockerfile(root, "compose/Dockerfile")
    .withBuildkit()
    .withTarget("node")
    .build(image, { deleteOnExit: false });
});

afterAll(() => Promise.all(started.map((container) => container.stop())));

test("the node image exits at once without its settings, and names each missing one", async () => {
  let log = "";
  const container = new GenericContainer(image)
    .withWaitStrategy(Wait.forOneShotStartup())
    .withLogConsumer((stream) => {
      stream.on("data", (line) => {
        log += String(line);
      });
    });
  await expect(container.start()).rejects.toThrow("failed to start");
  await expect.poll(() => log).toContain("CONTRACT_ADDRESS");
  expect(log).toContain("RPC_URLS");
});

test("the node image contains no simulator and no chain", async () => {
  const container = await new GenericContainer(image).withCommand(["sleep", "600"]).start();
  started.push(container);
  const { output } = await container.exec(["find", "/app", "-mindepth", "1", "-maxdepth", "2"]);
  const ours = output.split("\n").filter((path) => path !== "" && !path.includes("node_modules/"));
  expect(ours.toSorted()).toEqual([
    "/app/node",
    "/app/node/src",
    "/app/node_modules",
    "/app/package.json",
  ]);
});

test("the node image runs the guide's service from one added file", async () => {
  const guide = readFileSync(join(root, "docs/build/service-api.md"), "utf8");
  const [, content = ""] = /`toggles.ts`:\n\n```ts\n(.*?)```/s.exec(guide) ?? [];
  const container = await new GenericContainer(image)
    .withCopyContentToContainer([{ content, target: "/app/services/toggles.ts" }])
    .withCommand(["sleep", "600"])
    .start();
  started.push(container);
  const load = `import("/app/node/src/startup/services.js")
    .then(({ loadServices }) => loadServices(["/app/services/toggles.ts"]))
    .then((services) => console.log(services.at(-1).calls.length))`;
  const { output } = await container.exec(["node", "--eval", load]);
  expect(output.trim()).toBe("4");
});
