/** The sequential model that every client history is checked against: a single, unreplicated counter. */
import type { Model, Operation } from "./linearizability.ts";

export type CounterInput =
  { readonly kind: "increment"; readonly by: number } | { readonly kind: "read" };
/** An increment returns the new value, and a read the current value. */
export type CounterOperation = Operation<CounterInput, number>;

export const counterModel: Model<number, CounterInput, number> = {
  initial: 0,
  apply(value, input, output) {
    const after = input.kind === "increment" ? value + input.by : value;
    return output === null || output === after ? after : null;
  },
  stateKey: (value) => value,
};
