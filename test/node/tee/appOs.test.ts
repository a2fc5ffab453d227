import { expect, test, vi } from "vitest";
import type { Verdict } from "../../../node/src/runtime/attestation.ts";
import { mergeOsRegisters } from "../../../node/src/stateMachine/osRegisters.ts";
import { compareOs, createAppOsCheck, toOsRegisters } from "../../../node/src/tee/appOs.ts";
import { toAppraisal } from "../../../node/src/tee/appraise.ts";
import { trackOsMismatches } from "../../../node/src/tee/osMismatches.ts";
import { parseQuote, type Quote } from "../../../node/src/tee/quote/quote.ts";
import { recordingLog } from "../../support/recorders.ts";
import { goodEvidence, goodReference } from "./evidence.ts";
import { createRawQuote, createTestPki } from "./simulatedPccs.ts";

function measure({ MRTD = "a", RTMR0 = "0", RTMR1 = "1", RTMR2 = "2" }): Quote {
  return { ...goodEvidence.quote, mrTd: MRTD, rtmrs: [RTMR0, RTMR1, RTMR2, "3"] };
}

test.each(["MRTD", "RTMR1", "RTMR2"])("an OS that differs only in %s is different", (name) => {
  const comparison = compareOs(measure({ [name]: "f" }), toOsRegisters(measure({})));
  expect(comparison).toEqual({ result: "different", registers: [name] });
});

test("an app may have one member's QEMU, another's memory, and hardware of its own", () => {
  const members = [measure({ MRTD: "b" }), measure({ RTMR1: "c" })].map(toOsRegisters);
  const app = measure({ MRTD: "b", RTMR1: "c", RTMR0: "d" });
  expect(compareOs(app, mergeOsRegisters(members)).result).toBe("equal");
});

test("the list of mismatches is bounded, and the log has all of them", () => {
  const { log, lines } = recordingLog();
  const mismatches = trackOsMismatches(log, () => 0);
  const rest = { instanceId: "", deviceId: "", osImageHash: null, registers: [], isRefused: false };
  for (let app = 0; app < 200; app += 1)
    mismatches.note({ ...rest, appId: `${app}`, result: "unknown" });
  expect(mismatches.list()).toHaveLength(128);
  expect(mismatches.list().at(-1)?.appId).toBe("199");
  expect(lines).toHaveLength(200);
});

test("only a verified boot is recorded, and a leader that cannot record it locks no app out", async () => {
  const raw = createRawQuote(await createTestPki());
  const boot = {
    proof: { ...goodEvidence.proof, quote: Buffer.from(raw).toString("hex") },
    atMs: 0,
  };
  const appraisal = toAppraisal(goodEvidence, goodReference);
  const fault = { code: "quote.malformed", reason: "" } as const;
  let verdict: Verdict = { ...boot, kind: "refused", fault, reason: "" };
  const add = vi.fn(() => Promise.reject(new Error("no such service")));
  const check = createAppOsCheck({
    refusesMismatch: true,
    record: { read: () => mergeOsRegisters([]), add },
    listMemberVerdicts: () => [verdict],
    onMismatch: () => undefined,
    log: recordingLog().log,
  });
  const signIn = () => check(parseQuote(raw), appraisal, true);
  expect(signIn).toThrow("no member is known");
  expect(add).not.toHaveBeenCalled();
  verdict = { ...boot, kind: "verified", appraisal };
  signIn();
  signIn();
  expect(add).toHaveBeenCalledTimes(2);
});
