import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { limitConnections, readLimits } from "../../../../node/src/http/load/openFiles.ts";

const limitsWith = (soft: string) =>
  `Limit                     Soft Limit           Hard Limit           Units
Max processes             95884                95884                processes
Max open files            ${soft.padEnd(20)} 1048576              files
`;

test.each([
  { soft: "1048576", allowed: 12_000 },
  { soft: "12512", allowed: 12_000 },
  { soft: "4096", allowed: 3_584 },
  { soft: "100", allowed: 1 },
  { soft: "unlimited", allowed: 12_000 },
])("a limit of $soft open files allows $allowed connections", ({ soft, allowed }) => {
  expect(limitConnections(12_000, limitsWith(soft))).toBe(allowed);
});

test("the configured maximum applies if the system reports no limit", () => {
  expect(limitConnections(12_000, null)).toBe(12_000);
});

test.runIf(process.platform === "linux")(
  "the process's limit on open files is read from the system",
  () => {
    const shell = 'ulimit -n 1024; exec "$0" --input-type=module --eval "$1"';
    const module = new URL("../../../../node/src/http/load/openFiles.ts", import.meta.url);
    const script = `import { limitConnections, readLimits } from ${JSON.stringify(module.href)};
    console.log(limitConnections(12000, readLimits()))`;
    const { stdout } = spawnSync("sh", ["-c", shell, process.execPath, script], {
      encoding: "utf8",
    });
    expect(stdout.trim()).toBe("512");
    expect(readLimits()).toMatch(/^Max open files/m);
  },
);
