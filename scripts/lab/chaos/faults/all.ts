/** All kinds of faults. */
import { chainFaults } from "./chain.ts";
import { diskFaults } from "./disks.ts";
import type { Fault } from "./fault.ts";
import { lastCopies } from "./lastCopies.ts";
import { loadFaults } from "./load.ts";
import { machineFaults } from "./machines.ts";
import { networkFaults } from "./network.ts";
import { productionFaults } from "./production.ts";

export const allFaults: readonly Fault[] = [
  ...machineFaults,
  ...diskFaults,
  lastCopies,
  ...networkFaults,
  ...chainFaults,
  ...loadFaults,
  ...productionFaults,
];
