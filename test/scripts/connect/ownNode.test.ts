/** Programs beside a node are the members' own app, and have the same passwords at every member. */
import { readFile } from "node:fs/promises";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { WorkloadProof } from "../../../node/src/runtime/attestation.ts";
import { createAppSecretReader } from "../../../node/src/runtime/secrets/appSecrets.ts";
import { certifyClientAuthority } from "../../../node/src/transport/certificate.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { parseConnectOptions } from "../../../scripts/connect/cli.ts";
import { connectToOwn } from "../../../scripts/connect/ownNode.ts";
import { writeSecrets } from "../../../scripts/connect/secrets.ts";
import { openCandidateEnclave } from "../../../scripts/contracts/candidates.ts";
import { client } from "../../node/http/etcd/client.ts";
import { host, setServerTls, start } from "../../node/http/wire.ts";
import { sharedFolder } from "../../support/folders.ts";
import { loneStore } from "../../support/loneStore.ts";
import { patienceMs } from "../../support/patience.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";

let simulator: Simulator;
const secretsDir = sharedFolder();

beforeAll(async () => {
  simulator = await startSimulator({ instances: 2 });
  const { certificate, privateKey } = await createTlsIdentity(host);
  const clientAuthorities = [certifyClientAuthority()];
  setServerTls({ certificate, privateKey, minVersion: "TLSv1.3", clientAuthorities });
});
afterAll(async () => {
  setServerTls(null);
  await simulator.stop();
});

/** `connect --own` beside a node that believes every quote. `put` resolves with "stored", or why not. */
async function open(rootPassword: string | null) {
  const store = loneStore({ rootPassword });
  const admit = async (proof: unknown) => {
    const { user = "another", publicKey } = proof as WorkloadProof;
    return { user, publicKey };
  };
  const { server: node } = await start({ store, admit });
  const options = { nodePort: node.port, agent: simulator.sockets[0], secrets: [], secretsDir };
  const server = await connectToOwn(0, options, 20);
  onTestFinished(() => void server.close());
  const url = `http://${host}:${(server.address() as AddressInfo).port}/v3/kv/put`;
  async function put(key: string): Promise<string> {
    const response = await fetch(url, { method: "POST", body: JSON.stringify({ key: btoa(key) }) });
    return ((await response.json()) as { error?: string }).error ?? "stored";
  }
  return { put, asRoot: client({ store }, "root").ask };
}

test("the members' app can write its own keys from the start, and other keys through a role", async () => {
  const { put, asRoot } = await open("");
  expect(await put("/members/app/leader")).toBe("stored");
  for (const key of ["/members/app", "/members/app0", "shop"]) {
    expect(await put(key)).toBe("etcdserver: permission denied");
  }
  await asRoot("etcdserverpb.Auth/RoleAdd", { name: "shop" });
  const perm = { permType: "READWRITE", key: btoa("shop") };
  await asRoot("etcdserverpb.Auth/RoleGrantPermission", { name: "shop", perm });
  await asRoot("etcdserverpb.Auth/UserAdd", {
    name: "members/app",
    options: { no_password: true },
  });
  await asRoot("etcdserverpb.Auth/UserGrantRole", { user: "members/app", role: "shop" });
  expect(await put("shop")).toBe("stored");
});

test("connect --own signs in once authentication is enabled, and again when its certificate is revoked", async () => {
  const { put, asRoot } = await open(null);
  expect(await put("shop")).toBe("stored");
  await asRoot("etcdserverpb.Auth/UserAdd", { name: "root", options: { no_password: true } });
  await asRoot("etcdserverpb.Auth/UserGrantRole", { user: "root", role: "root" });
  await asRoot("etcdserverpb.Auth/AuthEnable", {});
  const signedIn = () => expect.poll(() => put("/members/app/a")).toBe("stored");
  await signedIn();
  await asRoot("etcdserverpb.Auth/UserChangePassword", { name: "root", password: "another" });
  await signedIn();
});

test("a derived secret depends only on the app and the secret's name", async () => {
  async function secret(agent: string | undefined, name: string): Promise<string> {
    const enclave = await openCandidateEnclave({ endpoint: agent ?? "", timeoutMs: patienceMs });
    const current = async (path: string) => ({ secret: await enclave.secret(path), generation: 0 });
    const appSecret = createAppSecretReader({ current, former: async () => [] }, enclave.secret);
    const { server } = await start({ appSecret });
    const node = new URL(`https://${host}:${server.port}`);
    await writeSecrets(node, { agent, secrets: [name], secretsDir });
    return readFile(join(secretsDir, name), "utf8");
  }
  const [first, second] = simulator.sockets;
  const password = await secret(first, "postgres");
  // Databases keep their passwords, so no release may derive another.
  expect(password).toBe("21195967ff164756f148f664861a07d2e622a94db614c8cc81f2ca8d382793c5");
  expect(await secret(second, "postgres")).toBe(password);
  expect(await secret(first, "replicator")).not.toBe(password);
});

test.each([
  ["--own 8080 --rpc https://eth.example", "cannot be used with --rpc"],
  ["--own 8080 https://node.example", "cannot be used with https://node.example"],
  ["--secret postgres", "requires --own"],
  ["--own 8080 --secret ../postgres", "Expected a name such as postgres"],
])("connect %s is refused", (line, problem) => {
  expect(() => parseConnectOptions(line.split(" "))).toThrow(problem);
});
