import { expect, test } from "vitest";
import { createContractStatus } from "../../../../node/src/runtime/contract/contractStatus.ts";
import { createKnowledge, createRecovery } from "./knowledge.ts";

/** Returns a function that shows a view to the member with this token, and returns the recovery that it then knows. */
function createMember(token: number) {
  const { id } = createKnowledge([token]).view.members[0] ?? expect.fail();
  const status = createContractStatus(id);
  return (tokens: readonly number[], number?: number) => {
    const recovery = number === undefined ? undefined : createRecovery(number);
    status.record({ view: { ...createKnowledge(tokens).view, recovery }, readAtMs: 0 });
    return status.recovery();
  };
}

test("an old member forgets a recovery that the chain takes back", () => {
  const show = createMember(1);
  expect(show([1, 2, 3])).toBeNull();
  expect(show([4], 1)).toMatchObject({ number: 1, isJoined: false });
  expect(show([1, 2, 3])).toBeNull();
});

test("a new member keeps its recovery while its endpoints lag, until the next one ends it", () => {
  const show = createMember(4);
  expect(show([4, 5, 6], 1)).toMatchObject({ number: 1, isJoined: true });
  expect(show([1, 2, 3])).toMatchObject({ number: 1, isJoined: true });
  expect(show([7], 2)).toMatchObject({ number: 2, isJoined: false });
});
