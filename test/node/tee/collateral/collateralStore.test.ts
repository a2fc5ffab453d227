import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { createCollateralStore } from "../../../../node/src/tee/collateral/collateralStore.ts";
import { readRoot } from "../../../../node/src/tee/quote/chainOfTrust.ts";
import { catchFault } from "../../../support/faults.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { createTestPki, model, type Pccs, startPccs } from "../simulatedPccs.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** Long enough for busy machines. */
const patienceMs = 60_000;
const pki = await createTestPki();

/** A store with the test's clocks: a monotonic one, and the date. */
function createTestStore(pccs: Pccs, directory: string, of = pki) {
  const clock = { ms: 0, dateMs: pccs.state.now.getTime() };
  const { log, lines } = recordingLog();
  const store = createCollateralStore({
    pccsUrl: pccs.url,
    root: readRoot(of.root.der),
    directory,
    graceMs: 3 * dayMs,
    refreshAfterMs: hourMs,
    fetchMsMax: patienceMs,
    log,
    clockMs: () => clock.ms,
  });
  return {
    store,
    clock,
    lines,
    usable: (asked: Parameters<typeof store.getUsable>[0] = model) =>
      store.getUsable(asked, clock.dateMs),
  };
}

const pathContains = (name: string) => (path: string) => path.includes(name);

test("collateral is fetched once, for the CA that issued the platform's certificate", async () => {
  const pccs = await startPccs(pki);
  const { usable } = createTestStore(pccs, temporaryFolder());
  const [first, second] = await Promise.all([usable(), usable()]);
  expect(second.collateral).toBe(first.collateral);
  expect(pccs.state.asked.filter(pathContains("/tcb?"))).toEqual([
    "/tdx/certification/v4/tcb?fmspc=00DE57AC0000",
  ]);
  expect(pccs.state.asked.filter(pathContains("/pckcrl"))).toEqual([
    "/sgx/certification/v4/pckcrl?ca=platform&encoding=der",
  ]);
});

test("each platform model has its own collateral", async () => {
  const pccs = await startPccs(pki);
  const { usable } = createTestStore(pccs, temporaryFolder());
  await usable();
  await usable({ ...model, authority: "processor" });
  expect(pccs.state.asked.filter(pathContains("ca=processor"))).toHaveLength(1);
});

test("old cached collateral is returned at once, and refreshed in the background", async () => {
  const pccs = await startPccs(pki);
  const { usable, clock } = createTestStore(pccs, temporaryFolder());
  const first = await usable();
  pccs.state.faults = ["out-of-date"];
  clock.ms += hourMs;
  expect((await usable()).collateral).toBe(first.collateral);
  const present = async () => (await usable()).collateral.tcbInfo;
  await expect.poll(present, { timeout: patienceMs }).toContain("OutOfDate");
});

test("cached collateral is used until the end of its grace period while the PCCS is unreachable", async () => {
  const pccs = await startPccs(pki);
  const { usable, clock, lines } = createTestStore(pccs, temporaryFolder());
  const { checked } = await usable();
  pccs.state.faults = ["unavailable"];

  clock.ms += 30 * dayMs;
  clock.dateMs = checked.validToMs;
  expect((await usable()).atMs).toBe(checked.validToMs);

  clock.ms += 3 * dayMs;
  clock.dateMs = checked.validToMs + 3 * dayMs;
  expect((await usable()).atMs).toBe(checked.validToMs);
  expect(lines).toContainEqual(expect.objectContaining({ sentence: "using expired collateral" }));

  clock.ms += hourMs;
  clock.dateMs += 1;
  const ended = new Date(checked.validToMs).toISOString();
  expect(await catchFault(usable())).toEqual({
    code: "quote.unverifiable",
    reason: expect.stringMatching(new RegExp(`expired at ${ended}: .*status 503`)),
  });

  pccs.state.faults = [];
  pccs.state.now = new Date(clock.dateMs);
  clock.ms += hourMs;
  expect((await usable()).atMs).toBe(clock.dateMs);
});

test("an unreachable PCCS is not called for each quote", async () => {
  const pccs = await startPccs(pki);
  pccs.state.faults = ["unavailable"];
  const { usable, clock } = createTestStore(pccs, temporaryFolder());
  await catchFault(usable());
  const asked = pccs.state.asked.length;
  expect(await catchFault(usable())).toMatchObject({ code: "quote.unverifiable" });
  expect(pccs.state.asked).toHaveLength(asked);
  clock.ms += 1_000;
  await catchFault(usable());
  expect(pccs.state.asked.length).toBeGreaterThan(asked);
});

test("a new process reads the collateral from disk if it cannot be fetched", async () => {
  const directory = temporaryFolder();
  const pccs = await startPccs(pki);
  const first = await createTestStore(pccs, directory).usable();
  pccs.close();
  const second = await createTestStore(pccs, directory).usable();
  expect(second.collateral).toEqual(first.collateral);
});

