/**
 * Provides the Node.js version that the project is tested with, for commands that need a newer Node.js than the caller
 * has.
 */
import { npmProgram } from "./npmProgram.ts";

/** Cluster nodes need the HTTP server's `shouldUpgradeCallback` option, and SQLite. */
const versionMin = [24, 9] as const;

export function isSupportedNodeVersion(version = process.versions.node): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return major > versionMin[0] || (major === versionMin[0] && minor >= versionMin[1]);
}

/** @throws StartError */
export function ownNode(): Promise<string> {
  const { platform, arch } = process;
  const name = platform === "darwin" && arch === "arm64" ? "node-bin" : "node";
  return npmProgram(
    { dependency: "node", source: `${name}-${platform}-${arch}`, file: "bin/node" },
    `use Node.js ${versionMin.join(".")} or newer; this one is ${process.versions.node}`,
  );
}
