import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { RefusedError } from "../../../../node/client/index.ts";
import { compareEnv } from "../../../../node/src/optional/deployments/member/compareEnv.ts";
import { decryptEnv } from "../../../../node/src/optional/deployments/member/openSecrets.ts";
import {
  capabilities,
  type DeploymentSpec,
  deploymentSpec,
} from "../../../../node/src/optional/deployments/spec.ts";
import type { Deployment } from "../../../../node/src/optional/deployments/tables.ts";
import { type Env, sealEnv, serveEnvKey } from "../../../../node/src/services/sealedEnv.ts";
import { formatDiff } from "../../../../scripts/optional/deployments/diff.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";
import { prepareRequests } from "../../../../scripts/optional/deployments/prepare.ts";
import type { BuiltRequest } from "../../../../scripts/optional/deployments/request.ts";
import { parseDeploymentRequests } from "../../../../scripts/optional/deployments/specOptions.ts";
import { temporaryFolder } from "../../../support/folders.ts";

function refuse(status: 404 | 409, code: "deployment.unknown" | "members.behind"): never {
  const problem = { status, code, title: code, outcome: "definite" } as const;
  throw new RefusedError(problem, { outcome: "definite", idempotencyKey: null });
}

const chain = { chainId: 31_337, contract: `0x${"c".repeat(40)}`, confirmations: 1 };
const member = {
  chain,
  secret: async () => "11".repeat(32),
  formerSecrets: async () => [],
  sign: () => "",
};
const { publicKey } = (await (await serveEnvKey(member, "deployments")).json()) as {
  publicKey: string;
};
const toOwner = (owner: string) => ({ ...chain, service: "deployments", owner }) as const;
const openVariables = (spec: DeploymentSpec) =>
  decryptEnv(member, { name: "db", spec } as Deployment);
let sealingId = "first key";

/** Prepares a project in JSON for members that have these deployments. @returns the first request, and the notes */
async function prepare(
  project: object,
  specs: Record<string, DeploymentSpec>,
  isBehind = false,
  adopt?: boolean,
) {
  const file = join(temporaryFolder(), "project.json");
  writeFileSync(file, JSON.stringify(project));
  const views = Object.entries(specs).map(([name, spec]) => ({ name, spec, image: null }));
  async function call(route: string, input: { params: { name: string }; body: object }) {
    if (route === "GET /api/v1/deployments") return views;
    if (route === "GET /api/v1/volumes") return [];
    if (route.endsWith("/plan"))
      return isBehind && "project" in input.body ? refuse(409, "members.behind") : {};
    return (
      views.find(({ name }) => name === input.params.name) ?? refuse(404, "deployment.unknown")
    );
  }
  const cluster = {
    call: call as unknown as Cluster["call"],
    seal: (env: Env, name: string) => sealEnv(env, publicKey, toOwner(name)),
    async isSameEnv(name: string, before: string, after: string) {
      const read = async () => Buffer.from(JSON.stringify({ name, before, after }));
      const response = await compareEnv({ read, refuse: () => expect.unreachable() }, member);
      return ((await response.json()) as { isSame: boolean }).isSame;
    },
    fetchSealingId: async () => sealingId,
    lookUpImage: async () => ({ problem: "not asked" }),
  };
  const notes: string[] = [];
  const deployments = await parseDeploymentRequests(undefined, { file });
  const [request] = await prepareRequests(cluster, deployments, {
    adopt,
    log: (line) => notes.push(line),
  });
  return { ...(request as BuiltRequest), notes: notes.join("\n") };
}

test("settings that a Compose file omits are dropped, unless Compose cannot express them, and the diff shows this", async () => {
  const spec = deploymentSpec.parse({
    image: "web:1",
    entrypoint: ["old"],
    env: { A: "1", B: "2" },
    egress: true,
    spread: "require",
    policy: { atMostOnce: true, stopGraceMs: 1_000 },
  });
  const web = {
    image: "web:2",
    environment: { A: "1" },
    cap_drop: ["ALL"],
    read_only: true,
  };
  const { name, changes, kept } = await prepare({ services: { web } }, { web: spec });
  expect(formatDiff(name, changes).split("\n")).toEqual([
    "web changes:",
    '- image: "web:1"',
    '+ image: "web:2"',
    '- entrypoint: ["old"]',
    '- env.A: "not sealed"',
    '- env.B: "not sealed"',
    "- policy.stopGraceMs: 1000",
    '+ sealedComposeEnv: "sealed anew"',
  ]);
  expect(kept).toEqual(["spread", "policy.atMostOnce"]);
});

test("JSON that version 0.2.0 ran updates the same deployment, and keeps its volumes, secrets and restarts", async () => {
  const volumes = [{ name: "data", path: "/data" }];
  const spec = deploymentSpec.parse({
    image: "db:1",
    egress: true,
    capabilities,
    volumes,
    sealedEnv: "aa",
  });
  const db = {
    image: "db:1",
    volumes: [{ type: "volume", source: "data", target: "/data", volume: {} }],
  };
  const project = { name: "shop", services: { db }, volumes: { data: { name: "shop_data" } } };
  const { name, changes, notes } = await prepare(project, { db: spec });
  expect([name, changes?.map(({ field }) => field)]).toEqual(["db", ["project", "writableRoot"]]);
  expect(notes).toMatch(
    /db: In JSON, `restart` is `always`.*db: In JSON, an image's own health check/s,
  );
});

