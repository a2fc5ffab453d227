import { expect, test } from "vitest";
import { findRecoveryStage } from "../../../../scripts/deploy/recovery/recoveryStage.ts";

const [file, other] = ["0xaa", "0xbb"] as const;

function begun(number: number, ticketHash: `0x${string}`) {
  return { number, unfinished: { ticketHash, expirySeconds: 1, holder: "0x01" as const } };
}

test.each([
  ["a first recovery", undefined, [], undefined, "new"],
  ["a run during the delay", begun(1, file), [], undefined, "planned"],
  ["another file during the delay", begun(1, other), [], undefined, "planned"],
  ["a run after the declaration", begun(1, file), [file], undefined, "declared"],
  ["another file after the declaration", begun(1, other), [other], undefined, "new"],
  ["a run after success", { number: 1 }, [file], undefined, "finished"],
  ["a deliberate second recovery", { number: 1 }, [file], 2, "new"],
  ["its command after success", { number: 2 }, [file, file], 2, "finished"],
  ["a new file in a folder from before a recovery", undefined, [other], undefined, "new"],
])("the stage of %s", (_, recorded, declared, number, stage) => {
  expect(findRecoveryStage({ recorded, declared, number, ticketHash: file })).toBe(stage);
});

test.each([
  ["the same file in an old copy of the folder", undefined, [file], undefined, "an older copy"],
  ["the file of an earlier recovery", { number: 2 }, [file, other], undefined, "number 3"],
  ["a plan that another recovery has overtaken", begun(1, file), [other], undefined, "meantime"],
  ["a used number with another file", { number: 1 }, [other], 1, "number 2"],
  ["the same file with a number that is not the next", { number: 1 }, [file], 3, "number 2"],
  ["an endpoint that lags", { number: 1 }, [], undefined, "up to date"],
])("%s begins no rollback", (_, recorded, declared, number, text) => {
  expect(() => findRecoveryStage({ recorded, declared, number, ticketHash: file })).toThrow(text);
});
