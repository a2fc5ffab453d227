/** All built-in services at once, for commands and tests. Nodes use `load.ts`. */
import type { AnyService } from "../framework/anyService.ts";
import { loadBuiltIn, nothingOutside } from "./load.ts";

// biome-ignore lint/performance/noBarrelFile: whoever lists the services' calls lists these too
export { aliases } from "./aliases.ts";

export const services: readonly AnyService[] = await loadBuiltIn(nothingOutside);