test.each([
  ["service_healthy", { health: { kind: "image" }, policy: { restart: "always" } }],
  ["service_completed_successfully", { health: null, policy: { restart: "never" } }],
])("a service in JSON gets the default of Compose that %s needs", async (condition, settings) => {
  const services = {
    db: { image: "db:1" },
    web: { image: "web:1", depends_on: { db: { condition } } },
  };
  expect((await prepare({ name: "shop", services }, {})).fullSpec).toMatchObject(settings);
});

test("a second project's service gets neither the name nor the secrets of the first one's", async () => {
  const project = { name: "shop", service: "db" };
  const db = deploymentSpec.parse({ image: "db:1", project, sealedEnv: "aa" });
  const blog = await prepare({ name: "blog", services: { db: { image: "db:1" } } }, { db });
  expect([blog.name, blog.fullSpec.sealedEnv, blog.changes]).toEqual(["blog-db", undefined, null]);
  expect(blog.notes).toContain("db belongs to the service db of shop, so this one is blog-db.");
});

const withVariables = (environment: Env) => ({
  name: "shop",
  services: { db: { image: "db:1", environment } },
});

test("a project's variables are sealed, and sealed again only if they have changed", async () => {
  const env = { PASSWORD: "hunter2", MODE: "fast" };
  const { body, fullSpec } = await prepare(withVariables(env), {});
  expect(JSON.stringify([body, fullSpec])).not.toMatch(/hunter2|PASSWORD/);
  const db = deploymentSpec.parse(fullSpec);
  expect(await openVariables(db)).toEqual(env);
  expect((await prepare(withVariables(env), { db })).changes).toEqual([]);
  for (const changed of [{ ...env, PASSWORD: "other" }, {}]) {
    const next = await prepare(withVariables(changed), { db });
    expect(await openVariables(deploymentSpec.parse(next.fullSpec))).toEqual(changed);
  }
  const fromBackup = {
    ...db,
    sealedComposeEnv: await sealEnv(env, "ab".repeat(32), toOwner("db")),
  };
  expect((await prepare(withVariables(env), { db: fromBackup })).changes).toHaveLength(1);
});

test("a project that 0.7.0 stored keeps its variables and its --secret, and the next run names what to replace", async () => {
  const env = { PASSWORD: "hunter2" };
  const sealedEnv = await sealEnv({ KEY: "k" }, publicKey, toOwner("db"));
  const project = { name: "shop", service: "db" };
  const db = deploymentSpec.parse({ image: "db:1", project, env, sealedEnv });
  expect(await openVariables(db)).toEqual({ ...env, KEY: "k" });
  const { fullSpec, changes, notes } = await prepare(withVariables(env), { db });
  expect(JSON.stringify([fullSpec, changes, notes])).not.toContain("hunter2");
  expect(notes).toContain("db: The plain value of PASSWORD stays readable");
  expect(await openVariables(deploymentSpec.parse(fullSpec))).toEqual({ ...env, KEY: "k" });
});

test("variables that are too large to seal are refused", async () => {
  const large = withVariables({ A: "a".repeat(40_000), B: "b".repeat(40_000) });
  await expect(prepare(large, {})).rejects.toThrow("sealedComposeEnv");
});

test("a secret is sealed again for a cluster that was restored under another key", async () => {
  const file = join(temporaryFolder(), "password");
  writeFileSync(file, "one");
  const services = { db: { image: "db:1", secrets: [{ source: "password" }] } };
  const project = { name: "shop", services, secrets: { password: { file } } };
  const db = deploymentSpec.parse((await prepare(project, {})).fullSpec);
  sealingId = "second key";
  const { changes, fullSpec } = await prepare(project, { db });
  expect(changes).toHaveLength(1);
  const [before, after] = [db, fullSpec].map(({ files }) => files?.[0]);
  expect(after).toHaveProperty("sealed");
  expect(after).not.toMatchObject({ sealed: before?.kind === "secret" && before.sealed });
});

test("a secret is sealed again only after its file has changed", async () => {
  const file = join(temporaryFolder(), "password");
  writeFileSync(file, "one");
  const services = { db: { image: "db:1", secrets: [{ source: "password" }] } };
  const project = { name: "shop", services, secrets: { password: { file } } };
  const db = deploymentSpec.parse((await prepare(project, {})).fullSpec);
  expect((await prepare(project, { db })).changes).toEqual([]);
  writeFileSync(`${file}.new`, "two");
  renameSync(`${file}.new`, file);
  expect((await prepare(project, { db })).changes).toMatchObject([
    { field: "files /run/secrets/password" },
  ]);
});

test("a service that has left the file is named", async () => {
  const old = deploymentSpec.parse({ image: "old:1", project: { name: "shop", service: "old" } });
  const project = { name: "shop", services: { web: { image: "web:1" } } };
  expect((await prepare(project, { "shop-old": old })).notes).toContain(
    "`deployment remove shop-old`",
  );
});

test("--no-adopt runs a service beside another deployment only once all members can record its project", async () => {
  const project = { name: "shop", services: { db: { image: "db:1" } } };
  const existing = { db: deploymentSpec.parse({ image: "db:1" }) };
  await expect(prepare(project, existing, true, false)).rejects.toThrow("nothing was changed");
  expect((await prepare(project, existing, false, false)).name).toBe("shop-db");
});

test("the last service of a file keeps its name while a service that has left the file still runs", async () => {
  const running = (service: string) =>
    deploymentSpec.parse({
      image: "a:1",
      project: { name: "shop", service },
      hostNames: [service],
    });
  const project = { name: "shop", services: { db: { image: "a:1" } } };
  const withCaller = await prepare(project, { db: running("db"), web: running("web") });
  expect(withCaller.fullSpec.hostNames).toEqual(["db"]);
  expect((await prepare(project, { db: running("db") })).fullSpec.hostNames).toBeUndefined();
});
