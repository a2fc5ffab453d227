/** The kinds of run that a seed can stand for. */
import { drawShortScenario } from "./liveness/shortScenario.ts";
import { drawRecoveryScenario } from "./recoveries/scenario.ts";
import { drawScenario } from "./scenario.ts";

export const profiles = {
  long: drawScenario,
  short: drawShortScenario,
  recovery: drawRecoveryScenario,
};

export type Profile = keyof typeof profiles;
