import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { parse } from "yaml";
import {
  buildTemplate,
  findValueProblems,
  renderAppCompose,
  withComposeFile,
} from "../../../scripts/release/appCompose.ts";

const image = `registry.example/node@sha256:${"ab".repeat(32)}`;
const template = buildTemplate(await readFile("compose/dstack.yaml", "utf8"), image);
const cluster = { RPC_URLS: "https://eth.example/", CONTRACT_ADDRESS: `0x${"5f".repeat(20)}` };

function render(values: Readonly<Record<string, string>>) {
  expect(findValueProblems({ ...cluster, ...values })).toEqual([]);
  const file = JSON.parse(renderAppCompose(Buffer.from(template), values));
  return { file, node: parse(file.docker_compose_file).services.node };
}

test("app-compose.json asks for nothing that an older dstack lacks unless a value says so", () => {
  const values = { PROXY_PROTOCOL_FROM: "", HEALTH_FILE: "", PUBLIC_ROUTES: "" };
  expect(renderAppCompose(Buffer.from(template), values)).toBe(template);
});

test("PROXY_PROTOCOL_FROM makes the gateway send headers to both ports of the node", () => {
  const { file, node } = render({ PROXY_PROTOCOL_FROM: "10.0.0.0/8" });
  expect(node.environment.PROXY_PROTOCOL_FROM).toBe("10.0.0.0/8");
  expect(file.port_policy).toEqual({
    ports: node.ports.map((mapping: string) => ({ port: Number.parseInt(mapping, 10), pp: true })),
    restrict_mode: false,
  });
  expect(file.manifest_version).toBe(2);
});

test("SITES publishes port 80 once, with or without PUBLIC_ROUTES", () => {
  for (const PUBLIC_ROUTES of ["", "GET /status"]) {
    const { node } = render({ SITES: "https://app.example", PUBLIC_ROUTES });
    expect(node.ports).toEqual(["8080:8080", "8181:8181", "80:8079"]);
  }
});

test("PUBLIC_ROUTES publishes port 80, which then gets PROXY headers like the others", () => {
  expect(render({}).node.ports).toEqual(["8080:8080", "8181:8181"]);
  const { file, node } = render({
    PUBLIC_ROUTES: "GET /status",
    PROXY_PROTOCOL_FROM: "10.0.0.0/8",
  });
  expect(node.ports.at(-1)).toBe(`80:${node.environment.PUBLIC_PORT}`);
  expect(file.port_policy.ports).toContainEqual({ port: 80, pp: true });
});

test("only a release that knows the entry open takes it", () => {
  const values = { PUBLIC_ROUTES: "GET /status, open" };
  expect(render(values).node.environment).toMatchObject(values);
  const old = withComposeFile(template, (file) => file.replace(/^ +SITES: .*\n/m, ""));
  expect(() => renderAppCompose(Buffer.from(old), values)).toThrow("does not know open");
});

test("a release without PUBLIC_ROUTES refuses a list, and gives its former file for an empty one", async () => {
  const old = await readFile(
    "test/scripts/release/released/9a5cc60b/releases/0.6.0+core/template.json",
  );
  expect(() => renderAppCompose(old, { PUBLIC_ROUTES: "GET /status" })).toThrow(
    "use a newer release",
  );
  expect(renderAppCompose(old, { PUBLIC_ROUTES: "" })).toBe(String(old));
});

test.each([
  "/increment",
  "post /increment",
  "POST",
  "GET /status GET /health",
  "GET /*",
  "GET /status,",
])("PUBLIC_ROUTES=%s is not a list of routes", (PUBLIC_ROUTES) => {
  expect(findValueProblems({ ...cluster, PUBLIC_ROUTES }).join()).toContain(
    "such as PUT /seats/:seat",
  );
});

test("HEALTH_FILE turns on dstack's health checks, and mounts the file's directory", () => {
  const { file, node } = render({ HEALTH_FILE: "/run/health/status" });
  expect(file.manifest_version).toBe("3");
  expect(file.requirements).toEqual({
    health_check: true,
    health_status_file: "/run/health/status",
  });
  expect(node.volumes).toContain("/run/health:/run/health");
});

test.each([
  ["HEALTH_FILE", "/tmp/status", "expected /run/health/status"],
  ["PROXY_PROTOCOL_FROM", "0.0.0.0/0", "includes 127.0.0.1"],
  ["PROXY_PROTOCOL_FROM", "10.0.0.0/8,172.16.0.0/12", "includes 172.17.0.1"],
  ["PROXY_PROTOCOL_FROM", "192.168.0.0/16", "includes 192.168.0.1"],
])("%s=%s is refused for a CVM", (name, value, problem) => {
  expect(findValueProblems({ ...cluster, [name]: value })).toEqual([
    expect.stringContaining(`${name}: ${problem}`),
  ]);
});
