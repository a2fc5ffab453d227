/**
 * TCB info, version 3: the updates that platforms of one model need.
 *
 * @see Intel SGX and TDX Provisioning Certification Service API, version 4
 */
import type { IntelLevels, ModuleLevel, PlatformLevel } from "./intelLevels.ts";

const moduleSigner = {
  mrsigner: "00".repeat(48),
  attributes: "00".repeat(8),
  attributesMask: "FF".repeat(8),
};
const componentCount = 16;
/** Intel's description of the components, which is the same for all models. */
const sgxComponents = [
  { category: "BIOS", type: "Early Microcode Update" },
  { category: "OS/VMM", type: "SGX Late Microcode Update" },
  { category: "OS/VMM", type: "TXT SINIT" },
  { category: "BIOS" },
  { category: "BIOS" },
  { category: "BIOS" },
  {},
  { category: "OS/VMM", type: "SEAMLDR ACM" },
];
const tdxComponents = [
  { category: "OS/VMM", type: "TDX Module" },
  { category: "OS/VMM", type: "TDX Module" },
  { category: "OS/VMM", type: "TDX Late Microcode Update" },
];

/** @param model `fmspc` and `pceId` as hex. @returns JSON text, with Intel's order of fields */
export function tcbInfoText(
  model: { readonly fmspc: string; readonly pceId: string },
  { issueDate, nextUpdate, evaluationDataNumber, modules, platform }: IntelLevels,
): string {
  return JSON.stringify({
    id: "TDX",
    version: 3,
    issueDate,
    nextUpdate,
    ...model,
    tcbType: 0,
    tcbEvaluationDataNumber: evaluationDataNumber,
    tdxModule: moduleSigner,
    tdxModuleIdentities:
      modules &&
      Object.entries(modules).map(([id, levels]) => ({
        id,
        ...moduleSigner,
        tcbLevels: levels.map((level) => ({ tcb: { isvsvn: level.svn }, ...statusFields(level) })),
      })),
    tcbLevels: platform.map((level) => ({
      tcb: {
        sgxtcbcomponents: components(level.sgx, sgxComponents),
        pcesvn: level.pce,
        tdxtcbcomponents: components(level.tdx, tdxComponents),
      },
      ...statusFields(level),
    })),
  });
}

function statusFields({ date, status, advisoryIds }: ModuleLevel | PlatformLevel): object {
  return {
    tcbDate: `${date}T00:00:00Z`,
    tcbStatus: status,
    advisoryIDs: advisoryIds,
  };
}

function components(svns: readonly number[], descriptions: readonly object[]): readonly object[] {
  return Array.from({ length: componentCount }, (_, component) => ({
    svn: svns[component] ?? 0,
    ...descriptions[component],
  }));
}
