import { stat } from "node:fs/promises";
import { expect, test } from "vitest";
import { templateHash } from "../../../../../node/src/optional/deployments/member/containerConfig.ts";
import {
  type Container,
  createContainer,
  listContainers,
  seesFolder,
  type WorkloadHost,
} from "../../../../../node/src/optional/deployments/member/containers.ts";
import { EngineError } from "../../../../../node/src/optional/deployments/member/engine.ts";
import { deploymentSpec } from "../../../../../node/src/optional/deployments/spec.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

const image = `web@sha256:${"4f".repeat(32)}`;
const createSpec = (overrides: object) => deploymentSpec.parse({ image, ...overrides });

type EngineRequest = { readonly body?: object; readonly query?: { readonly name?: string } };

/**
 * An engine that keeps the labels and the name of the container that it is asked to make.
 * @param taken a name that is in use
 */
function createFakeHost(taken?: string): WorkloadHost & { nameOf: () => string | undefined } {
  let [labels, name]: [object, string | undefined] = [{}, undefined];
  const json = async (method: string, _path: string, { body, query }: EngineRequest = {}) => {
    if (method === "GET") return [{ Id: "1", ImageID: image, State: "running", Labels: labels }];
    if (query?.name === taken && taken !== undefined) throw new EngineError(409, "it is in use");
    [labels, name] = [(body as { readonly Labels: object }).Labels, query?.name];
    return { Id: "1" };
  };
  return {
    engine: { json },
    machine: { toEnginePath: (folder: string) => folder, publishAddresses: [] },
    label: "cluster=0123456789abcdef",
    nameOf: () => name,
  } as unknown as ReturnType<typeof createFakeHost>;
}

const containerOptions = {
  replicaKey: "web/9-0",
  member: "0xa1",
  stopAfterDisconnectMs: null,
  volumes: [],
  mounts: [],
  env: {},
  folder: "/",
};

test("a container is labelled with its template's hash", async () => {
  const workloadHost = createFakeHost();
  const template = createSpec({ command: ["serve"], replicas: 3 });
  await createContainer(workloadHost, { ...containerOptions, template, image });
  const its = (await listContainers(workloadHost)).get("web/9-0");
  expect(its?.template).toBe(templateHash(createSpec({ command: ["serve"] })));
  expect(its?.template).not.toBe(templateHash(createSpec({ command: ["serve", "-v"] })));
});

test("a template of release e48c7c7e keeps its hash, so that its containers and evidence stay valid", () => {
  const stored =
    '{"replicas":1,"image":"web:1","command":[],"env":{},"sealedEnv":null,"ports":[{"port":80,"published":null}],"egress":false,"resources":{"cpu":0.5,"memoryMb":256},"writable":[],"capabilities":[],"health":{"kind":"http","port":80,"path":"/","everyMs":5000,"timeoutMs":2000,"failuresMax":3,"startMs":30000},"registryAuth":null,"constraints":{"members":[]},"spread":"prefer","update":{"maxUnavailable":null},"policy":{"atMostOnce":false,"stopAfterDisconnectMs":null,"restart":"always"}}';
  const spec = deploymentSpec.parse(JSON.parse(stored));
  const hash = "e1b90041921814ada9711030a08e62886edb8268a5d5b411bd0768a510184479";
  expect([JSON.stringify(spec), templateHash(spec)]).toEqual([stored, hash]);
  expect(templateHash({ ...spec, entrypoint: ["sh"] })).not.toBe(hash);
  expect(templateHash({ ...spec, executable: ["/tmp"] })).not.toBe(hash);
});

test("a container is named after its replica and member, unless that name is taken", async () => {
  const wanted = { ...containerOptions, template: createSpec({}), image };
  const workloadHost = createFakeHost();
  await createContainer(workloadHost, wanted);
  expect(workloadHost.nameOf()).toBe("web-9-0-012345");
  const other = createFakeHost("web-9-0-012345");
  expect(await createContainer(other, wanted)).toBe("1");
  expect(other.nameOf()).toBeUndefined();
});

test("engine errors are redacted for replicas with sealed variables, and passed on otherwise", async () => {
  const json = async (_method: string, path: string) => {
    if (path === "/containers/create") throw new EngineError(400, "invalid variable: =opensesame");
    return [];
  };
  const workloadHost = { ...createFakeHost(), engine: { json } } as unknown as WorkloadHost;
  const make = (overrides: object) =>
    createContainer(workloadHost, {
      ...containerOptions,
      template: createSpec(overrides),
      image,
    }).catch(({ message }) => message);
  expect(await make({})).toBe("invalid variable: =opensesame");
  const errorMessage = await make({ sealedEnv: "00" });
  expect(errorMessage).toContain("with status 400");
  expect(errorMessage).not.toContain("opensesame");
});

test("a container's mounted folder counts as lost if the folder was removed and recreated", async () => {
  const path = temporaryFolder();
  const { ino } = await stat(path);
  const sees = (folder: string | null) => seesFolder({ folder } as Container, path);
  expect([await sees(`${ino}`), await sees(null), await sees(`${ino + 1}`)]).toEqual([
    ...[true, true, false],
  ]);
});

test("a volume that the image declares may not hide part of a named volume, unless it is listed as writable", async () => {
  const make = (path: string, overrides: object = {}) =>
    createContainer(createFakeHost(), {
      ...containerOptions,
      template: createSpec(overrides),
      image,
      volumes: ["/var/lib/db/data/"],
      mounts: [{ volume: "data", path }],
    });
  await expect(make("/var/lib/db")).rejects.toThrow("expected a volume at /var/lib/db/data,");
  expect(await make("/var/lib/db", { writable: ["/var/lib/db/data"] })).toBe("1");
  for (const path of ["/var/lib/db/data", "/var/lib/db/data/own", "/var/lib/d"]) {
    expect(await make(path)).toBe("1");
  }
});
