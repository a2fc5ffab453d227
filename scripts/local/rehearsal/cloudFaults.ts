/** What break-cloud.sh does to the simulated Phala Cloud and the gateways of a running rehearsal. */
import type { SimulatedCvm } from "./cvms.ts";
import type { Simulation } from "./faults.ts";
import { describeNode, type PhalaConditions } from "./phalaCatalog.ts";
import { successorImage } from "./simulatedImages.ts";

/** @returns the lines that describe what was done. @throws Error for an unknown target */
export async function breakCloud(simulation: Simulation, target: string): Promise<string> {
  const { cvms, cloud, gateway } = simulation;
  const domains = [...new Set(cvms.all.map(({ domain }) => domain))];
  if (domains.includes(target)) {
    gateway.stop(target);
    return `The gateway of ${target} is down, until \`fault heal\`.\n`;
  }
  if (cloud === null)
    throw new Error(`error: expected one of ${domains.join(", ")}, or a rehearsal with --phala\n`);
  if (target === "images") return delistImages(cloud);
  const machines = [...new Set(cvms.all.map(({ machine }) => machine))].filter(
    (machine) => !cloud.deadHosts.has(machine),
  );
  if (target === "firmware") {
    const [first] = cvms.all.filter(({ machine }) => machines.includes(machine));
    if (first === undefined) throw new Error("error: expected a machine with a CVM\n");
    updateFirmware(cloud, cvms.all, first.machine);
    return `${first.machine} has restarted with another device id, so its CVMs get no keys.\n`;
  }
  const targets = ["firmware", "images", "machines", ...machines, ...domains];
  if (!targets.includes(target))
    throw new Error(`error: expected one of ${targets.join(", ")}; got "${target}"\n`);
  const dying = target === "machines" ? machines : [target];
  const lines = await Promise.all(dying.map((machine) => killHost(simulation, cloud, machine)));
  return lines.join("");
}

/** The machine gets another device id, and restarts its CVMs. */
export function updateFirmware(
  { updatedDevices }: PhalaConditions,
  cvms: readonly SimulatedCvm[],
  machine: string,
): void {
  const device = `${updatedDevices.get(machine) ?? machine}-updated`;
  updatedDevices.set(machine, device);
  for (const cvm of cvms.filter((one) => one.machine === machine)) {
    cvm.device = device;
    cvm.start();
  }
}

function delistImages({ listedImages }: PhalaConditions): string {
  listedImages.clear();
  listedImages.add(successorImage.name);
  return `The cloud now offers only ${successorImage.name}:\nNEW_HASH=${successorImage.hash}\n`;
}

/** The cloud goes on offering the dead machine, and adds a new one, so that a recovery has somewhere to go. */
async function killHost(
  { cvms, processes, gateway }: Simulation,
  cloud: PhalaConditions,
  machine: string,
): Promise<string> {
  cloud.deadHosts.set(machine, { status: "running", isOffered: true });
  const added = describeNode(cloud.machineCount, cloud);
  cloud.machineCount += 1;
  // A gateway under another domain runs elsewhere.
  gateway.lose(`${machine}.localhost`);
  const hosted = cvms.all.filter((cvm) => cvm.machine === machine);
  for (const cvm of hosted) {
    if (processes.findPid(cvm.processName) !== null) processes.signal(cvm.processName, "SIGKILL");
    cvm.stop();
  }
  await Promise.all(hosted.map((cvm) => cvm.settle()));
  return `${machine} is dead, but its CVMs are listed as running. The cloud has added ${added.name}.\n`;
}
