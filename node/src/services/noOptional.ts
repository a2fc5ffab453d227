/** The core image has this file in place of `optional.ts`. */
import type { OptionalServices } from "./optional.ts";

export const optional: OptionalServices = { loaders: {} };
