import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { FilePaths } from "../../../node/src/config/config.ts";
import { type Files, readFiles } from "../../../node/src/startup/configuredFiles.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { recordingLog } from "../../support/recorders.ts";
import { createTestPki } from "../tee/simulatedPccs.ts";

const noFiles: FilePaths = {
  attestationRoot: undefined,
  osMeasurements: undefined,
  walletSecret: undefined,
  tls: { kind: "off" },
};

function writeTempFile(content: string | Uint8Array): string {
  const file = join(temporaryFolder(), "file");
  writeFileSync(file, content);
  return file;
}

async function loadFiles(paths: Partial<FilePaths>): Promise<Files> {
  const read = await readFiles({ ...noFiles, ...paths }, recordingLog().log);
  return read.ok ? read.files : expect.fail(read.problems.join("\n"));
}

async function fileProblems(paths: Partial<FilePaths>): Promise<readonly string[]> {
  const read = await readFiles({ ...noFiles, ...paths }, recordingLog().log);
  return read.ok ? [] : read.problems;
}

const toPem = (key: { export(options: { type: "pkcs8"; format: "pem" }): string | Buffer }) =>
  String(key.export({ type: "pkcs8", format: "pem" }));

test("by default, Intel's attestation root is trusted and any OS image is accepted", async () => {
  const { attestationRoot, ...others } = await loadFiles({});
  // The fingerprint that Intel publishes.
  expect(attestationRoot.x509.fingerprint256.replaceAll(":", "")).toBe(
    "44A0196B2B99F889B8E149E95B807A350E7424964399E885A7CBB8CCFAB674D3",
  );
  expect(others).toEqual({
    osMeasurements: [],
    walletSecret: null,
    savedKeys: null,
    certificate: null,
  });
});

test("an attestation root certificate is read as PEM and as DER", async () => {
  const { root } = await createTestPki();
  for (const content of [root.pem, root.der]) {
    const { attestationRoot } = await loadFiles({ attestationRoot: writeTempFile(content) });
    expect(attestationRoot.x509.subject).toContain("Simulated SGX Root CA");
  }
});

const registers = { mrTd: "7D".repeat(48), rtmr1: "01".repeat(48), rtmr2: "02".repeat(48) };

test("measurements are read in upper or lower case, and RTMR0 is optional", async () => {
  const image = { name: "dstack-0.5.8", ...registers };
  const list = JSON.stringify([image, { ...image, rtmr0: "00".repeat(48) }]);
  expect((await loadFiles({ osMeasurements: writeTempFile(list) })).osMeasurements).toEqual([
    { ...image, mrTd: "7d".repeat(48) },
    { ...image, mrTd: "7d".repeat(48), rtmr0: "00".repeat(48) },
  ]);
});

test.each([
  ["nothing", "", "OS_MEASUREMENTS"],
  ["no image", "[]", "expected at least one image"],
  ["a short register", JSON.stringify([{ name: "a", ...registers, rtmr1: "01" }]), "0.rtmr1"],
  ["a missing register", JSON.stringify([{ name: "a", mrTd: registers.mrTd }]), "0.rtmr1"],
  ["an unknown register", JSON.stringify([{ name: "a", ...registers, rtmr3: "" }]), "rtmr3"],
])(
  "a list of measurements with %s is refused, and the error gives the position",
  async (_, content, position) => {
    expect(await fileProblems({ osMeasurements: writeTempFile(content) })).toEqual([
      expect.stringContaining(position),
    ]);
  },
);

test("a certificate is accepted with its own key, and refused with another key", async () => {
  const own = await createTlsIdentity("node.example");
  const { privateKey: foreign } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const certificate = writeTempFile(own.certificate);
  const withKey = (key: string) => ({ tls: { kind: "files", certificate, key } as const });
  expect(
    (await loadFiles(withKey(writeTempFile(toPem(own.privateKey))))).certificate,
  ).toMatchObject({
    certificate: own.certificate,
    minVersion: "TLSv1.2",
  });
  const key = writeTempFile(toPem(foreign));
  expect(await fileProblems(withKey(key))).toEqual([
    `TLS_KEY: ${key} cannot be used: it is not the key of the certificate in ${certificate}`,
  ]);
});

test("all unusable files are reported together, each with its variable and problem", async () => {
  const none = join(temporaryFolder(), "none");
  const other = writeTempFile("something else");
  const problems = await fileProblems({
    attestationRoot: other,
    osMeasurements: none,
    walletSecret: other,
    tls: { kind: "files", certificate: none, key: none },
  });
  expect(problems).toEqual([
    expect.stringContaining(
      `ATTESTATION_ROOT: ${other} cannot be used: expected a certificate in PEM`,
    ),
    expect.stringMatching(/^OS_MEASUREMENTS: .*none cannot be used: .*ENOENT/),
    expect.stringMatching(/^WALLET_SECRET: .* cannot be used: expected 64 lower-case hex digits/),
    expect.stringMatching(/^TLS_CERT: .*none cannot be used: ENOENT/),
    expect.stringMatching(/^TLS_KEY: .*none cannot be used: ENOENT/),
  ]);
});
