/** The checks of a quote, on quotes from real TDX machines. */
import { hash } from "node:crypto";
import { Quote as LibraryQuote } from "@phala/dcap-qvl";
import { describe, expect, test } from "vitest";
import { compareOs, toOsRegisters } from "../../../../node/src/tee/appOs.ts";
import { machineChecks, platformChecks } from "../../../../node/src/tee/appraise.ts";
import { checkCollateral } from "../../../../node/src/tee/collateral/collateral.ts";
import { readEventLog } from "../../../../node/src/tee/eventLog.ts";
import { expectPck, readRoot } from "../../../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../../../node/src/tee/quote/intelRoot.ts";
import { readPck } from "../../../../node/src/tee/quote/pck.ts";
import { parseQuote } from "../../../../node/src/tee/quote/quote.ts";
import { verifySignatures } from "../../../../node/src/tee/quote/quoteSignatures.ts";
import { platformState } from "../../../../node/src/tee/quote/tcbLevels.ts";
import { catchFault } from "../../../support/faults.ts";
import {
  hasQuotes,
  readCollateral,
  readJson,
  readQuote,
  verify,
} from "../../../support/realQuotes.ts";
import { goodEvidence, goodReference } from "../evidence.ts";

const root = readRoot(Buffer.from(intelRoot));
const toHex = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString("hex");

function listFailedPlatformChecks(quoteFile: string, eventLog: string): readonly string[] {
  const evidence = { quote: parseQuote(readQuote(quoteFile)), log: readEventLog(eventLog) };
  return platformChecks(evidence).flatMap(({ name, ok }) => (ok ? [] : name));
}

describe.skipIf(!hasQuotes)("a quote from a real machine", () => {
  test.each([
    "dcap-qvl/tdx_quote",
    "dcap-qvl/tdx_quote_outdated",
    "near-mpc/quote.json",
    "dstack/tdx-lite-getquote.json",
    "dstack/quote-report.json",
    "go-tdx-guest/quote_v5_sample.dat",
  ])("%s has the fields that dcap-qvl reads, and chains to Intel's root", (file) => {
    const bytes = readQuote(file);
    const quote = parseQuote(bytes);
    const { report } = LibraryQuote.parse(bytes);
    const [basic, extended] = [report.asTd10(), report.asTd15()];

    expect(quote).toMatchObject({
      teeTcbSvn: toHex(basic?.teeTcbSvn),
      mrSeam: toHex(basic?.mrSeam),
      tdAttributes: toHex(basic?.tdAttributes),
      mrTd: toHex(basic?.mrTd),
      mrConfigId: toHex(basic?.mrConfigId),
      rtmrs: [basic?.rtMr0, basic?.rtMr1, basic?.rtMr2, basic?.rtMr3].map(toHex),
      reportData: toHex(basic?.reportData),
      teeTcbSvn2: toHex(extended?.teeTcbSvn2) ?? null,
      mrServiceTd: toHex(extended?.mrServiceTd) ?? null,
    });
    expect(() => expectPck(readPck(quote), root)).not.toThrow();
  });

  test.each([
    ["dcap-qvl/tdx_quote", "dcap-qvl/tdx_quote_collateral.json", "2025-06-19T11:32:27Z"],
    ["near-mpc/quote.json", "near-mpc/collateral.json", "2026-08-13T11:45:38Z"],
  ])(
    "%s is up to date, from its date to the last moment of its collateral",
    async (quote, collateral, at) => {
      const { validToMs } = checkCollateral(readCollateral(collateral), root);
      // A node verifies at that moment while the PCCS is unreachable.
      for (const time of [at, new Date(validToMs).toISOString()]) {
        expect(await verify(quote, collateral, time)).toEqual({
          tcbStatus: "UpToDate",
          advisoryIds: [],
        });
      }
    },
  );

  test.each([
    ["dcap-qvl/tdx_quote_outdated", 7, 13],
    ["go-tdx-guest/quote_v5_sample.dat", 11, 13],
  ])("%s names the TDX module's SVN at launch, %i, and now, %i", (file, atLaunch, current) => {
    const { teeTcbSvn, teeTcbSvn2, mrServiceTd } = parseQuote(readQuote(file));
    const svns = [teeTcbSvn, teeTcbSvn2].map((svn) => Buffer.from(svn ?? "", "hex")[0]);
    expect(svns).toEqual([atLaunch, current]);
    expect(mrServiceTd).toBe("00".repeat(48));
  });

  test("a version 5 quote of an unpatched machine is refused for its TCB level", async () => {
    const file = "dcap-qvl/tdx_quote_outdated";
    const verifying = verify(file, `${file}_collateral.json`, "2026-02-18T11:58:51Z");
    expect(await catchFault(verifying)).toMatchObject({
      code: "quote.rejected",
      check: "TCB level",
    });
  });

  test("the signature of a version 5 quote covers the fields that TDX 1.5 added", async () => {
    const bytes = readQuote("dcap-qvl/tdx_quote_outdated");
    const request = {
      root: root.x509.raw.toString("hex"),
      atSeconds: Date.parse("2026-02-18T11:58:51Z") / 1_000,
      collateral: readJson("dcap-qvl/tdx_quote_outdated_collateral.json"),
    };
    const check = () => verifySignatures({ ...request, quote: bytes.toString("hex") });
    // The library reaches the TCB level of this unpatched machine only if the signatures are valid.
    expect(await check()).toEqual({ kind: "refused", reason: "No matching TCB level found" });
    const teeTcbSvn2Offset = 638;
    bytes[teeTcbSvn2Offset] = 14;
    expect(await check()).toEqual({
      kind: "refused",
      reason: "ISV enclave report signature is invalid",
    });
  });

  test.each(["dstack/tdx-lite-getquote.json", "dstack/quote-report.json"])(
    "%s passes all checks of the platform and the event log",
    (file) => {
      expect(listFailedPlatformChecks(file, readJson(file).event_log)).toEqual([]);
    },
  );

  test("a machine without an instance id fails only that check", () => {
    const eventLog = JSON.stringify(readJson("near-mpc/tcb_info.json").event_log);
    expect(listFailedPlatformChecks("near-mpc/quote.json", eventLog)).toEqual([
      "instance id event",
    ]);
  });

  test("a machine that Intel's collateral of 13 August 2026 made out of date is accepted until 28 August", () => {
    const quote = parseQuote(readQuote("near-mpc/quote.json"));
    const { tcbInfo } = checkCollateral(readCollateral("near-mpc/collateral.json"), root);
    const withOlderMicrocode = { ...quote, teeTcbSvn: "0b0103".padEnd(32, "0") };
    const trust = platformState(withOlderMicrocode, readPck(quote), tcbInfo);
    const checkAt = (now: string) =>
      machineChecks(goodEvidence, { ...goodReference, trust, nowMs: Date.parse(now) })[0];

    expect(checkAt("2026-08-27")).toMatchObject({
      ok: true,
      actual: "OutOfDate (the grace period ends at 2026-08-28T00:00:00.000Z)",
    });
    expect(checkAt("2026-08-28")).toMatchObject({ name: "TCB status", ok: false });
  });
});

