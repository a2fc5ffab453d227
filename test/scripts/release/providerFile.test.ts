import { getComposeHash } from "@phala/dstack-sdk/get-compose-hash";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  findChangedFields,
  findProviderForm,
  providerFormSchema,
  toProviderFile,
} from "../../../scripts/release/providerFile.ts";

const release = {
  manifest_version: 2,
  name: "dstack-cluster",
  runner: "docker-compose" as const,
  docker_compose_file: "services:\n  node: # Zürich\n",
  key_provider_id: "",
  public_logs: false,
  port_policy: { restrict_mode: false, ports: [{ pp: true, port: 8080 }] },
};
const text = JSON.stringify(release, null, 2);
const rewritten = {
  ...release,
  name: "",
  features: ["kms", "tproxy-net"],
  tproxy_enabled: true,
  storage_fs: "zfs" as const,
};

test.each([
  { library: "dstack's SDK", hash: getComposeHash(rewritten), layout: "compact" },
  {
    library: "Phala Cloud's client 0.2.9",
    hash: "ab32974e611be11f4ad02f2ab92a978b50957c07fe41329fc53b6ab47162b871",
    layout: "indented",
  },
])("a harmless change is found from the hash that $library computes", ({ hash, layout }) => {
  const form = providerFormSchema.parse(findProviderForm(text, hash));
  expect(form.layout).toBe(layout);
  expect(JSON.parse(toProviderFile(text, form))).toEqual(rewritten);
  expect(findChangedFields(rewritten, release)).toEqual([]);
});

test("any other change of a field is named, and its hash is not found", async () => {
  const names = fc.constantFrom(
    ...Object.keys(rewritten),
    "init_script",
    "pre_launch_script",
    "bash_script",
    "constructor",
  );
  const values = fc.oneof(
    fc.stringMatching(/^x[a-z ]*$/),
    fc.integer({ min: 3 }),
    fc.constant(["kms"]),
  );
  await fc.assert(
    fc.property(names, values, (name, value) => {
      const changed = { ...rewritten, [name]: value };
      expect(findChangedFields(changed, release)).toEqual([name]);
      expect(findProviderForm(text, getComposeHash(changed))).toBeNull();
    }),
    { numRuns: 30 },
  );
});

test("a field that the provider has dropped is named", () => {
  const { public_logs: _, ...without } = release;
  expect(findChangedFields(without, release)).toEqual(["public_logs"]);
});

test("a deployment's record cannot ask for a change that no provider may make", () => {
  expect(
    providerFormSchema.safeParse({ layout: "compact", changes: { init_script: "sh" } }).success,
  ).toBe(false);
});
