/** The schema of a node's whole environment. */
import { z } from "zod";
import { declarations, type variables } from "./variables.ts";

type Shape = { [Name in keyof typeof variables]: (typeof variables)[Name]["schema"] };

export const schema = z.object(
  Object.fromEntries(declarations.map(({ name, schema }) => [name, schema])) as Shape,
);

export type Schema = typeof schema;
