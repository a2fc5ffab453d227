import { expect, test } from "vitest";
import { createFleet, image } from "./fleet.ts";

const three = { name: "web", image, replicas: 3 };

test.each([
  [{ image: "web:1", replicas: 2, policy: { atMostOnce: true } }, "at most 1"],
  [{ image: "Web 1" }, "expected an image, such as"],
  [{ name: "web" }, "body.image: expected an image, such as"],
  [{ image, ports: [{ port: 0 }] }, "port"],
  [{ image, name: "Web" }, "expected a name"],
  [{ image, privileged: true }, "privileged"],
  [{ image: "a/../../containers/json" }, "expected an image"],
  [{ image, command: ["a\0b"] }, "expected no NUL"],
  [{ image, writable: ["/proc/x"] }, "expected a folder"],
  [{ image, writable: ["/etc/hosts"] }, "expected folders: /etc/hosts is a file"],
  [{ image, writable: ["/x/../dev"] }, "expected folders without"],
  [{ image, writable: ["/x/.."] }, "expected folders without"],
  [{ image, writable: ["/./dev"] }, "expected folders without"],
  [{ image, executable: ["/x/../dev"] }, "executable: expected folders without"],
  [{ image, executable: ["/proc/x"] }, "expected a folder"],
  [{ image, health: { kind: "http", port: 80, host: "a\r\nb" } }, "expected a host's name"],
  [{ image, env: { "A=B": "1" } }, "expected a name without = and NUL"],
  [{ image, env: JSON.parse('{"__proto__": "1"}') }, "other names than __proto__"],
  [{ image, ports: [{ port: 80 }, { port: 80 }] }, "expected each port once"],
  [{ image, health: { kind: "tcp", port: 80 } }, "expected one of the ports"],
  [{ image, health: { kind: "http", port: 80, path: "/a b" } }, "without spaces"],
  [{ image, env: Object.fromEntries([...Array(501).keys()].map((n) => [n, ""])) }, "at most 500"],
])("an invalid spec is refused: %j", async (body, expectedMessage) => {
  const response = await createFleet().call("POST /deploy", body);
  expect(response.status).toBe(400);
  expect(JSON.stringify(response.body)).toContain(expectedMessage);
});

const long = "x".repeat(16_000);
test.each([
  ["command", { command: [long, long, long] }, "command: expected at most 32768 bytes"],
  ["env", { env: { A: long.repeat(4), B: long.repeat(4), C: long } }, "expected at most 131072"],
])(
  "a spec with a very long %s is refused, from a user or a contract",
  async (_, overrides, expectedMessage) => {
    const fleet = createFleet();
    const body = { ...three, ...overrides };
    for (const route of ["POST /deploy", "POST /api/v1/deployments"]) {
      const response = await fleet.call(route, body);
      expect([response.status, response.body.detail]).toEqual([
        400,
        expect.stringContaining(expectedMessage),
      ]);
    }
    const args = { ...three, spec: JSON.stringify(overrides) };
    await fleet.call("POST /events", { name: "ImageDeployment", args });
    expect((await fleet.call("GET /api/v1/deployments")).body).toEqual([]);
  },
);
