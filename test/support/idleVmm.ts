/** A simulated VMM whose VMs start and stop at once, and run nothing. */
import type { CvmSettings, SimulatedCvm } from "../../scripts/local/rehearsal/cvms.ts";
import {
  createSimulatedVmm,
  type VmmConditions,
} from "../../scripts/local/rehearsal/simulatedVmm.ts";

export function createIdleVmm(conditions: VmmConditions, rootEpoch = 0) {
  const all: SimulatedCvm[] = [];
  async function create(settings: CvmSettings) {
    const vm = { ...settings, id: "vm", instanceId: "ab", bootError: "" } as SimulatedCvm;
    vm.start = () => Object.assign(vm, { status: "running" });
    vm.stop = () => Object.assign(vm, { status: "stopped" });
    all.push(vm);
    return vm;
  }
  const cvms = { all, create, readRootEpoch: async () => rootEpoch };
  return { all, vmm: createSimulatedVmm(cvms, "a", 443, conditions) };
}
