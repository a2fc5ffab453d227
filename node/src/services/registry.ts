/** All built-in services at once, for commands and tests. Nodes use `load.ts`. */
import type { Alias } from "../framework/alias.ts";
import type { AnyService } from "../framework/anyService.ts";
import { loadAliases, loadBuiltIn, noExternalSystems } from "./load.ts";

export const services: readonly AnyService[] = await loadBuiltIn(noExternalSystems);

export const aliases: readonly Alias[] = await loadAliases(services);
