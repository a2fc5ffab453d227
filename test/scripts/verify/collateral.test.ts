/** Members serve collateral for one another. It is genuine, but each may choose an old version. */
import { expect, test } from "vitest";
import type { Collateral } from "../../../node/src/tee/collateral/collateral.ts";
import { fetchCollateral } from "../../../node/src/tee/collateral/pccs.ts";
import { readRoot } from "../../../node/src/tee/quote/chainOfTrust.ts";
import { type Model, readPck } from "../../../node/src/tee/quote/pck.ts";
import { parseQuote } from "../../../node/src/tee/quote/quote.ts";
import { createCollateralSource } from "../../../scripts/verify/collateral.ts";
import type { CollateralFault } from "../../../simulator/src/faults.ts";
import { createRawQuote, createTestPki, model, startPccs } from "../../node/tee/simulatedPccs.ts";
import { catchFault } from "../../support/faults.ts";

const weekMs = 7 * 86_400_000;
const pki = await createTestPki();

async function issueCollateral(
  agoMs: number,
  faults: readonly CollateralFault[],
  of: Model = model,
) {
  const { state, url } = await startPccs(pki);
  Object.assign(state, { faults, now: new Date(Date.now() - agoMs) });
  return await fetchCollateral(of, { url, timeoutMs: 60_000 });
}

/** In the week between the two, the platform was found to lack updates. */
const oldAndNewest = () =>
  Promise.all([issueCollateral(weekMs, []), issueCollateral(0, ["out-of-date"])]);

const pck = () => readPck(parseQuote(createRawQuote(pki)));
const source = (served: readonly Collateral[], pccs?: string) =>
  createCollateralSource({
    pccs,
    timeoutMs: 60_000,
    root: readRoot(pki.root.der),
    rootIsIntels: false,
  })(served)(pck());

test("the newest collateral is used, even if a member serves an older one", async () => {
  const [old, newest] = await oldAndNewest();
  for (const served of [
    [old, newest],
    [newest, old],
  ]) {
    expect((await source(served)).tcbInfo).toBe(newest.tcbInfo);
  }
  expect((await source([old])).tcbInfo).toBe(old.tcbInfo);
});

test("collateral that was altered, or is from another authority, is ignored", async () => {
  const [old, newest] = await oldAndNewest();
  const tampered = { ...newest, tcbInfo: newest.tcbInfo.replace("OutOfDate", "UpToDate") };
  expect(await source([old, tampered])).toEqual(old);
  const other = await issueCollateral(0, [], { ...model, authority: "processor" });
  expect((await source([old, other])).pckCrl).toBe(old.pckCrl);
  expect(await catchFault(source([other, tampered]))).toEqual({
    code: "quote.unverifiable",
    reason: expect.stringContaining("expected --pccs URL"),
  });
});

test("a PCCS that the caller names is used instead of the members", async () => {
  const { state, url } = await startPccs(pki);
  state.faults = ["tcb-revoked"];
  expect((await source([await issueCollateral(0, [])], url)).tcbInfo).toContain("Revoked");
});
