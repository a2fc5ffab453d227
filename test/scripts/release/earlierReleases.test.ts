/** The hashes here were printed by `app-compose` of the release itself. Contracts have them on their allowlists. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { main as appCompose } from "../../../scripts/release/appComposeMain.ts";
import { computeComposeHash } from "../../../scripts/release/composeHash.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { digest, sampleRelease } from "./samples.ts";

const values = [
  "RPC_URLS=https://a.example",
  `CONTRACT_ADDRESS=0x${"5f".repeat(20)}`,
  "COLD_START=majority",
];
const services = `services: { a: { image: "x/y@${digest}", depends_on: [node], volumes: [/scratch] } }`;

test.each([
  ["0.1.0", "", "66be41748bc5f4f78c1ed96ebf3cde97d8d23f73186b5ba2d719dadc10576b6e"],
  ["0.2.0", "", "f3334e57c6ec32dc7a8071f06398d25e58aab1107a4190094a7d56d94c93ab87"],
  ["0.2.0", "--no-gateway", "f3334e57c6ec32dc7a8071f06398d25e58aab1107a4190094a7d56d94c93ab87"],
  ["0.2.0", "--with", "03d8cc6d56edfdb205cdb774305aaf595a5b231943c083c4a4725fd2536ab597"],
])("app-compose reproduces the file of %s %s byte for byte", async (version, option, hash) => {
  const folder = temporaryFolder();
  const template = await readFile(join(import.meta.dirname, `released/${version}.template`));
  const templateHash = computeComposeHash(template);
  const release = { ...sampleRelease(version), template: "template.json", templateHash };
  const [record, file] = [join(folder, "releases.json"), join(folder, "with.yaml")];
  await writeFile(join(folder, release.template), template);
  await writeFile(record, JSON.stringify([release]));
  await writeFile(file, services);
  const { text } = await appCompose([
    ...["--record", record, "--release", version, "--output", join(folder, "app-compose.json")],
    ...(option === "--with" ? [option, file] : [option].filter(Boolean)),
    ...values,
  ]);
  expect(text).toBe(hash);
});
