/** Starts both systems as they are deployed: with TLS for clients and between members, and with permissions. */

import { generateKeyPairSync } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createSelfSignedCertificate } from "../../../../node/src/transport/certificate.ts";
import { host } from "../../../clusterAccess/ports.ts";
import type { Command } from "../../../lib/child.ts";
import { compileCacheEnvironment } from "../../../lib/compileCache.ts";
import { startAppAgent } from "../../../local/app/agent.ts";
import { grantRoles } from "../../../local/app/grantRoles.ts";
import type { Credentials } from "../../../store/etcd.ts";
import { startDstackCluster } from "../dstackCluster.ts";
import { startEtcd } from "../etcd.ts";
import { reportExits } from "../scale/clusters.ts";
import type { BenchSystem } from "../subject.ts";
import { addBenchUser, enableLogins, type KeyRanges } from "./logins.ts";

export type SecuredSystem = BenchSystem & {
  readonly root: Credentials;
  /** The program that runs beside an app, which calls it without TLS. */
  readonly proxy: {
    /** Whether the proxy has its own login, so that the app sends no token. */
    readonly signsIn: boolean;
    createCommand(port: number): Command;
  };
};

export type Pair<Value> = { readonly ours: Value; readonly etcd: Value };

export type SystemOptions = {
  /** The path of the etcd program. */
  readonly etcd: string;
  readonly dataDir: string;
  /** Puts a relay between the members, which can delay their traffic. */
  readonly withRelay: boolean;
  /** The keys that the loads' user may access, if they are not those of this project's loads. */
  readonly ranges?: KeyRanges;
  readonly signal: AbortSignal;
};

const main = fileURLToPath(new URL("../../../main.ts", import.meta.url));
const appName = "bench";
/** As in the sidecar's image. */
const sidecarFlags = ["--max-semi-space-size=1"];
const etcdFlags = {
  "quota-backend-bytes": String(8 * 2 ** 30),
  // With the default of 100,000, etcd would keep every large value of a run in memory.
  "snapshot-count": "10000",
  // As long as a token of dstack-cluster lasts.
  "auth-token-ttl": "3600",
};

/** @param started collects the systems, which the caller must stop even if this fails */
export async function startSystems(
  options: SystemOptions,
  started: BenchSystem[],
): Promise<Pair<SecuredSystem>> {
  const ours = await startOurs(options, started);
  options.signal.throwIfAborted();
  const etcd = await startSecuredEtcd(options, started);
  for (const { urls, root } of [ours, etcd])
    await addBenchUser(urls[0] ?? "", root, options.ranges);
  return { ours, etcd };
}

async function startOurs(
  { dataDir, withRelay }: SystemOptions,
  started: BenchSystem[],
): Promise<SecuredSystem> {
  const { cluster, ...system } = await startDstackCluster(join(dataDir, "ours"), {
    withProxy: withRelay,
    tls: true,
    production: true,
    withSidecars: false,
    report: reportExits,
  });
  started.push(system);
  const { layout, rootPassword } = cluster;
  // Members read the contract once a minute. With this early grant, the sidecar need not wait for them later.
  if (!withRelay) await grantRoles(layout, (await startAppAgent(appName)).user, ["private"]);
  const app = ["app", appName, "--namespace", "--data-dir", layout.dataDir];
  const createCommand = (port: number) => ({
    program: process.execPath,
    args: [...sidecarFlags, main, ...app, "--port", String(port)],
    env: compileCacheEnvironment,
    logFile: layout.log("sidecar"),
  });
  return {
    ...system,
    root: { name: "root", password: rootPassword ?? "" },
    proxy: { signsIn: true, createCommand },
  };
}

async function startSecuredEtcd(
  { etcd: program, dataDir, withRelay }: SystemOptions,
  started: BenchSystem[],
): Promise<SecuredSystem> {
  const { certificate, key } = await writeCertificate(dataDir);
  const system = await startEtcd(program, join(dataDir, "etcd"), {
    withProxy: withRelay,
    tls: true,
    peerTls: true,
    flags: {
      ...etcdFlags,
      "auto-tls": "false",
      "cert-file": certificate,
      "key-file": key,
      "peer-cert-file": certificate,
      "peer-key-file": key,
      "peer-trusted-ca-file": certificate,
      "peer-client-cert-auth": "true",
    },
  });
  started.push(system);
  const root = { name: "root", password: "root" };
  await enableLogins(system.urls[0] ?? "", root);
  const createCommand = (port: number) => ({
    program,
    args: [
      "grpc-proxy",
      "start",
      `--endpoints=${system.urls.join(",")}`,
      `--listen-addr=${host}:${port}`,
      `--advertise-client-url=${host}:${port}`,
      `--data-dir=${join(dataDir, "grpc-proxy")}`,
      // Like the load generator, it checks no certificate. No round includes a handshake.
      "--insecure-skip-tls-verify",
    ],
    env: {},
    logFile: join(dataDir, "etcd", "grpc-proxy.log"),
  });
  return { ...system, root, proxy: { signsIn: false, createCommand } };
}

/** etcd's own `--auto-tls` would use the slow curve P-521, and its members would not check each other. */
async function writeCertificate(dataDir: string): Promise<{ certificate: string; key: string }> {
  const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const paths = { certificate: join(dataDir, "etcd.crt"), key: join(dataDir, "etcd.key") };
  await writeFile(paths.certificate, createSelfSignedCertificate(keys, host));
  await writeFile(paths.key, keys.privateKey.export({ type: "pkcs8", format: "pem" }), {
    mode: 0o600,
  });
  return paths;
}
