/** The console's figures and labels for workers. */
import { expect, test } from "vitest";

// The console is type-checked separately, with the browser's types.
const folder = "../../../../node/src/console";
const { describeVerifier } = (await import(`${folder}/workers.js`)) as {
  describeVerifier(worker: object): unknown;
};
const { onTimeSummary } = (await import(`${folder}/market.js`)) as {
  onTimeSummary(
    promises: object,
    capacity: { readonly usedShare: number | null },
  ): readonly string[];
};

test("the workers' utilisation is labelled as a figure for 30 days", () => {
  const promises = { standard: { kept: 3, broken: 1 } };
  expect(onTimeSummary(promises, { usedShare: 1 })).toEqual([
    ...["75 %", "workers were 100 % busy in 30 days"],
  ]);
  expect(onTimeSummary({}, { usedShare: null })).toEqual(["–", ""]);
});

test("a worker that was verified by a simulated quote is labelled as simulated", () => {
  const workload = { kind: "device", verified: true, verifiedBy: "app/hash" };
  expect(describeVerifier(workload)).toBe("quote");
  expect(describeVerifier({ ...workload, isSimulated: true })).toMatchObject({
    text: "simulated quote",
  });
  expect(describeVerifier({ ...workload, verifiedBy: "operator", isSimulated: true })).toBe(
    "an operator",
  );
});
