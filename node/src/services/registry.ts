/** All built-in services at once, for commands and tests. Nodes use `load.ts`. */
import type { AnyService } from "../framework/anyService.ts";
import { loadBuiltIn, noExternalSystems } from "./load.ts";

export const services: readonly AnyService[] = await loadBuiltIn(noExternalSystems);
