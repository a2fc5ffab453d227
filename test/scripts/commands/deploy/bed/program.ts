/** The command line's entry, and the modules in which the bed replaces a function. */
import { resolve } from "node:path";

export type Program = {
  readonly dispatcher: typeof import("../../../../../scripts/program.ts");
  readonly rpc: typeof import("../../../../../node/src/chain/endpoints/rpc.ts");
  readonly verifyBoot: typeof import("../../../../../node/src/tee/verifyBoot.ts");
  readonly request: typeof import("../../../../../scripts/clusterAccess/request.ts");
  readonly trySeal: typeof import("../../../../../scripts/operations/backup/trySeal.ts");
  readonly verifyEnclave: typeof import("../../../../../scripts/operations/logs/verifyEnclave.ts");
  readonly firstKey: typeof import("../../../../../scripts/operations/provision/firstKey.ts");
  readonly restoreDeclared: typeof import("../../../../../scripts/operations/recovery/restoreDeclared.ts");
  readonly etcd: typeof import("../../../../../scripts/operations/store/etcd.ts");
  readonly auditCluster: typeof import("../../../../../scripts/operations/verify/auditCluster.ts");
  readonly report: typeof import("../../../../../scripts/operations/verify/report.ts");
};

/** @param root the project's folder, or that of an unpacked release */
export async function loadProgram(root: string): Promise<Program> {
  const load = (path: string) => import(resolve(root, path));
  return {
    dispatcher: await load("scripts/program.ts"),
    rpc: await load("node/src/chain/endpoints/rpc.ts"),
    verifyBoot: await load("node/src/tee/verifyBoot.ts"),
    request: await load("scripts/clusterAccess/request.ts"),
    trySeal: await load("scripts/operations/backup/trySeal.ts"),
    verifyEnclave: await load("scripts/operations/logs/verifyEnclave.ts"),
    firstKey: await load("scripts/operations/provision/firstKey.ts"),
    restoreDeclared: await load("scripts/operations/recovery/restoreDeclared.ts"),
    etcd: await load("scripts/operations/store/etcd.ts"),
    auditCluster: await load("scripts/operations/verify/auditCluster.ts"),
    report: await load("scripts/operations/verify/report.ts"),
  };
}
