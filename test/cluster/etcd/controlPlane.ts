/** One Kubernetes control plane for a test file, from the programs on the PATH. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect } from "vitest";
import type { Cluster } from "../../../scripts/local/clusterType.ts";

const programs = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"] as const;
export const isInstalled =
  programs.every((name) => spawnSync(name, ["--version"]).status === 0) &&
  spawnSync("kubeadm", ["version"]).status === 0;
export const patience = { timeout: 240_000, interval: 250 };
const token = "of-the-administrator";
/** Above the ports of nodes, their links and clones, and below the chain's. */
const apiPortOffset = 450;

type List = {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly object[];
};

const running = new Map<string, ChildProcess>();
let folder = "";
let server = "";

/** Call this before the first program starts. The API server gets one of the cluster's spare ports. */
export function prepareControlPlane({ nodes }: Cluster): void {
  folder = mkdtempSync(join(tmpdir(), "dstack-kubernetes-"));
  server = `https://127.0.0.1:${Number(new URL(nodes[0]?.url ?? "").port) + apiPortOffset}`;
  writeCredentials(folder, server);
}

export async function stopControlPlane(): Promise<void> {
  for (const name of running.keys()) await kill(name);
  rmSync(folder, { recursive: true, force: true });
}

export function readLog(name: (typeof programs)[number]): string {
  return readFileSync(join(folder, `${name}.log`), "utf8");
}

export function start(name: (typeof programs)[number], ...args: readonly string[]): void {
  const log = openSync(join(folder, `${name}.log`), "a");
  running.set(name, spawn(name, args, { cwd: folder, stdio: ["ignore", log, log] }));
}

export async function kill(name: string): Promise<void> {
  const child = running.get(name);
  running.delete(name);
  if (child?.kill("SIGKILL")) await once(child, "exit");
}

export async function callApi(
  path: string,
  body?: object,
): Promise<{ status: number; body: string }> {
  const outgoing = request(`${server}${path}`, {
    method: body === undefined ? "GET" : "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    ca: readFileSync(join(folder, "apiserver.crt")),
  }).end(JSON.stringify(body));
  const [response] = await once(outgoing, "response");
  return { status: response.statusCode, body: await text(response) };
}

export async function create(path: string, body: object): Promise<void> {
  const response = await callApi(path, body);
  expect(response.status, response.body).toBe(201);
}

export async function list(path: string): Promise<List> {
  return JSON.parse((await callApi(path)).body) as List;
}

export async function startApiServer(
  urls: readonly string[],
  ...options: readonly string[]
): Promise<void> {
  const sinceMs = Date.now();
  start(
    "kube-apiserver",
    `--etcd-servers=${urls.join(",")}`,
    `--secure-port=${new URL(server).port}`,
    "--bind-address=127.0.0.1",
    "--advertise-address=127.0.0.1",
    "--endpoint-reconciler-type=none",
    "--cert-dir=.",
    "--token-auth-file=tokens.csv",
    "--service-account-key-file=accounts.pem",
    "--service-account-signing-key-file=accounts.pem",
    "--service-account-issuer=https://127.0.0.1",
    "--service-cluster-ip-range=10.0.0.0/24",
    "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition",
    ...options,
  );
  await expect.poll(async () => (await callApi("/readyz")).status, patience).toBe(200);
  console.info(`the API server was ready after ${Date.now() - sinceMs} ms`);
}

function writeCredentials(folder: string, server: string): void {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  writeFileSync(join(folder, "accounts.pem"), privateKey.export({ type: "pkcs1", format: "pem" }));
  writeFileSync(join(folder, "tokens.csv"), `${token},admin,admin,system:masters\n`);
  const config = {
    clusters: [{ name: "test", cluster: { server, "certificate-authority": "apiserver.crt" } }],
    users: [{ name: "test", user: { token } }],
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    "current-context": "test",
  };
  writeFileSync(join(folder, "kubeconfig"), JSON.stringify(config));
}