test("tampered collateral on disk is ignored", async () => {
  const directory = temporaryFolder();
  const pccs = await startPccs(pki);
  await createTestStore(pccs, directory).usable();
  const [file = ""] = readdirSync(directory);
  const text = readFileSync(join(directory, file), "utf8");
  writeFileSync(join(directory, file), text.replace("UpToDate", "OutOfDate"));
  pccs.state.faults = ["not-found"];
  const { usable, lines } = createTestStore(pccs, directory);
  expect(await catchFault(usable())).toMatchObject({ code: "quote.unverifiable" });
  expect(lines).toContainEqual(
    expect.objectContaining({ sentence: "the collateral on disk is unusable" }),
  );
  pccs.state.faults = [];
  expect((await createTestStore(pccs, directory).usable()).collateral.tcbInfo).toContain(
    "UpToDate",
  );
});

test("collateral that another root signed is refused, as if the PCCS were unreachable", async () => {
  const pccs = await startPccs(pki);
  const { usable } = createTestStore(pccs, temporaryFolder(), await createTestPki("another"));
  expect(await catchFault(usable())).toEqual({
    code: "quote.unverifiable",
    reason: expect.stringContaining("not in the configured root"),
  });
});

test("older collateral does not replace the cached collateral", async () => {
  const pccs = await startPccs(pki);
  const { usable, clock } = createTestStore(pccs, temporaryFolder());
  const first = await usable();
  pccs.state.now = new Date(pccs.state.now.getTime() - 2 * hourMs);
  // The third request is sent only after the second response was checked.
  const countRootCrlRequests = async () => {
    clock.ms += hourMs;
    await usable();
    return pccs.state.asked.filter(pathContains("rootcacrl")).length;
  };
  await expect.poll(countRootCrlRequests, { timeout: patienceMs }).toBeGreaterThanOrEqual(3);
  expect((await usable()).collateral).toEqual(first.collateral);
});

test("a PCCS that responds with 101 Switching Protocols is retried", async () => {
  const headers = { connection: "upgrade", upgrade: "other" };
  const lie = { status: 101, contentType: "text/plain", headers, body: "" };
  let isLying = true;
  const pccs = await startPccs(pki, async (request, forward) => (isLying ? lie : forward(request)));
  const { clock, usable } = createTestStore(pccs, temporaryFolder());
  await expect(usable()).rejects.toThrow("the request ended without an HTTP response");
  isLying = false;
  clock.ms += 60_000;
  expect((await usable()).atMs).toBe(clock.dateMs);
});

test("a PCCS that hangs holds up nobody during the grace period, which is logged once", async () => {
  const pccs = await startPccs(pki);
  const { usable, clock, lines } = createTestStore(pccs, temporaryFolder());
  const { validToMs } = (await usable()).checked;
  pccs.state.faults = ["unavailable"];
  Object.assign(clock, { ms: hourMs, dateMs: validToMs + hourMs });
  await usable();
  pccs.state.isMute = true;
  clock.ms += hourMs;
  expect(await Promise.race([usable(), setImmediate("held up")])).toHaveProperty("atMs", validToMs);
  expect(lines.filter(({ sentence }) => sentence === "using expired collateral")).toHaveLength(1);
});

test("a PCCS that renews only its revocation lists does not cut the grace period short", async () => {
  const stuckAt = new Date();
  const pccs = await startPccs(pki, (request, forward) =>
    forward(request.path.includes("crl") ? request : { ...request, now: stuckAt }),
  );
  const { usable, clock, store } = createTestStore(pccs, temporaryFolder());
  const { validToMs } = (await usable()).checked;
  Object.assign(clock, { ms: hourMs, dateMs: validToMs + dayMs });
  pccs.state.now = new Date(clock.dateMs);
  const { checked, atMs } = await usable();
  expect(checked.validFromMs).toBeLessThan(atMs);
  expect(store.listDeadlines(clock.dateMs)).toMatchObject([{ remainingMs: 2 * dayMs }]);
});

test("a model has a deadline only while it is in use, and its collateral is not renewed", async () => {
  const pccs = await startPccs(pki);
  const { usable, clock, store } = createTestStore(pccs, temporaryFolder());
  const { validToMs } = (await usable()).checked;
  const pollDeadlines = () =>
    expect.poll(() => store.listDeadlines(validToMs), { timeout: patienceMs });
  pccs.state.faults = ["unavailable"];
  clock.ms += hourMs;
  await usable();
  await pollDeadlines().toMatchObject([{ remainingMs: 3 * dayMs }]);
  pccs.state.faults = [];
  store.retryFailed();
  await pollDeadlines().toEqual([]);
  // The PCCS responds, but has nothing newer.
  expect(store.listDeadlines(validToMs + 1)).toHaveLength(1);
  clock.ms += 2 * hourMs;
  expect(store.listDeadlines(validToMs + 1)).toEqual([]);
});
