/** Applies the defect of a bad release to the model's nodes that run it. */
import { hash } from "node:crypto";
import { createRandom } from "../../../../scripts/lib/random.ts";
import type { ModelCvm, World } from "./world.ts";

/** From this many crashes on, a real node reports them for a while before it starts. */
const reportedCrashesMin = 3;

/** A placeholder release has the hash of its version as its image's digest. */
export function hasRelease({ appCompose }: ModelCvm, version: string): boolean {
  return appCompose.includes(hash("sha256", `${version}+core`));
}

export function hasFailingDaemon({ badRelease }: World, cvm: ModelCvm): boolean {
  return badRelease?.defect === "has a failing daemon" && hasRelease(cvm, badRelease.version);
}

/** @returns whether a node has stopped for good. Crashes do not count, because they never end. */
export function applyDefect({ badRelease, cvms }: World, leader: ModelCvm | undefined): boolean {
  if (badRelease === null || badRelease.defect === "has a failing daemon") return false;
  const { version, defect } = badRelease;
  const affected = cvms.filter((cvm) => cvm.node !== null && hasRelease(cvm, version));
  if (defect === "crashes again and again") {
    const random = createRandom(badRelease.seed++);
    for (const cvm of affected) if (random.chance(0.3)) crashOrReturn(cvm);
    return false;
  }
  const standing = defect === "crashes at the start" ? "failed" : "silent";
  const struck = affected.filter(
    (cvm) => cvm.node?.standing !== standing && (defect !== "hangs as leader" || cvm === leader),
  );
  for (const cvm of struck) cvm.node &&= { ...cvm.node, standing };
  return struck.length > 0;
}

function crashOrReturn(cvm: ModelCvm): void {
  if (cvm.node === null) return;
  const { standing, crashCount } = cvm.node;
  if (standing === "silent" && crashCount >= reportedCrashesMin)
    cvm.node = { ...cvm.node, standing: "failed" };
  else if (standing === "silent" || standing === "failed")
    cvm.node = { ...cvm.node, standing: "booted" };
  else cvm.node = { ...cvm.node, standing: "silent", crashCount: crashCount + 1 };
}
