import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseDeployOptions } from "../../../../scripts/deploy/cli.ts";
import { parseImageOptions } from "../../../../scripts/optional/deployments/cli.ts";
import {
  addSpecOptions,
  type DeploymentRequest,
  parseDeploymentRequests,
} from "../../../../scripts/optional/deployments/specOptions.ts";
import { temporaryFolder } from "../../../support/folders.ts";

function parseRequest(...args: readonly string[]) {
  const { image, ...imageOptions } = parseImageOptions(args);
  return parseDeploymentRequests(image, imageOptions).then(([first]) => first as DeploymentRequest);
}

test("only the given options are sent", async () => {
  const { name, settings, secrets } = await parseRequest(
    ...["team/web-shop:1.2", "--replicas", "3", "--port", "8000", "--port", "8080:80"],
    ...["--env", "A=1", "--env", "B=2=3", "--secret", "C=4", "--health", "http:8000/well"],
    ...["--memory", "64", "--command", "serve", "--command=-v"],
  );
  expect(name).toBe("web-shop");
  expect(settings).toEqual({
    image: "team/web-shop:1.2",
    replicas: 3,
    ports: [
      { port: 8000, published: null },
      { port: 80, published: 8080 },
    ],
    env: { A: "1", B: "2=3" },
    command: ["serve", "-v"],
    health: { kind: "http", port: 8000, path: "/well" },
    resources: { memoryMb: 64 },
  });
  expect(secrets).toEqual({ C: "4" });
});

test("--front takes the members' port first, then the container's port", async () => {
  const { settings } = await parseRequest("web:1", "--front", "9000:80", "--uses", "api");
  expect(settings).toEqual({ image: "web:1", front: [{ at: 9000, port: 80 }], uses: ["api"] });
  expect(() => parseRequest("web:1", "--front", "9000")).toThrow("9000:8000");
});

test("--front with a Compose project requires --name to select one service", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "project.json");
  writeFileSync(
    file,
    JSON.stringify({ services: { api: { image: "a:1" }, web: { image: "w:1" } } }),
  );
  const options = ["--file", file, "--front", "9000:80"];
  await expect(parseRequest(...options)).rejects.toThrow("expected --name with one of");
  expect(await parseRequest(...options, "--name", "web")).toMatchObject({ name: "web" });
});

test("a file supplies the spec, and options override it", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "web.json");
  const resources = { cpu: 2, memoryMb: 512 };
  writeFileSync(file, JSON.stringify({ name: "web", image: "web:1", resources, replicas: 2 }));
  const { name, settings } = await parseRequest(
    "--file",
    file,
    "--cpu",
    "1",
    "--at-most-once",
    "--replicas",
    "1",
  );
  expect(name).toBe("web");
  expect(settings).toEqual({
    image: "web:1",
    replicas: 1,
    resources: { cpu: 1, memoryMb: 512 },
    policy: { atMostOnce: true },
  });
});

test.each([
  [["--replicas", "2"], "expected an image, or --file with one"],
  [["--file", "/nowhere/web.json"], "there is no such file"],
])("invalid options are refused before anything is sent: %j", async (args, reason) => {
  await expect(parseRequest(...args)).rejects.toThrow(reason);
});

test("--restart never runs a task once, and an unknown policy is refused", async () => {
  const { settings } = await parseRequest("migrate:1", "--restart", "never");
  expect(settings).toEqual({ image: "migrate:1", policy: { restart: "never" } });
  expect(() => parseRequest("migrate:1", "--restart", "once")).toThrow("always, on-failure, never");
});

test("`deploy --help` points to `run` for containers, before its own options", () => {
  expect(() => parseDeployOptions(["--help"])).toThrow(/run --help.*Main options:/s);
});

test("volumes and a stop grace period are sent, and a bind mount of a member's folder is refused", async () => {
  const { settings } = await parseRequest("db:1", "--volume", "data:/db", "--stop-grace", "30");
  expect(settings).toMatchObject({
    volumes: [{ name: "data", path: "/db" }],
    policy: { stopGraceMs: 30_000 },
  });
  expect(() => parseRequest("db:1", "--volume", "/srv:/db")).toThrow("cannot be mounted");
});

test("a registry login is read from a variable, because others can read command lines", async () => {
  vi.stubEnv("LOGIN", "ann:pass:word");
  onTestFinished(() => void vi.unstubAllEnvs());
  const { login, settings } = await parseRequest("web:1", "--registry-auth", "LOGIN");
  expect([login, settings]).toEqual([
    { username: "ann", password: "pass:word" },
    { image: "web:1" },
  ]);
  expect(() => parseRequest("web:1", "--registry-auth", "ann:secret")).toThrow(
    "the name of a variable",
  );
});

test.each([
  ["exec:sh -c 'test -d /tmp'", { kind: "exec", command: ["sh", "-c", "test -d /tmp"] }],
  [
    String.raw`exec: grep  -q "a \"b\" \d|" c\ d '' --x='1 2'`,
    { kind: "exec", command: ["grep", "-q", String.raw`a "b" \d|`, "c d", "", "--x=1 2"] },
  ],
  ["http://shop.example:80/up", { kind: "http", host: "shop.example", port: 80, path: "/up" }],
])("--health %s is parsed", async (text, health) => {
  expect((await parseRequest("web:1", "--health", text)).settings.health).toEqual(health);
});

test.each(["exec:sh -c 'test", "exec:curl localhost || exit 1"])(
  "--health %s is refused",
  (text) => {
    const command = addSpecOptions(new Command())
      .exitOverride()
      .configureOutput({ writeErr: () => {} });
    expect(() => command.parse(["--health", text], { from: "user" })).toThrow("exec:sh -c '…'");
  },
);

test("an entrypoint and executable folders are sent", async () => {
  const { settings } = await parseRequest(
    "foundry:1",
    "--entrypoint",
    "anvil",
    "--executable",
    "/tmp",
  );
  expect(settings).toEqual({ image: "foundry:1", entrypoint: ["anvil"], executable: ["/tmp"] });
});
