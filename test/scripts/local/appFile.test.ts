import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readAppFile } from "../../../scripts/local/rehearsal/appFile.ts";
import { temporaryFolder } from "../../support/folders.ts";

const digest = `sha256:${"0".repeat(64)}`;
const socket = "/var/run/dstack.sock:/var/run/dstack.sock";
const sound = `image: a@${digest}, volumes: [${socket}]`;

function read(services: string, rest = "") {
  const path = join(temporaryFolder(), "app.yaml");
  writeFileSync(path, `services: { shop: { image: shop@${digest} }, ${services} }\n${rest}`);
  return readAppFile(path, { rpc: "http://127.0.0.1:464", basePort: 0 }, { RPC_KEYS: "mine" });
}

function listProblems(services: string, rest = ""): readonly string[] {
  try {
    read(services, rest);
    return [];
  } catch (error) {
    return String(error).split("\n");
  }
}

test.each(["[--attest, --rpc=http://127.0.0.1:466/1]", "--attest  --rpc=http://127.0.0.1:466/1"])(
  "the sidecar gets the command %s unchanged",
  (command) => {
    expect(read(`store: { ${sound}, command: ${command} }`).command).toEqual([
      "--attest",
      "--rpc=http://127.0.0.1:466/1",
    ]);
  },
);

test.each([
  ["{}", ""],
  [`{ RPC_KEYS: "\${RPC_KEYS}" }`, "mine"],
  [`{ RPC_KEYS: "\${OTHER:-spare},$RPC_KEYS" }`, "spare,mine"],
  ["[RPC_KEYS]", "mine"],
  ["[RPC_KEYS=fixed]", "fixed"],
  ['["RPC_KEYS=abc==,def"]', "abc==,def"],
  ["[RPC_KEYS=a$$b]", "a$b"],
  ["[RPC_KEYS=]", ""],
])("the environment %s gives the sidecar the keys '%s'", (environment, keys) => {
  expect(
    read(`store: { ${sound}, command: [--attest], environment: ${environment} }`).rpcKeys,
  ).toBe(keys);
});

test.each([
  ["a: { command: [--attested] }", "found 0"],
  ["a: { command: [--attest] }, b: { command: [--attest] }", "found 2"],
  ["a: 1", "the service a has no fields"],
  ["a: [", "app.yaml"],
  ["a: { command: [--attest, --contract, 0x12] }", "reads a bare 0x… or 2379 as a number"],
  [`a: { command: --attest --contract "0x12" }`, "cannot split a command with quotes"],
  ["a: { command: [--attest, --contract=$CONTRACT] }", "does not cover the variable"],
  ["a: { command: [--attest, --rpc=https://eth.example] }", "its own chain"],
  ["a: { command: [--attest, --rpc, http://127.0.0.1:1] }", "its own chain"],
  ["a: { command: [--attest, --pccs=https://pccs.example] }", "does not contact pccs.example"],
])("the file with %s is refused", (services, message) => {
  expect(() => read(services)).toThrow(message);
});

test("$$ in the sidecar's command is a dollar sign", () => {
  expect(read(`a: { ${sound}, command: [--attest, a$$b] }`).command).toEqual(["--attest", "a$b"]);
});

test.each([
  [`environment: [RPC_KEYS, A=$$b] }, b: { image: b@${digest}, environment: [TOKEN]`, []],
  ["entrypoint: [$PROGRAM], environment: [NODE_OPTIONS]", ["a's entrypoint", "a's NODE_OPTIONS"]],
  ["}, b: { image: $IMAGE, command: $COMMAND", ["b's image", "b's command"]],
  ["}, b: { image: 'b:latest'", ["b's image"]],
  ["}, b: { image: 'b@sha256:…'", ["b's image"]],
  [
    `healthcheck: { test: $CHECK }, }, b: { image: b@${digest}, volumes: ['$CODE:/app']`,
    ["a's healthcheck", "b's volumes"],
  ],
  ["post_start: [{ command: $HOOK }], env_file: a.env", ["a's post_start", "a's env_file"]],
  ["healthcheck: { test: $$CHECK }, ports: ['$PORT:80']", []],
])("the file with %s is refused for %j", (fields, open) => {
  expect(listProblems(`a: { ${sound}, command: [--attest], ${fields} }`)).toEqual(
    open.map((each) => expect.stringContaining(`does not cover ${each}`)),
  );
});

test("configs from outside the file, and included files, are refused", () => {
  const configs = "configs: { a: { content: $$A }, b: { content: $B }, c: { file: c.sh } }";
  const sidecar = `a: { ${sound}, command: [--attest] }`;
  expect(listProblems(sidecar, `${configs}\ninclude: [more.yaml]`)).toEqual(
    ["config b", "config c", "include"].map((each) => expect.stringContaining(each)),
  );
});

test.each([
  ["enviroment: {}", "", "services.a: Compose does not know enviroment"],
  ["healthcheck: { tests: x }", "", "services.a.healthcheck: Compose does not know tests"],
  ["network_mode: 'service:shpo'", "", "services.a.network_mode: there is no service shpo"],
  ["x-note: 1, network_mode: host", "volumse: {}", "Compose does not know volumse"],
])("a misspelt key is refused: %s %s", (fields, rest, problem) => {
  expect(listProblems(`a: { ${sound}, command: [--attest], ${fields} }`, rest)).toEqual([
    expect.stringContaining(problem),
  ]);
});

test.each([
  ["[--attest]", `[${socket}:ro]`, true],
  ["[--attest]", "[{ type: bind, source: /run/dstack.sock, target: /run/dstack.sock }]", true],
  ["[--attest, --agent=/agent]", "[/var/run/dstack.sock:/agent]", true],
  ["[--attest]", "[/var/run/dstack.sock:/agent]", false],
  ["[--attest]", "[/var/run/docker.sock:/var/run/dstack.sock]", false],
  ["[--attest]", "[]", false],
])("a sidecar with %s and the volumes %s reaches dstack: %s", (command, volumes, reaches) => {
  expect(
    listProblems(`a: { image: a@${digest}, command: ${command}, volumes: ${volumes} }`),
  ).toEqual(reaches ? [] : [expect.stringContaining("without dstack's socket")]);
});

test("broken YAML is refused with its line, and is not quoted", () => {
  expect(() => read("", "x-keys:\n\tkey: secret")).toThrow(
    /app\.yaml: line 3: it is not YAML in UTF-8: tab as indent$/,
  );
});
