import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const module = new URL("../../../node/src/lib/tickShape.ts", import.meta.url);

/** V8's state for the computed keys in `process.nextTick`, in a process that has shrunk its heap between two bursts. */
function readKeyStates(setUp: string): ReadonlySet<string> {
  const program = `
    ${setUp};
    for (const _ of [1, 2]) {
      for (let count = 0; count < 100; count += 1) await new Promise(process.nextTick);
      await gc({ type: "major", execution: "async", flavor: "last-resort" });
    }
    %DebugPrint(process.nextTick);`;
  const flags = ["--expose-gc", "--allow-natives-syntax", "--input-type=module"];
  const output = execFileSync(process.execPath, [...flags, "-e", program], { encoding: "utf8" });
  return new Set(output.match(/(?<=DefineKeyedOwnPropertyInLiteral )[A-Z]+/g));
}

test("ticks keep V8's fast path after the heap has shrunk, only if their shape is retained", () => {
  const retained = readKeyStates(`(await import("${module}")).retainTickShape()`);
  expect(retained).toEqual(new Set(["MONOMORPHIC"]));
  expect(readKeyStates(""), "this Node.js no longer needs tickShape.ts").toContain("MEGAMORPHIC");
});
