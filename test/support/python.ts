import { spawnSync } from "node:child_process";

/** Debian installs etcd3 for its own Python, which may not be the first on the PATH. */
export function findPython(): string {
  const hasEtcd3 = (path: string) => spawnSync(path, ["-c", "import etcd3"]).status === 0;
  const found = ["/usr/bin/python3", "python3"].find(hasEtcd3);
  if (found === undefined) throw new Error("no python3 can import etcd3: run .ci/packages");
  return found;
}
