/** A plan asks for the key, the gateway and the image before anything is paid. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { get } from "../../../../scripts/clusterAccess/request.ts";
import { readReleases, writeReleases } from "../../../../scripts/release/records.ts";
import { publicDigest, startFakeRegistry } from "../../../support/fakeRegistry.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { useDeployBed } from "../bed/deployBed.ts";

const bed = await useDeployBed();
const dryRun = [...bed.listCreationArguments(), "--dry-run"];

async function expectWarning(args: readonly string[], warning: RegExp): Promise<void> {
  const { code, stderr } = await bed.deploy(args);
  expect([code, stderr]).toEqual([0, expect.stringMatching(warning)]);
}

/** Until the test ends, all releases name this image of a registry on this machine. */
async function useImage(name: string): Promise<void> {
  const releases = await readReleases(bed.record);
  const image = `${await startFakeRegistry()}/${name}@${publicDigest}`;
  await writeReleases(
    bed.record,
    releases.map((release) => ({ ...release, image, imageDigest: publicDigest })),
  );
  onTestFinished(() => writeReleases(bed.record, releases));
}

/** Until the test ends, connections to prod1's gateway fail with this code. */
function breakGateway(code: string): void {
  const model = vi.mocked(get).getMockImplementation() ?? expect.unreachable();
  const error = Object.assign(new Error(`connect ${code}`), { code });
  vi.mocked(get).mockImplementation((url, ...rest) =>
    `${url}`.includes(".prod1.") ? Promise.reject(error) : model(url, ...rest),
  );
  onTestFinished(() => void vi.mocked(get).mockImplementation(model));
}

test("a plan without a problem has no warning about these, and contacts no outside registry", async () => {
  await bed.reset({ members: 0 });
  const { code, stderr } = await bed.deploy(dryRun);
  // The bed fails each request to another machine, which would be a warning here.
  expect([code, stderr]).toEqual([0, expect.not.stringMatching(/gateway|pulled|KMS has no key/)]);
});

test("a key that the KMS's root has not signed stops a deployment and an upgrade before they pay", async () => {
  await bed.reset({ members: 0 });
  bed.world.dishonesty.add("own-environment-key");
  await bed.expectRefusal(dryRun, "is not signed by the KMS root");
  await bed.reset();
  bed.world.dishonesty.add("own-environment-key");
  await bed.expectRefusal(["--release", "1.1.0"], "is not signed by the KMS root");
  expect((await bed.deploy()).code).toBe(0);
});

test("a KMS that does not know the contract yet is only a warning, and is waited for afterwards", async () => {
  await bed.reset({ members: 0 });
  bed.world.conditions.kmsLagMs = 600_000;
  await expectWarning(bed.listCreationArguments(), /warning: the KMS has no key .* not final/);
});

test("an image that needs a login stops a deployment and an upgrade, but not a run that boots nothing", async () => {
  await bed.reset();
  await useImage("private");
  await bed.expectRefusal(["--release", "1.1.0"], "its registry asks for a login");
  expect((await bed.deploy()).code).toBe(0);
  await bed.reset({ members: 0 });
  await bed.expectRefusal(dryRun, "its registry asks for a login");
  await expectWarning([...dryRun, "--despite-silence"], /warning: .* asks for a login/);
});

test("an image of --with that needs a login stops a deployment too, and a public one with a tag does not", async () => {
  await bed.reset({ members: 0 });
  const [registry, file] = [await startFakeRegistry(), join(temporaryFolder(), "with.json")];
  const services = {
    a: { image: `${registry}/single:17@${publicDigest}` },
    b: { image: `${registry}/private@${publicDigest}` },
  };
  writeFileSync(file, JSON.stringify({ services }));
  const { code, stderr } = await bed.deploy([...dryRun, "--with", file]);
  expect([code === 0, stderr.match(/\S+(?= cannot be pulled)/g)]).toEqual([
    false,
    [services.b.image],
  ]);
});

test.each([
  { name: "busy", stderr: expect.stringMatching(/warning: .* no usable response/) },
  { name: "single", stderr: expect.not.stringContaining("pulled") },
])("the image $name does not stop a plan", async ({ name, stderr }) => {
  await bed.reset({ members: 0 });
  await useImage(name);
  expect(await bed.deploy(dryRun)).toMatchObject({ code: 0, stderr });
});

test("a gateway that refuses connections stops a plan only if it would get a new member", async () => {
  await bed.reset();
  breakGateway("ECONNREFUSED");
  const warning = /warning: the gateway of node1, node3 accepts no connection/;
  await expectWarning(["--release", "1.1.0", "--dry-run"], warning);
  await bed.reset({ members: 0 });
  await bed.expectRefusal(dryRun, "error: the gateway of node1, node3 accepts no connection");
  await expectWarning([...dryRun, "--despite-silence"], warning);
});

test("a silent gateway is only a warning", async () => {
  await bed.reset({ members: 0 });
  breakGateway("ETIMEDOUT");
  await expectWarning(dryRun, /warning: the gateway of node1, node3 accepts no connection/);
});
