/** The day on which a machine falls below Intel's level, from the simulator's PCCS and from Intel's own dates. */
import { expect, test } from "vitest";
import { versionState } from "../../../node/src/tee/quote/tcbLevels.ts";
import { checkIntelUpdates, describeFall } from "../../../scripts/doctor/intelUpdates.ts";
import type { CollateralFault } from "../../../simulator/src/faults.ts";
import { validityAt } from "../../../simulator/src/pccs/documents.ts";
import { listPendingDates } from "../../../simulator/src/pccs/earlyLevels.ts";
import { fetchQuote, setFaults, startWithPccs } from "../../simulator/pccs/support.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

const tcbGraceMs = 15 * 86_400_000;
const [first, second, newest] = listPendingDates(validityAt(new Date(), []).issueDate).map(
  (date) => `${Number(date.slice(0, 4)) + 1}${date.slice(4)}`,
);

/** @param alter changes the early TCB info on its way */
async function diagnose(faults: readonly CollateralFault[], alter = (text: string) => text) {
  const simulator = await startWithPccs();
  await setFaults(simulator, faults);
  const pccsUrl = await serveHttp(async ({ url = "" }, response) => {
    const original = await fetch(simulator.pccs + url);
    const body = Buffer.from(await original.arrayBuffer());
    response.writeHead(original.status, Object.fromEntries(original.headers));
    response.end(/tcb\?.*early/.test(url) ? alter(body.toString()) : body);
  });
  const quote = (await fetchQuote(simulator)).toString("hex");
  const settings = { pccsUrl, pccsCertificate: null, tcbGraceMs };
  return await checkIntelUpdates("node1", quote, settings, patienceMs);
}

test("a machine that meets the newest level passes", async () => {
  expect(await diagnose([])).toMatchObject([{ check: "node1: Intel's updates", result: "well" }]);
});

test.each([
  [["early-out-of-date"], `on ${second} (fixed`, `until ${second?.replace(/11$/, "26")}`],
  [["early-out-of-date", "early-undated"], `on ${newest} (estimated`, "SIMULATED-SA-00002"],
  [["early-revoked"], `on ${first} (estimated`, "no grace period: Revoked"],
] as const)("with the faults %j, a warning gives the day", async (faults, day, detail) => {
  const [diagnosis] = await diagnose(faults);
  expect(diagnosis).toMatchObject({ result: "doubtful", found: expect.stringContaining(day) });
  expect(diagnosis?.found).toContain(detail);
});

test.each([
  ["early-ignored", "ignores update=early"],
  ["early-not-found", "update=early: status 404"],
  ["expired-collateral", "is valid from"],
] as const)("with the fault %s, the machine could not be judged", async (fault, reason) => {
  expect(await diagnose(["early-out-of-date", fault])).toMatchObject([
    { result: "doubtful", isUnjudged: true, found: expect.stringContaining(reason) },
  ]);
});

test("early collateral that was altered is not believed", async () => {
  const hide = (text: string) => text.replaceAll('"pcesvn":14', '"pcesvn":13');
  expect(await diagnose(["early-out-of-date"], hide)).toMatchObject([
    { isUnjudged: true, found: expect.stringContaining("did not sign") },
  ]);
});

test("a machine that is out of date already is left to the members' deadlines", async () => {
  expect(await diagnose(["out-of-date"])).toEqual([]);
});

test.each([
  [
    11,
    "on 2027-02-11 (fixed by Intel's signed dates), with a grace period until 2027-02-26: OutOfDate",
  ],
  [13, "on 2027-08-12 (fixed"],
])("by Intel's set 22, version %i of the TDX module falls below %s", (version, expected) => {
  const levels = [
    { tcb: { isvsvn: 15 }, tcbDate: "2026-08-12T00:00:00Z", tcbStatus: "UpToDate" },
    { tcb: { isvsvn: 13 }, tcbDate: "2026-02-11T00:00:00Z", tcbStatus: "OutOfDate" },
    { tcb: { isvsvn: 11 }, tcbDate: "2025-08-13T00:00:00Z", tcbStatus: "OutOfDate" },
  ];
  const datesMs = levels.map(({ tcbDate }) => Date.parse(tcbDate));
  const standard = { tcbStatus: "UpToDate", advisoryIds: [], set: 20, datesMs: datesMs.slice(2) };
  const early = { ...versionState("TDX module", version, levels), set: 22, datesMs };
  expect(describeFall(standard, early, { tcbGraceMs })).toContain(expected);
});
