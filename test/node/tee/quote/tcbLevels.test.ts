import { expect, test } from "vitest";
import type { TcbInfo } from "../../../../node/src/tee/collateral/collateral.ts";
import { combineTcbStates, platformState } from "../../../../node/src/tee/quote/tcbLevels.ts";
import { tdxModuleState } from "../../../../node/src/tee/quote/tdxModule.ts";
import { type IntelModel, intelLevels } from "../../../../simulator/src/pccs/intelLevels.ts";
import { tcbInfoText } from "../../../../simulator/src/pccs/tcbInfo.ts";
import { goodEvidence } from "../evidence.ts";

type Platform = { readonly tdx: readonly number[]; readonly pce?: number };

/** A machine of that model whose processor has all updates, by Intel's own levels. */
function tcbState(fmspc: IntelModel, { tdx, pce = 13 }: Platform) {
  const levels = intelLevels[fmspc];
  const tcbInfo: TcbInfo = JSON.parse(tcbInfoText({ fmspc, pceId: "0000" }, levels));
  const teeTcbSvn = Buffer.from([...tdx, ...new Uint8Array(13)]).toString("hex");
  const quote = { ...goodEvidence.quote, teeTcbSvn };
  const tcb = { components: levels.platform[0].sgx, pceSvn: pce };
  const platform = platformState(quote, { ...goodEvidence.pck, tcb }, tcbInfo);
  return combineTcbStates(platform, tdxModuleState(quote, tcbInfo));
}

test.each([
  ["20A06F000000", [4, 1, 2], "UpToDate"],
  ["20A06F000000", [3, 1, 2], "OutOfDate"],
  ["20A06F000000", [3, 3, 2], "UpToDate"],
  ["90C06F000000", [3, 3, 3], "UpToDate"],
  ["90C06F000000", [4, 3, 3], "UpToDate"],
  ["90C06F000000", [6, 1, 3], "UpToDate"],
  ["90C06F000000", [5, 1, 3], "OutOfDate"],
  ["B0C06F000000", [3, 3, 2], "UpToDate"],
  ["B0C06F000000", [4, 1, 2], "UpToDate"],
] as const)("on %s a numbered TDX module with the versions %j is %s", (fmspc, tdx, tcbStatus) => {
  expect(tcbState(fmspc, { tdx })).toMatchObject({ tcbStatus });
});

test("a TDX module from before modules were numbered is compared with the platform's TCB levels", () => {
  expect(tcbState("00806F050000", { tdx: [3, 0, 5] })).toMatchObject({ tcbStatus: "UpToDate" });
  expect(() => tcbState("00806F050000", { tdx: [2, 0, 5] })).toThrow(
    "TCB level is too low (processor",
  );
  expect(() => tcbState("B0C06F000000", { tdx: [4, 0, 2] })).toThrow(
    "TCB level is too low (processor",
  );
});

test("old microcode or an old PCE lowers the platform's TCB level, whatever TDX module runs on it", () => {
  const advisoryIds = expect.arrayContaining(["INTEL-SA-01079"]);
  const lowered = { tcbStatus: "OutOfDate", advisoryIds };
  expect(tcbState("90C06F000000", { tdx: [3, 3, 2] })).toMatchObject(lowered);
  expect(tcbState("90C06F000000", { tdx: [3, 3, 3], pce: 12 })).toMatchObject(lowered);
  expect(() => tcbState("90C06F000000", { tdx: [3, 3, 1] })).toThrow(
    "TCB level is too low (processor",
  );
  expect(() => tcbState("90C06F000000", { tdx: [3, 3, 3], pce: 4 })).toThrow(
    "TCB level is too low (processor",
  );
});

test.each([
  ["UpToDate", "UpToDate", "UpToDate"],
  ["UpToDate", "OutOfDate", "OutOfDate"],
  ["SWHardeningNeeded", "UpToDate", "SWHardeningNeeded"],
  ["SWHardeningNeeded", "OutOfDate", "OutOfDate"],
  ["ConfigurationNeeded", "OutOfDate", "OutOfDateConfigurationNeeded"],
  ["ConfigurationAndSWHardeningNeeded", "OutOfDate", "OutOfDateConfigurationNeeded"],
  ["OutOfDateConfigurationNeeded", "OutOfDate", "OutOfDateConfigurationNeeded"],
  ["OutOfDate", "Revoked", "Revoked"],
  ["Revoked", "OutOfDate", "Revoked"],
])(
  "a platform with TCB status %s and a component with status %s has the combined status %s",
  (platform, part, both) => {
    const state = (tcbStatus: string, id: string) => ({ tcbStatus, advisoryIds: [id, "both"] });
    expect(combineTcbStates(state(platform, "first"), state(part, "second"))).toEqual({
      tcbStatus: both,
      advisoryIds: ["first", "both", "second"],
    });
  },
);
