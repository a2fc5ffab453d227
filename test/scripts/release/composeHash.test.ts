import { expect, test } from "vitest";
import { computeComposeHash, findUnpinnedInputs } from "../../../scripts/release/composeHash.ts";

const digest = `sha256:${"ab".repeat(32)}`;
const bytes = (text: string) => new TextEncoder().encode(text);

function findUnpinnedInLines(...lines: readonly string[]): readonly string[] {
  return findUnpinnedInputs(bytes(JSON.stringify({ docker_compose_file: lines.join("\n") })));
}

// Computed with `printf '…' | sha256sum`.
test("the compose hash covers the exact bytes: odd whitespace, key order, non-ASCII letters, no final newline", () => {
  const file = '{\r\n\t"name" :  "clé-日本",\n "b":1,"a":[ ],  "manifest_version": 2.0 }  ';
  expect(computeComposeHash(bytes(file))).toBe(
    "0a75575fac87bc7d83a3da6c76d4b1b4841365784ea21aa948e70a35e3ac4717",
  );
  expect(computeComposeHash(bytes(JSON.stringify(JSON.parse(file))))).not.toBe(
    computeComposeHash(bytes(file)),
  );
});

test("an image with a digest is pinned, however it is written", () => {
  expect(
    findUnpinnedInLines(
      "services:",
      `  a: { restart: always, image: 'ghcr.io/x/y:1@${digest}' }`,
      `  b:\r`,
      `    image: &shared "x/y@${digest}" # image: old:1`,
      "    # build: .",
      "    command: [build, image]",
      "    environment: { BUILD: $$HOME, base_image: x }",
    ),
  ).toEqual([]);
});

test.each<readonly [line: string, openEnd: RegExp]>([
  ["    image: nginx:1", /^line 2 names an image without digest, nginx:1: expected name@sha256:…$/],
  ["    image: nginx@sha256:abcd", /without digest, nginx@sha256:abcd/],
  ["    image:", /^line 2 names its image elsewhere: .* on that line$/],
  ["  a: { image: nginx, init: true }", /without digest, nginx:/],
  [`    "image": nginx`, /without digest, nginx:/],
  ["    image: *shared", /names its image elsewhere/],
  [`    image: \${IMAGE}`, /^line 2 names an image by a variable, \$\{IMAGE\}: .* text, not/],
  [`    image: \${IMAGE:?name, by digest}`, /by a variable, \$\{IMAGE:\?name, by digest\}/],
  [`    image: $IMAGE@${digest}`, /by a variable, \$IMAGE@sha256/],
  [`    image: x/$TAG@${digest}`, /by a variable/],
  ["    build: .", /^line 2 builds an image: expected image: name@sha256:…, made beforehand$/],
  ["    env_file: .env", /^line 2 reads another file by env_file/],
  ["include: [oci://x/y:1]", /^line 2 reads another file by include/],
  [
    "  a: { extends: { file: /dstack/user_config } }",
    /^services.a.extends.file reads another file/,
  ],
  ["secrets: { a: { file: /dstack/user_config } }", /^secrets.a.file reads another file/],
  ["    label_file: labels", /^line 2 reads another file by label_file/],
  ["    build:", /^line 2 builds an image/],
  ["  a: { build: . }", /^line 2 builds an image/],
])("the Compose line %s is reported as not pinning an image", (line, problem) => {
  expect(findUnpinnedInLines("services:", line)[0]).toMatch(problem);
});

test("the word file in a config's content reads no file", () => {
  const config = ["configs:", "  log:", "    content: |", "      file: /var/log/app.log"];
  expect(findUnpinnedInLines(...config, "services:", `  a: { image: a@${digest} }`)).toEqual([]);
});

test.each<readonly [line: string, names: readonly string[]]>([
  [`      RPC_URLS: \${RPC_URLS:?endpoints}`, ["RPC_URLS"]],
  ["      - PCCS_URL=$PCCS_URL", ["PCCS_URL"]],
  [`      RPC_URLS: https://\${ENDPOINT}/$LOG_LEVEL`, ["ENDPOINT", "LOG_LEVEL"]],
  ["    environment: { RPC_URLS: $RPC_URLS }", ["RPC_URLS"]],
  ['    command: "echo #1 $RPC_URLS" # $HOME', ["RPC_URLS"]],
  ["      - image=$RPC_URLS", ["RPC_URLS"]],
  [`      ENDPOINT: \${ENDPOINT:?here}`, []],
  [`      - "LOG_LEVEL=\${LOG_LEVEL:-info}"`, []],
  ["      RPC_URLS: https://a/$$RPC # $HOME", []],
])(
  "a variable that %s takes from the host is reported, unless the host may set it",
  (line, names) => {
    const expected = names.map((name) =>
      expect.stringContaining(`line 2 takes ${name} from the envir`),
    );
    expect(findUnpinnedInLines(`image: x/y@${digest}`, line)).toEqual(expected);
  },
);

test("variables in allowed_envs that the host must not set are reported", () => {
  const file = (allowed_envs: unknown) =>
    bytes(JSON.stringify({ docker_compose_file: `image: x/y@${digest}`, allowed_envs }));
  expect(findUnpinnedInputs(file(["ENDPOINT", "RPC_KEYS"]))).toEqual([]);
  expect(findUnpinnedInputs(file(["RPC_URLS", "ENDPOINT", "COMPOSE_FILE"]))).toEqual([
    "allowed_envs lets the host set RPC_URLS, COMPOSE_FILE, so no node would join the cluster: " +
      "expected none but ENDPOINT, PEER_ENDPOINT, GATEWAY_DOMAIN, TOKEN_ID, RPC_KEYS, DATABASE_PASSWORD, LOG_LEVEL, BACKUP_S3_CREDENTIALS",
  ]);
});

test("a file that names no image is reported", () => {
  expect(findUnpinnedInLines("services: {}")).toEqual([
    "it names no image: expected image: name@sha256:…",
  ]);
  expect(findUnpinnedInputs(bytes('{"runner":"bash"}'))).toEqual([
    "it has no docker_compose_file: expected one; nothing else was checked",
  ]);
});

test.each<readonly [string, Uint8Array, RegExp]>([
  ["not JSON", bytes("services:"), /^it is not an app-compose\.json: .*JSON/],
  ["not an object", bytes("[]"), /^it is not an app-compose\.json: expected a JSON object$/],
  ["not UTF-8", new Uint8Array([0x22, 0xff, 0x22]), /^it is not an app-compose\.json: .*utf-8/i],
  [
    "a byte order mark",
    bytes("\uFEFF{}"),
    /^it is not an app-compose\.json: .*without a byte-order mark/,
  ],
  ["broken JSON, without quoting it", bytes("secret"), /json: it is not JSON in UTF-8$/],
])("an app-compose.json is refused: %s", (_, file, message) => {
  expect(() => findUnpinnedInputs(file)).toThrow(message);
});