describe.skipIf(!hasQuotes)("the OS of a real machine", () => {
  const lite = "dstack/tdx-lite-getquote.json";

  test("three different images differ in every register that is compared", () => {
    const files = [lite, "dstack/quote-report.json", "near-mpc/quote.json"];
    const quotes = files.map((file) => parseQuote(readQuote(file)));
    for (const app of quotes) {
      for (const member of quotes) {
        const { registers } = compareOs(app, toOsRegisters(member));
        expect(registers).toEqual(app === member ? [] : ["MRTD", "RTMR1", "RTMR2"]);
      }
    }
  });

  test("the registers follow from the image's published digests and QEMU's order of pages alone", () => {
    const { tdx_measurement: published } = JSON.parse(readJson(lite).vm_config);
    const cbor = Buffer.from(published.measurement, "base64");
    /** In this CBOR map, two bytes of type and length stand between a name and its digest. */
    const find = (name: string) =>
      cbor.subarray(cbor.indexOf(name) + name.length + 2).subarray(0, 48);
    const sha384 = (data: string | Buffer): Buffer => hash("sha384", data, "buffer");
    const extend = (...digests: readonly Buffer[]) =>
      digests
        .reduce((sum, next) => sha384(Buffer.concat([sum, next])), Buffer.alloc(48))
        .toString("hex");
    const firmwareEvents = [
      "Calling EFI Application from Boot Option",
      Buffer.alloc(4),
      "Exit Boot Services Invocation",
      "Exit Boot Services Returned with Success",
    ];
    const compareWith = (pageOrder: string) =>
      compareOs(parseQuote(readQuote(lite)), {
        MRTD: [find(pageOrder).toString("hex")],
        RTMR1: [extend(find("kernel_authenticode"), ...firmwareEvents.map(sha384))],
        RTMR2: [extend(find("cmdline_sha384"), find("initrd_sha384"))],
      });

    expect(compareWith("two_pass").result).toBe("equal");
    expect(compareWith("single_pass")).toEqual({ result: "different", registers: ["MRTD"] });
  });
});
