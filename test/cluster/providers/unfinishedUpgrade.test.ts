/** Real members that `deploy --phala` adds in the middle of an upgrade. The bed of `deploy` has the other cases. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { expectExit } from "../../support/expectExit.ts";
import { withLateForgery } from "../../support/lateForgery.ts";
import { createOperator } from "./operator.ts";

test("a member that joins an unfinished upgrade gets the data, also in place of a lost one", async () => {
  const { deploy, deployUntil, dishonesty, recordRelease, cvms, dir, readGreeting } =
    await createOperator();
  expectExit(await deploy("--members", "2"), 0);

  // This upgrade stops before any CVM has it.
  await recordRelease("1.1.0+core");
  const stopped = await withLateForgery(dishonesty, () => deploy("--release", "1.1.0"));
  expect(stopped.stderr).toContain("is not signed");
  const grown = expectExit(await deploy("--members", "3", "--json"), 0);
  expect(JSON.parse(grown.stdout).release).toBe("1.1.0+core");
  expect(await Promise.all(cvms.all.map(readGreeting))).toEqual(["hello", "hello", "hello"]);

  await recordRelease("1.2.0+core");
  await deployUntil("is healthy again", "--release", "1.2.0");
  const upgraded = readFileSync(join(dir, "app-compose.json"), "utf8");
  const position = cvms.all.findLastIndex(({ appCompose }) => appCompose !== upgraded);
  (cvms.all[position] ?? expect.fail()).stop();
  expectExit(await deploy("--remove", `node${position + 1}`, "--members", "3"), 0);
  expect(await readGreeting(cvms.all[3] ?? expect.fail())).toBe("hello");
}, 900_000);
