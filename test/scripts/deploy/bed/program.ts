/** The command line's entry, and the modules in which the bed replaces a function. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";

export type Program = {
  readonly dispatcher: typeof import("../../../../scripts/program.ts");
  readonly rpc: typeof import("../../../../node/src/chain/endpoints/rpc.ts");
  readonly verifyBoot: typeof import("../../../../node/src/tee/verifyBoot.ts");
  readonly request: typeof import("../../../../scripts/clusterAccess/request.ts");
  readonly trySeal: typeof import("../../../../scripts/backup/trySeal.ts");
  readonly verifyEnclave: typeof import("../../../../scripts/verify/verifyEnclave.ts");
  readonly firstKey: typeof import("../../../../scripts/deploy/cvms/firstKey.ts");
  readonly restoreDeclared: typeof import("../../../../scripts/backup/restoreDeclared.ts");
  readonly etcd: typeof import("../../../../scripts/store/etcd.ts");
  readonly auditCluster: typeof import("../../../../scripts/verify/auditCluster.ts");
  readonly report: typeof import("../../../../scripts/verify/report.ts");
};

/** @param root the project's folder, or that of an unpacked release */
export async function loadProgram(root: string): Promise<Program> {
  const isRelease = existsSync(resolve(root, "scripts/operations"));
  const load = (path: string, releasedPath = path) =>
    import(resolve(root, isRelease ? releasedPath : path));
  return {
    dispatcher: await load("scripts/program.ts"),
    rpc: await load("node/src/chain/endpoints/rpc.ts"),
    verifyBoot: await load("node/src/tee/verifyBoot.ts"),
    request: await load("scripts/clusterAccess/request.ts"),
    trySeal: await load("scripts/backup/trySeal.ts", "scripts/operations/backup/trySeal.ts"),
    verifyEnclave: await load(
      "scripts/verify/verifyEnclave.ts",
      "scripts/operations/logs/verifyEnclave.ts",
    ),
    firstKey: await load(
      "scripts/deploy/cvms/firstKey.ts",
      "scripts/operations/provision/firstKey.ts",
    ),
    restoreDeclared: await load(
      "scripts/backup/restoreDeclared.ts",
      "scripts/operations/recovery/restoreDeclared.ts",
    ),
    etcd: await load("scripts/store/etcd.ts", "scripts/operations/store/etcd.ts"),
    auditCluster: await load(
      "scripts/verify/auditCluster.ts",
      "scripts/operations/verify/auditCluster.ts",
    ),
    report: await load("scripts/verify/report.ts", "scripts/operations/verify/report.ts"),
  };
}
