import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { parse } from "yaml";
import {
  buildTemplate,
  findValueProblems,
  renderAppCompose,
} from "../../../../scripts/operations/release/appCompose.ts";

const image = `registry.example/node@sha256:${"ab".repeat(32)}`;
const template = buildTemplate(await readFile("compose/dstack.yaml", "utf8"), image);
const cluster = { RPC_URLS: "https://eth.example/", CONTRACT_ADDRESS: `0x${"5f".repeat(20)}` };

function render(values: Readonly<Record<string, string>>) {
  expect(findValueProblems({ ...cluster, ...values })).toEqual([]);
  const file = JSON.parse(renderAppCompose(Buffer.from(template), values));
  return { file, node: parse(file.docker_compose_file).services.node };
}

test("app-compose.json asks for nothing that an older dstack lacks unless a value says so", () => {
  const values = { PROXY_PROTOCOL_FROM: "", HEALTH_FILE: "" };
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
